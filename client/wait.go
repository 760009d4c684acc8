package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// listMost is how many hashes, and documents, a list takes.
const listMost = 1000

// Wait blocks until the documents are processed. The error lists the documents that failed.
func (k *KB) Wait(ctx context.Context, documents ...*granaryv1.Document) error {
	w := waiting{left: map[string]*granaryv1.Document{}}
	for _, d := range documents {
		w.left[d.GetName()] = d
		w.settle(d.GetName(), d.GetVersion(), d.GetState(), d.GetError())
	}
	if len(w.left) == 0 {
		return errors.Join(w.failed...)
	}
	first := true
	for message, err := range k.messages(ctx, &granaryv1.WatchEventsRequest{}) {
		if err == nil && first {
			first, err = false, k.reread(ctx, &w) // what happened before the stream began
		}
		if err != nil {
			return err
		}
		e := message.GetEvent()
		w.settle(e.GetDocument(), e.GetVersion(), e.GetState(), e.GetError())
		if len(w.left) == 0 {
			break
		}
	}
	return errors.Join(w.failed...)
}

// waiting are documents whose end is awaited.
type waiting struct {
	left   map[string]*granaryv1.Document
	failed []error
}

func (w *waiting) settle(name string, version int64, state granaryv1.DocumentState, why *granaryv1.DocumentError) {
	d := w.left[name]
	if d == nil || version < d.GetVersion() {
		return
	}
	switch state {
	case granaryv1.DocumentState_DOCUMENT_STATE_READY, granaryv1.DocumentState_DOCUMENT_STATE_READY_EMPTY:
	case granaryv1.DocumentState_DOCUMENT_STATE_FAILED, granaryv1.DocumentState_DOCUMENT_STATE_CANCELLED,
		granaryv1.DocumentState_DOCUMENT_STATE_DELETING:
		if why == nil {
			why = &granaryv1.DocumentError{Message: "the document is " + state.String()}
		}
		w.failed = append(w.failed, fmt.Errorf("%s: %w", d.GetDisplayName(), &Error{Reason: why.GetReason(), Message: why.GetMessage()}))
	default:
		return
	}
	delete(w.left, name)
}

// reread looks the documents up by content hash in batches, and individually if their content has changed.
func (k *KB) reread(ctx context.Context, w *waiting) error {
	var sums []string
	missing := map[string]bool{}
	for name, d := range w.left {
		missing[name] = true
		if sum := d.GetSha256(); sum != "" {
			sums = append(sums, sum)
		}
	}
	for some := range slices.Chunk(sums, listMost) {
		for d, err := range k.list(ctx, &granaryv1.ListDocumentsRequest{Parent: k.ID, Sha256: some, PageSize: listMost}) {
			if err != nil {
				return err
			}
			delete(missing, d.GetName())
			w.settle(d.GetName(), d.GetVersion(), d.GetState(), d.GetError())
		}
	}
	for name := range missing {
		d, err := k.Document(ctx, name)
		if err != nil {
			return err
		}
		w.settle(name, d.GetVersion(), d.GetState(), d.GetError())
	}
	return nil
}
