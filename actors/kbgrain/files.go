package kbgrain

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strings"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A document may be made of a file of the tenant, which keeps the bytes. The file takes the
// document with it when it is deleted. So that none is left behind, this activation first has
// the store note that it uses the file, and then decides. Either the file was gone by then, or
// its deletion finds the knowledge base among the users, and asks it to drop the document:
// before the decision, which is then refused, or after it.

// additionsOf are the documents that a call adds.
func additionsOf(m *nodev1.KnowledgeBaseCall) []*nodev1.AddDocument {
	if a := m.GetAddDocument(); a != nil {
		return []*nodev1.AddDocument{a}
	}
	return m.GetAddDocuments().GetDocuments()
}

// filesToUse are the files that a call needs and that nothing is known of yet.
func filesToUse(m *nodev1.KnowledgeBaseCall) (ids []string) {
	for _, a := range additionsOf(m) {
		if s := a.GetSource(); s.GetFile() != "" && s.GetBlob() == "" {
			ids = append(ids, s.GetFile())
		}
	}
	return ids
}

// useFiles goes on with a call when it is known what files it needs.
func (g *kbGrain) useFiles(c grain.Call, m *nodev1.KnowledgeBaseCall, ids []string) {
	if err := g.kb.Exists(); err != nil {
		g.answer(c, wire.ErrorReply(err))
		return
	}
	w := g.ensureWork()
	p := &placing{func(err error) { c.Reply(nil, err) }}
	if w.placing == nil {
		w.placing = make(map[*placing]struct{})
	}
	w.placing[p] = struct{}{}
	files := make(map[string]kb.File, len(ids))
	g.inBackground(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, grain.CommitTimeout)
		defer cancel()
		rows, err := g.cfg.Files.UseFiles(ctx, g.ID(), ids)
		for i := 0; err == nil && i < len(rows); i++ {
			files[rows[i].ID], err = kb.ReadFile(rows[i].Data)
		}
		return err
	}, func(err error) {
		if _, waits := w.placing[p]; !waits {
			return
		}
		delete(w.placing, p)
		if err != nil {
			g.Log().Warn("files not read", "error", err)
			c.Reply(nil, grain.ReadError())
			return
		}
		full, err := g.withFiles(m, files)
		if err != nil {
			g.answer(c, wire.ErrorReply(err))
			return
		}
		g.write(c, full)
	})
}

// withFiles completes a call by what is known of files. The caller must be one who may use them.
func (g *kbGrain) withFiles(m *nodev1.KnowledgeBaseCall, files map[string]kb.File) (*nodev1.KnowledgeBaseCall, error) {
	m = proto.CloneOf(m) // others may send it again
	h := m.GetHeader()
	for _, a := range additionsOf(m) {
		id := a.GetSource().GetFile()
		if id == "" {
			continue
		}
		f, there := files[id]
		if !there || !f.There(g.cfg.Now()) || !h.GetInternal() && !f.Allows(h.GetPrincipal(), wire.GrantsOf(h), kb.RoleViewer) {
			return nil, kb.NoFile(id)
		}
		a.Source = &nodev1.SourceRef{File: id, Blob: f.Blob, SizeBytes: f.Size, Sha256: f.SHA256}
		spec := a.GetSpec()
		spec.DocumentId = id
		if g.kb.Document(id) != nil {
			continue // it is called as it is called by now
		}
		spec.DisplayName, spec.MediaType = cmp.Or(spec.GetDisplayName(), f.Name), cmp.Or(spec.GetMediaType(), f.MediaType)
		if spec.GetExpiration() == nil && !f.ExpireAt.IsZero() {
			spec.Expiration = &granaryv1.DocumentSpec_ExpireTime{ExpireTime: wire.Timestamp(f.ExpireAt)}
		}
	}
	return m, nil
}

// stillThere refuses a document of a file that was deleted since it was looked up.
func (g *kbGrain) stillThere(src *nodev1.SourceRef) error {
	if id := src.GetFile(); id != "" && g.ensureWork().droppedFiles[id] {
		return kb.NoFile(id)
	}
	return nil
}

// decideDropFile deletes the document of a file that is being deleted. Nobody can add it again:
// who looked the file up before is refused by stillThere, for as long as this activation works.
func (g *kbGrain) decideDropFile(r *nodev1.DropFile) decision {
	w := g.ensureWork()
	if w.droppedFiles == nil {
		w.droppedFiles = make(map[string]bool)
	}
	w.droppedFiles[r.GetFile()] = true
	return decision{events: g.kb.DropFile(r.GetFile(), r.GetPrincipal(), r.GetExpired()), reply: wire.DoneReply}
}

// decideAddAll adds all documents of a batch, or none.
func (g *kbGrain) decideAddAll(r *nodev1.AddDocuments) (decision, error) {
	batch := cmp.Or(r.GetBatch(), strings.ReplaceAll(uuid.Must(uuid.NewV7()).String(), "-", ""))
	list := make([]kb.AddRequest, len(r.GetDocuments()))
	for i, a := range r.GetDocuments() {
		err := g.stillThere(a.GetSource())
		if err == nil {
			list[i], err = g.addRequest(a.GetSpec(), a.GetSource())
		}
		if err != nil {
			return decision{}, ofFile(a, err)
		}
		list[i].Batch = batch
	}
	added, err := g.kb.AddAll(list)
	if refused, ok := errors.AsType[*kb.NotAdded](err); ok {
		return decision{}, ofFile(r.GetDocuments()[refused.Index], refused.Err)
	}
	if err != nil {
		return decision{}, err
	}
	d := decision{reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Added{
			Added: &granaryv1.BatchCreateDocumentsResponse{Batch: batch, StateCounts: g.batchCounts(batch)}}}
	}}
	for _, a := range added {
		d.events = append(d.events, a.Events...)
	}
	return d, nil
}

// ofFile says which file of a batch keeps all of them out.
func ofFile(a *nodev1.AddDocument, err error) error {
	own, ok := errors.AsType[*kb.Error](err)
	if !ok {
		return err
	}
	e := *own
	e.Metadata = maps.Clone(own.Metadata)
	return e.With("file", "files/"+a.GetSource().GetFile())
}

func (g *kbGrain) decideBatchCancel(r *granaryv1.BatchCancelDocumentsRequest) (decision, error) {
	events, err := g.kb.CancelBatch(r.GetBatch())
	return decision{events: events, reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Cancelled{
			Cancelled: &granaryv1.BatchCancelDocumentsResponse{StateCounts: g.batchCounts(r.GetBatch())}}}
	}}, err
}

// batchCounts are the documents of a batch by state.
func (g *kbGrain) batchCounts(id string) map[string]int64 {
	counts, _ := g.kb.Batch(id)
	out := make(map[string]int64, len(counts))
	for s, n := range counts {
		out[s.String()] = int64(n)
	}
	return out
}
