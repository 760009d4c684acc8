package transfer

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/tracing"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// fill creates the knowledge base and adds the documents.
func (im *importer) fill(hash string) (*v1.KnowledgeBase, error) {
	begun, err := im.ask(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_BeginImport{
		BeginImport: &nodev1.BeginImport{Create: im.create, Archive: hash}}}, im.beginKey())
	if err != nil || im.checked {
		return nil, err
	}
	uid := begun.GetKnowledgeBase().GetUid()
	// ZIP and tar documents come last. Otherwise they could add their members first, without the members' own settings.
	if err = im.addAll(uid, false); err == nil && len(im.archives) > 0 {
		err = im.addAll(uid, true)
	}
	if err != nil {
		im.undo(uid)
		return nil, err
	}
	im.whole = !im.known && im.expired == 0
	ended, err := im.ask(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_EndImport{EndImport: &nodev1.EndImport{Uid: uid}},
		},
		im.beginKey()+"/end",
	)
	return ended.GetKnowledgeBase(), err
}

func (im *importer) beginKey() string { return "import/" + im.key }

// addAll adds either the ZIP and tar documents of the plan, or everything else.
func (im *importer) addAll(uid string, archives bool) error {
	r, _, err := im.Blobs.OpenBlob(im.ctx, caller.FromContext(im.ctx).Principal.Tenant, im.planID)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	lines := bufio.NewReader(r)
	for {
		text, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		var line planLine
		if err := json.Unmarshal(text, &line); err != nil {
			return err
		}
		if im.archives[line.ID] != archives {
			continue
		}
		if err := im.addLine(uid, line); err != nil {
			return err
		}
	}
}

func (im *importer) addLine(uid string, line planLine) error {
	if line.TestQuestions != nil {
		return im.setTestQuestions(uid, line.TestQuestions)
	}
	if line.Feedback != nil {
		return im.addFeedback(uid, line.Feedback)
	}
	spec := &v1.DocumentSpec{}
	if err := protojson.Unmarshal(line.Spec, spec); err != nil {
		return err
	}
	source := &nodev1.SourceRef{Url: line.URL}
	if line.File != "" {
		source.File = line.File
	} else if line.SHA256 != "" {
		info, err := im.claim(line.SHA256)
		if err != nil {
			return err
		}
		source.Blob, source.SizeBytes, source.Sha256 = info.ID, info.Size, info.SHA256
	}
	if line.Derived != "" {
		info, err := im.claim(line.Derived)
		if err != nil {
			return err
		}
		source.DerivedBlob = info.ID
	}
	_, err := im.ask(
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_AddDocument{AddDocument: &nodev1.AddDocument{
			Spec: spec, Source: source, Distinct: true}}},
		"import/"+uid+"/"+spec.GetDocumentId(),
	)
	if e, ok := errors.AsType[*apierror.Error](err); ok && len(e.Fields) == 1 &&
		e.Fields[0].Field == "spec.expire_time" {
		im.documents, im.expired = im.documents-1, im.expired+1 // it has expired since it was read
		return nil
	}
	return err
}

// claim returns a blob for one document. Each has its own, which is erased with it.
func (im *importer) claim(sha string) (storeapi.BlobInfo, error) {
	info := im.blobs[sha]
	if !im.used[sha] {
		im.used[sha] = true
		return info, nil
	}
	r, _, err := im.Blobs.OpenBlob(im.ctx, caller.FromContext(im.ctx).Principal.Tenant, info.ID)
	if err != nil {
		return storeapi.BlobInfo{}, err
	}
	defer func() { _ = r.Close() }()
	info, err = im.StoreBlob(im.ctx, r)
	if err == nil {
		im.copies = append(im.copies, info.ID)
	}
	return info, err
}

// ask sends a keyed operation, and retries while its owner moves.
func (im *importer) ask(m *nodev1.KnowledgeBaseCall, key string) (*nodev1.KnowledgeBaseReply, error) {
	since := time.Now()
	from := im.ctx
	if m.GetAddDocument() != nil {
		var span tracing.Span
		from, span = im.Tracer.StartLinked(im.ctx, "import_document")
		defer span.End("")
	}
	for failures := 0; ; failures++ {
		ctx, cancel := context.WithTimeout(from, rpc.DefaultUnaryTime)
		reply, err := im.AskForImport(ctx, im.spec.GetKnowledgeBaseId(), m, key)
		cancel()
		if err == nil || !rpc.IsTransient(err) || im.ctx.Err() != nil || time.Since(since) > rpc.RetryTimeout {
			return reply, err
		}
		if err := ctxtime.Sleep(im.ctx, backoff.CenteredJitter(rpc.Backoff.Delay(failures))); err != nil {
			return nil, err
		}
	}
}

// undo erases what a failed import created. If that fails, the knowledge base erases itself.
func (im *importer) undo(uid string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(im.ctx), rpc.DefaultUnaryTime)
	defer cancel()
	_, err := im.AskForImport(
		ctx,
		im.spec.GetKnowledgeBaseId(),
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Delete{
			Delete: &v1.DeleteKnowledgeBaseRequest{}}},
		"import/"+uid+"/undo",
	)
	if err != nil {
		im.Log.WarnContext(ctx, "failed to roll back an import; it will be abandoned in two minutes", "error", err)
	}
}

// clean deletes the blobs that no document has claimed.
func (im *importer) clean() {
	var ids []string
	if im.planID != "" {
		ids = append(ids, im.planID)
	}
	given := slices.Clone(im.copies)
	for sha, info := range im.blobs {
		if im.used[sha] {
			given = append(given, info.ID)
		} else {
			ids = append(ids, info.ID)
		}
	}
	if !im.whole && len(given) > 0 {
		ids = append(ids, im.unclaimed(given)...)
	}
	for part := range slices.Chunk(ids, cleanupPart) {
		im.DeleteBlobs(im.ctx, part...)
	}
}

// cleanupPart is how many blobs are deleted within one cleanup timeout.
const cleanupPart = 100

// unclaimed returns the blobs that no document claimed, because it already existed or was never added.
func (im *importer) unclaimed(given []string) (out []string) {
	mine := make(map[string]bool, len(given))
	for _, id := range given {
		mine[id] = true
	}
	of := storeapi.Identity{Tenant: caller.FromContext(im.ctx).Principal.Tenant}
	for after := ""; ; {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(im.ctx), service.CleanupTime)
		page, err := im.Blobs.ClaimedBlobs(ctx, of, after, 1000)
		cancel()
		if err != nil {
			im.Log.WarnContext(im.ctx, "failed to check an import's source files; garbage collection will remove them",
				"error", err)
			return out
		}
		for _, id := range page {
			if mine[id] {
				out = append(out, id)
			}
		}
		if len(page) == 0 {
			return out
		}
		after = page[len(page)-1]
	}
}
