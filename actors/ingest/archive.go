package ingest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/client/sources"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/unpack"
)

// A batch of members is committed when it reaches either size. The run yields its slot between batches.
const (
	batchMembers = 100
	batchBytes   = 32 << 20
)

// MembersReport reports stored files of an archive. The run waits for the decision. The knowledge base
// takes over the blobs, and discards those that it does not claim.
type MembersReport struct {
	RunID
	Members []kb.Member
	Decided chan bool // true continues the run, false stops it
}

// expansion adds the files of an archive as documents. Repeating it changes nothing, so a retry starts over.
type expansion struct {
	job   *Job
	slot  *sched.Slot
	batch []kb.Member
	bytes int64
	paths map[string]bool
}

// expandArchive adds the members of the source, and returns their paths and warnings about skipped files.
func (j *Job) expandArchive(
	ctx context.Context,
	source kb.Source,
) (paths map[string]bool, warnings []string, err error) {
	if j.Doc.Archive() != "" ||
		j.Pipeline.NewScratch == nil { // a member that expanded would escape its archive's limits
		return nil, nil, &pipeline.Error{
			Stage:   "parse",
			Reason:  "UNSUPPORTED_TYPE",
			Message: "this is an archive without an extension such as .zip or .tar, inside another archive; add it separately",
		}
	}
	e := &expansion{job: j, paths: map[string]bool{}}
	defer e.close(ctx)
	e.slot, err = j.holdSlot(ctx, sched.PriorityKeywords)
	if err == nil {
		warnings, err = e.run(ctx, source)
	}
	if errors.Is(err, syscall.ENOSPC) {
		err = fmt.Errorf("%w: %w", storeapi.ErrFull, err)
	}
	return e.paths, warnings, err
}

func (e *expansion) run(ctx context.Context, source kb.Source) (warnings []string, err error) {
	j := e.job
	j.reportStage(kb.StateParsing, 0)
	body, _, err := j.Pipeline.Blobs.OpenBlob(ctx, j.Scope.Tenant, source.Blob)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	file, err := j.Pipeline.NewScratch()
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Remove() }() // leftovers are removed at the next start
	size, err := file.ReadFrom(body)
	if err != nil {
		return nil, err
	}
	archive, err := unpack.Open(ctx, unpack.Source{
		Name:       j.Doc.Name,
		Data:       file,
		Size:       size,
		Limits:     unpack.DefaultLimits(),
		NewScratch: j.Pipeline.NewScratch,
	})
	if err != nil {
		return nil, err
	}
	if err := archive.Each(ctx, func(m unpack.Member) error { return e.store(ctx, m) }); err != nil {
		return nil, err
	}
	return archive.Warnings(), e.commit(ctx)
}

// store writes a member to a blob, and commits the batch if it is full.
func (e *expansion) store(ctx context.Context, m unpack.Member) error {
	if err := fair.Checkpoint(e.slot.Context()); err != nil {
		return err
	}

	j := e.job
	w, err := j.Pipeline.Blobs.CreateBlob(ctx, j.Scope.Tenant)
	if err != nil {
		return err
	}
	defer w.Abort()
	if _, err := io.Copy(w, m.Body); err != nil {
		return err
	}
	blob, err := w.Commit(ctx)
	if err != nil {
		return err
	}
	e.paths[m.Path], e.bytes = true, e.bytes+blob.Size
	e.batch = append(e.batch, kb.Member{
		Path:   m.Path,
		Name:   m.Name,
		ID:     sources.ID(j.Doc.ID + "/" + m.Path),
		Source: kb.Source{Blob: blob.ID, Size: blob.Size, SHA256: blob.SHA256},
	})
	if len(e.batch) < batchMembers && e.bytes < batchBytes {
		return nil
	}
	return e.slot.Yield(func() error { return e.commit(ctx) })
}

// commit releases the slot, and waits until the knowledge base has added the batch.
func (e *expansion) commit(ctx context.Context) error {
	e.slot.Release()
	if len(e.batch) == 0 {
		return nil
	}
	decided := make(chan bool, 1)
	e.job.Report(&MembersReport{RunID: e.job.id(), Members: e.batch, Decided: decided})
	e.batch, e.bytes = nil, 0
	return e.job.awaitDecision(ctx, decided)
}

// close releases the slot, and deletes the blobs that were never reported.
func (e *expansion) close(ctx context.Context) {
	e.slot.Release()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), grain.CommitTimeout)
	defer cancel()
	for _, m := range e.batch {
		// unclaimed blobs are also collected after a day
		_ = e.job.Pipeline.Blobs.DeleteBlob(ctx, e.job.Scope.Tenant, m.Source.Blob)
	}
}
