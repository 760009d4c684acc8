package transfer

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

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
		BeginImport: &nodev1.BeginImport{
			Create:      im.create,
			Archive:     hash,
			FolderRules: im.folderRules,
		},
	}}, im.beginKey())
	if err != nil || im.checked {
		return nil, err
	}
	uid := begun.GetKnowledgeBase().GetUid()
	f := &filler{importer: im, uid: uid, hash: hash, inBatches: begun.GetImportInBatches()}
	if err = f.addAll(false); err == nil && len(im.last) > 0 {
		err = f.addAll(true)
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

// filler adds the lines of a plan to the knowledge base.
type filler struct {
	*importer
	uid, hash string // of the knowledge base and the archive
	inBatches bool   // false while a node of an earlier release may own the knowledge base

	pending    []*nodev1.AddDocument // of one group, and not sent yet
	pendingKey string                // their idempotency key
}

// addAll adds either the documents of the plan that come last, or everything else.
func (f *filler) addAll(last bool) error {
	r, _, err := f.Blobs.OpenBlob(f.ctx, caller.FromContext(f.ctx).Principal.Tenant, f.planID)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()

	lines := bufio.NewReader(r)
	for {
		text, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return f.sendPending()
		}
		if err != nil {
			return err
		}

		var line planLine
		if err := json.Unmarshal(text, &line); err != nil {
			return err
		}
		if f.last[line.ID] != last {
			continue
		}
		if err := f.addLine(line); err != nil {
			return err
		}
	}
}

func (f *filler) addLine(line planLine) error {
	// Document ids have no colon, so the key of a group is never that of a single document.
	key := fmt.Sprintf("import/%s/%d:%t", f.uid, line.Group, f.last[line.ID])
	if key != f.pendingKey {
		if err := f.sendPending(); err != nil {
			return err
		}
	}

	switch {
	case line.Tables != nil:
		return f.declareTables(line.Tables)
	case line.TestQuestions != nil:
		return f.setTestQuestions(f.uid, line.TestQuestions)
	case line.Feedback != nil:
		return f.addFeedback(f.uid, line.Feedback)
	}

	add, err := f.additionOf(line)
	if err != nil {
		return err
	}
	if !f.inBatches {
		call := &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_AddDocument{AddDocument: add}}
		_, err := f.ask(call, "import/"+f.uid+"/"+line.ID)
		return f.skipIfExpired(err)
	}

	f.pending = append(f.pending, add)
	f.pendingKey = key
	return nil
}

func (f *filler) additionOf(line planLine) (*nodev1.AddDocument, error) {
	spec := &v1.DocumentSpec{}
	if err := proto.Unmarshal(line.Spec, spec); err != nil {
		return nil, err
	}

	source := &nodev1.SourceRef{Url: line.URL}
	if line.File != "" {
		source.File = line.File
	} else if line.SHA256 != "" {
		info, err := f.claim(line.SHA256)
		if err != nil {
			return nil, err
		}
		source.Blob, source.SizeBytes, source.Sha256 = info.ID, info.Size, info.SHA256
	}
	if line.Derived != "" {
		info, err := f.claim(line.Derived)
		if err != nil {
			return nil, err
		}
		source.DerivedBlob = info.ID
	}
	return &nodev1.AddDocument{Spec: spec, Source: source, Distinct: true}, nil
}

// sendPending adds the documents of a group in one commit.
func (f *filler) sendPending() error {
	if len(f.pending) == 0 {
		return nil
	}

	// A repeated import lacks the documents that have expired meanwhile, so they must not be part of the hash.
	each := &nodev1.AddEach{Documents: f.pending, RequestHash: f.hash}
	f.pending = nil
	reply, err := f.ask(
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_AddEach{AddEach: each}},
		f.pendingKey,
	)
	if err := rpc.Check(reply.GetAddEach(), err); err != nil {
		return err
	}

	// The recorded reply of an earlier attempt may also cover documents that this one has counted as expired.
	results := reply.GetAddEach().GetResults()
	counted := len(results) - len(each.GetDocuments())
	for _, result := range results {
		if result.GetError() == nil {
			continue
		}

		err := rpc.DomainError(result.GetError())
		if isExpiry(err) && counted > 0 {
			counted--
		} else if err := f.skipIfExpired(err); err != nil {
			return err
		}
	}
	return nil
}

// skipIfExpired returns the error of an addition, unless its document has expired since it was read.
func (f *filler) skipIfExpired(err error) error {
	if !isExpiry(err) {
		return err
	}

	f.documents--
	f.expired++
	return nil
}

func isExpiry(err error) bool {
	e, ok := errors.AsType[*apierror.Error](err)
	return ok && len(e.Fields) == 1 && e.Fields[0].Field == "spec.expire_time"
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
	if m.GetAddDocument() != nil || m.GetAddEach() != nil {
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
