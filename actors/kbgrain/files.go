package kbgrain

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A document can be created from a tenant file, whose bytes stay with the tenant. Deleting the file deletes the
// document. To make that reliable, the grain registers as a user of the file in the store before it decides.
// Either the file is gone by then, or its deletion finds the knowledge base and asks it to drop the document.
// If that request arrives before the decision, the decision is refused.

// additionsOf returns the documents that a call adds.
func additionsOf(m *nodev1.KnowledgeBaseCall) []*nodev1.AddDocument {
	if a := m.GetAddDocument(); a != nil {
		return []*nodev1.AddDocument{a}
	}
	if each := m.GetAddEach(); each != nil {
		return each.GetDocuments()
	}
	return m.GetAddDocuments().GetDocuments()
}

// unresolvedFiles returns the ids of the files that a call refers to and that were not looked up yet.
func unresolvedFiles(m *nodev1.KnowledgeBaseCall) (ids []string) {
	for _, a := range additionsOf(m) {
		if s := a.GetSource(); s.GetFile() != "" && s.GetBlob() == "" {
			ids = append(ids, s.GetFile())
		}
	}
	return ids
}

// resolveFiles registers as a user of the files, and calls next with a copy of the call that describes them.
func (g *kbGrain) resolveFiles(
	c grain.Call,
	m *nodev1.KnowledgeBaseCall,
	ids []string,
	next func(*nodev1.KnowledgeBaseCall),
) {
	if !g.requireExists(c) {
		return
	}
	files := make(map[string]tenant.File, len(ids))
	g.ensureWork().lookups.run(c, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, grain.CommitTimeout)
		defer cancel()
		rows, err := g.cfg.Files.UseFiles(ctx, g.ID(), ids)
		for i := 0; err == nil && i < len(rows); i++ {
			files[rows[i].ID], err = tenant.ReadFile(rows[i].Data)
		}
		return err
	}, func(err error) {
		if err != nil {
			g.Log().Warn("failed to read the tenant's files", "error", err)
			c.Reply(nil, grain.ReadError())
			return
		}
		resolved, err := g.withFiles(m, files)
		if err != nil {
			g.reply(c, wire.ErrorReply(err))
			return
		}
		next(resolved)
	})
}

// withFiles returns a copy of the call with its files filled in. The caller needs permission to view them.
func (b *base) withFiles(m *nodev1.KnowledgeBaseCall, files map[string]tenant.File) (*nodev1.KnowledgeBaseCall, error) {
	m = proto.CloneOf(m) // the sender may retry with the original
	h := m.GetHeader()
	for _, a := range additionsOf(m) {
		id := a.GetSource().GetFile()
		if id == "" {
			continue
		}
		f, ok := files[id]
		if !ok || !f.Unexpired(b.cfg.Now()) || !mayUseFile(h, a, f) {
			return nil, tenant.NoFile(id)
		}
		a.Source = &nodev1.SourceRef{File: id, Blob: f.Blob, SizeBytes: f.Size, Sha256: f.SHA256}
		spec := a.GetSpec()
		spec.DocumentId = id
		if b.kb.Document(id) != nil {
			continue // an existing document keeps its name
		}
		spec.DisplayName = cmp.Or(spec.GetDisplayName(), f.Name)
		spec.MediaType = cmp.Or(spec.GetMediaType(), f.MediaType)
		if spec.GetExpiration() == nil && !f.ExpireAt.IsZero() {
			spec.Expiration = &granaryv1.DocumentSpec_ExpireTime{ExpireTime: wire.Timestamp(f.ExpireAt)}
		}
	}
	return m, nil
}

// mayUseFile reports whether a caller may create a document from a file. The import of a tenant also brings back the
// documents that members have created from their private files.
func mayUseFile(h *nodev1.Header, a *nodev1.AddDocument, f tenant.File) bool {
	grants := wire.GrantsOf(h)
	isTenantImport := a.GetDistinct() && tenant.AllowsTenant(grants, tenant.RoleAdmin)
	return h.GetInternal() || isTenantImport || f.Allows(h.GetPrincipal(), grants, tenant.RoleViewer)
}

// withoutResolvedFiles returns a call whose files are looked up again. A document that was there at the first lookup
// has kept withFiles from filling in the file's name, type and expiry.
func withoutResolvedFiles(m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseCall {
	for _, a := range additionsOf(m) {
		if id := a.GetSource().GetFile(); id != "" {
			a.Source = &nodev1.SourceRef{File: id} // m is the copy that withFiles made
		}
	}
	return m
}

// checkFileExists refuses a source whose file was deleted after it was looked up.
func (g *kbGrain) checkFileExists(src *nodev1.SourceRef) error {
	if id := src.GetFile(); id != "" && g.ensureWork().deletedFiles[id] {
		return tenant.NoFile(id)
	}
	return nil
}

// decideDropFile deletes the document of a deleted file. It remembers the file for checkFileExists, so that a
// call which looked the file up earlier cannot add the document again.
func (g *kbGrain) decideDropFile(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetDropFile()
	w := g.ensureWork()
	if w.deletedFiles == nil {
		w.deletedFiles = make(map[string]bool)
	}
	w.deletedFiles[r.GetFile()] = true
	return decision{
		events: g.kb.Documents.DropFile(r.GetFile(), r.GetPrincipal(), r.GetExpired()),
		reply:  wire.DoneReply,
	}, nil
}
