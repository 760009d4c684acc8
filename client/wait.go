package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/client/documents"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// listMost is the largest page of a list.
const listMost = 1000

// Wait blocks until the documents are processed, including the members of archives. The error lists the
// documents that failed.
func (k *KB) Wait(ctx context.Context, documents ...*granaryv1.Document) error {
	w := &waiting{left: map[string]*granaryv1.Document{}}
	if err := k.waitFor(ctx, w, documents); err != nil {
		return err
	}

	members, err := k.client.documentCalls().ListMembers(ctx, k.ID, w.empty)
	if err != nil {
		return err
	}
	if err := k.waitFor(ctx, w, members); err != nil {
		return err
	}
	return errors.Join(w.failed...)
}

// WaitFinal blocks until a local model has replaced the interim vectors of all processed documents. Call it after
// [KB.Wait] and before evaluating search. It fails with the reason MODEL_MISSING if the server lacks the model.
func (k *KB) WaitFinal(ctx context.Context) error {
	poll := backoff.Exponential{Initial: 250 * time.Millisecond, Max: 15 * time.Second, Factor: 1.5}
	for n := 0; ; n++ {
		res, err := Call(ctx, k.client.kbs.GetKnowledgeBase, &granaryv1.GetKnowledgeBaseRequest{Name: k.ID})
		generations := res.GetKnowledgeBase().GetGenerations()
		at := slices.IndexFunc(generations, func(g *granaryv1.Generation) bool { return g.GetInterimCount() > 0 })
		if err != nil || at < 0 {
			return err
		}
		if g := generations[at]; g.GetWaitReason() == "MODEL_MISSING" {
			return &Error{
				Code:    connect.CodeFailedPrecondition,
				Reason:  g.GetWaitReason(),
				Message: "The server lacks the model " + g.GetModel() + "; pull it and restart the server.",
			}
		}
		if err := sleep(ctx, poll.Delay(n)); err != nil {
			return err
		}
	}
}

// waitFor blocks until the processing of the documents has ended, and records the outcomes in w.
func (k *KB) waitFor(ctx context.Context, w *waiting, documents []*granaryv1.Document) error {
	for _, d := range documents {
		w.left[d.GetName()] = d
		w.handleDocument(d)
	}
	if len(w.left) == 0 {
		return nil
	}
	first := true
	for message, err := range k.messages(ctx, &granaryv1.WatchEventsRequest{}) {
		if err == nil && first {
			first, err = false, k.reread(ctx, w) // what happened before the stream began
		}
		if err != nil {
			return err
		}
		w.handleEvent(message.GetEvent())
		if len(w.left) == 0 {
			break
		}
	}
	return nil
}

// waiting are documents whose end is awaited.
type waiting struct {
	left   map[string]*granaryv1.Document
	failed []error
	empty  []string // documents without text, which may be archives
}

func (w *waiting) handleDocument(d *granaryv1.Document) {
	w.settle(d.GetName(), d.GetVersion(), documents.AwaitedState(d), d.GetError())
}

func (w *waiting) handleEvent(e *granaryv1.Event) {
	version := e.GetVersion()
	if d := w.left[e.GetDocument()]; documents.IsDeletion(e, d.GetCreateTime().AsTime()) {
		version = d.GetVersion()
	}
	w.settle(e.GetDocument(), version, e.GetState(), e.GetError())
}

func (w *waiting) settle(name string, version int64, state granaryv1.DocumentState, why *granaryv1.DocumentError) {
	d := w.left[name]
	if d == nil || version < d.GetVersion() {
		return
	}
	switch state {
	case granaryv1.DocumentState_DOCUMENT_STATE_READY:
	case granaryv1.DocumentState_DOCUMENT_STATE_READY_EMPTY:
		w.empty = append(w.empty, name)
	case granaryv1.DocumentState_DOCUMENT_STATE_FAILED, granaryv1.DocumentState_DOCUMENT_STATE_CANCELLED,
		granaryv1.DocumentState_DOCUMENT_STATE_DELETING:
		if why == nil {
			why = &granaryv1.DocumentError{Message: "the document is " + state.String()}
		}
		w.failed = append(w.failed, fmt.Errorf("%s: %w",
			d.GetDisplayName(), &Error{Reason: why.GetReason(), Message: why.GetMessage()}))
	default:
		return
	}
	delete(w.left, name)
}

// reread catches up on the documents that are left.
func (k *KB) reread(ctx context.Context, w *waiting) error {
	current, err := k.client.documentCalls().Reread(ctx, k.ID, slices.Collect(maps.Values(w.left)))
	for _, d := range current {
		w.handleDocument(d)
	}
	return err
}
