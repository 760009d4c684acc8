package actors_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// callResult is the reply or error of a background call.
type callResult struct {
	reply *nodev1.KnowledgeBaseReply
	err   error
}

// startCall runs a call in the background.
func (c *client) startCall(m *nodev1.KnowledgeBaseCall) <-chan callResult {
	out := make(chan callResult, 1)
	go func() {
		r, err := c.call(m)
		out <- callResult{r, err}
	}()
	return out
}

// resultIfDone waits until all goroutines are blocked, and returns the result, or nil if the call is
// pending.
func resultIfDone(a <-chan callResult) *callResult {
	synctest.Wait()
	select {
	case got := <-a:
		return &got
	default:
		return nil
	}
}

func getCall(id string) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_GetDocument{GetDocument: &granaryv1.GetDocumentRequest{Name: id}},
	}
}

func listCall() *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_ListDocuments{ListDocuments: &granaryv1.ListDocumentsRequest{}},
	}
}

func chunksCall(id string) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_ListChunks{ListChunks: &granaryv1.ListChunksRequest{Parent: id}},
	}
}

func textCall(id string) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_GetText{GetText: &granaryv1.GetDocumentTextRequest{Name: id}},
	}
}

func eventsCall(after int64) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_ReadEvents{ReadEvents: &nodev1.ReadEvents{AfterRevision: after}},
	}
}

func watchCall(after int64, wait time.Duration) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ReadEvents{
		ReadEvents: &nodev1.ReadEvents{AfterRevision: after, Wait: durationpb.New(wait)}}}
}

func removeCall(id string) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_DeleteDocument{DeleteDocument: &granaryv1.DeleteDocumentRequest{Name: id}},
	}
}

// INV6, INV7: while a deletion is being committed, each read either waits or sees the previous state. If
// the commit fails, no read has seen the deletion.
func TestReadsShowNoUncommittedDeletion_INV7(t *testing.T) {
	t.Parallel()
	for _, commits := range []bool{true, false} {
		t.Run(fmt.Sprintf("commits=%v", commits), func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.mustAdd("old", page("alpha", 2))
				before := c.ready("old").GetRevision()
				commit := env.faults.hold("Append", hasEvent("document.delete_requested"))
				deletion := c.startCall(removeCall("old"))
				<-commit.entered
				reads := map[string]<-chan callResult{
					"get":    c.startCall(getCall("old")),
					"list":   c.startCall(listCall()),
					"chunks": c.startCall(chunksCall("old")),
					"text":   c.startCall(textCall("old")),
					"search": c.startCall(searchCall("alpha", 0)),
					"events": c.startCall(eventsCall(0)),
				}
				early := make(map[string]bool)
				for name, a := range reads {
					got := resultIfDone(a)
					if got == nil {
						continue
					}
					early[name] = true
					if got.err != nil || got.reply.GetRevision() > before {
						t.Errorf("%s answered %v, %v before the commit", name, got.reply, got.err)
					}
					if s := got.reply.GetSearch(); name == "search" && len(s.GetHits()) == 0 {
						t.Error("a search did not find what is not deleted yet")
					}
				}
				if resultIfDone(deletion) != nil {
					t.Error("the deletion was acknowledged before its commit")
				}
				if commits {
					commit.release()
				} else {
					commit.fail(storeapi.ErrUnavailable)
				}
				done := <-deletion
				for name, a := range reads {
					if early[name] {
						continue
					}
					got := <-a
					switch {
					case !commits: // resent to the next activation
						if got.err != nil || got.reply.GetRevision() != before {
							t.Errorf("%s gave %v, %v after the commit failed", name, got.reply, got.err)
						}
					case name == "list" && (got.err != nil || len(got.reply.GetDocuments().GetDocuments()) != 0):
						t.Errorf("list gave %v, %v after the deletion", got.reply, got.err)
					case name != "list" && !apierror.Is(got.err, apierror.ReasonDocumentNotFound):
						t.Errorf("%s gave %v, %v after the deletion", name, got.reply, got.err)
					}
				}
				if commits {
					if done.err != nil {
						t.Errorf("deletion: %v", done.err)
					}
					return
				}
				wantUnavailable(t, "the deletion", done.err, apierror.ReasonUnavailable)
				if d, err := c.get("old"); err != nil || d.GetRevision() != before {
					t.Errorf("get: %v, %v", d, err)
				}
				if got := c.found("alpha"); len(got) != 1 {
					t.Errorf("found %v", got)
				}
			})
		})
	}
}

// INV7, INV8: an attempt's chunks become visible only when its event is committed.
func TestReadsShowNoUncommittedChunks_INV8(t *testing.T) {
	t.Parallel()
	for _, event := range []string{"document.chunked", "document.indexed"} {
		t.Run(event, func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.mustAdd("doc", page("alpha", 2))
				before := c.ready("doc").GetRevision()
				commit := env.faults.hold("Append", hasEvent(event))
				c.mustAdd("doc", page("beta", 3)) // its second version
				if event == "document.chunked" {
					// Its chunks are in the blocked commit, or in the next one.
					added := c.startCall(c.addCall("new", page("gamma", 3)))
					defer func() {
						if a := <-added; a.err != nil {
							t.Error(a.err)
						}
						c.ready("new")
					}()
				}
				<-commit.entered
				synctest.Wait()
				for name, m := range map[string]*nodev1.KnowledgeBaseCall{
					"chunks":        chunksCall("doc"),
					"text":          textCall("doc"),
					"chunks of new": chunksCall("new"),
					"search":        searchCall("beta gamma", 0),
				} {
					a := c.startCall(m)
					got := resultIfDone(a)
					if got == nil {
						continue // it waits for the commit
					}
					if got.err != nil {
						if name != "chunks of new" {
							t.Errorf("%s: %v", name, got.err)
						}
						continue
					}
					if v := got.reply.GetChunks().GetVersion(); v > 1 || (name == "chunks of new" && v > 0) {
						t.Errorf("%s shows version %d before it is committed", name, v)
					}
					if v := got.reply.GetText().GetVersion(); v > 1 {
						t.Errorf("text of version %d before it is committed", v)
					}
					for _, found := range documentsOf(got.reply.GetSearch()) {
						if found != "doc@1" {
							t.Errorf("search shows %s before it is committed", found)
						}
					}
				}
				if r := resultIfDone(c.startCall(eventsCall(before))); r != nil {
					for _, e := range r.reply.GetEvents().GetEvents() {
						if e.GetType() == event {
							t.Errorf("the event is shown before it is committed")
						}
					}
				}
				commit.release()
				c.waitFor("doc", func(d *granaryv1.Document) bool { return d.GetSearchableVersion() == 2 })
			})
		})
	}
}

// INV7: no read sees a new knowledge base before its creation is committed.
func TestReadsShowNoUncommittedKnowledgeBase_INV7(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.kb("notes")
		commit := env.faults.hold("Append", hasEvent("kb.created"))
		creation := make(chan error, 1)
		go func() {
			_, err := c.create()
			creation <- err
		}()
		<-commit.entered
		describe := &nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_Get{Get: &granaryv1.GetKnowledgeBaseRequest{}},
		}
		reads := map[string]<-chan callResult{"get": c.startCall(describe), "list": c.startCall(listCall()),
			"search": c.startCall(searchCall("x", 0)), "events": c.startCall(eventsCall(0))}
		for name, a := range reads {
			if got := resultIfDone(a); got != nil && got.err == nil {
				t.Errorf("%s answered %v before the creation was committed", name, got.reply)
			}
		}
		commit.fail(storeapi.ErrUnavailable)
		wantUnavailable(t, "the creation", <-creation, apierror.ReasonUnavailable)
		for name, m := range map[string]*nodev1.KnowledgeBaseCall{"get": describe, "search": searchCall("x", 0), "events": eventsCall(0)} {
			if _, err := c.call(m); !apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
				t.Errorf("%s after the failed creation: %v", name, err)
			}
		}
		if _, err := c.create(); err != nil {
			t.Errorf("create again: %v", err)
		}
	})
}

// A failed store read returns UNAVAILABLE to its caller only, and a retry succeeds.
func TestFailedReadsAreUnavailableAndRetryable(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("doc", page("alpha", 2))
		c.ready("doc")
		c.found("alpha") // the index is loaded
		for name, m := range map[string]*nodev1.KnowledgeBaseCall{
			"Chunks": chunksCall("doc"), "ChunksByRef": searchCall("alpha", 0), "Events": eventsCall(0),
			"FindIdempotency": withKey(c.addCall("new", page("beta", 1)), "k"),
		} {
			env.faults.failOnce(name, nil, storeapi.ErrUnavailable, false)
			_, err := c.call(m)
			wantUnavailable(t, name, err, apierror.ReasonUnavailable)
			if _, err := c.call(m); err != nil {
				t.Errorf("%s after the failure: %v", name, err)
			}
		}
		c.ready("new")
		if n := env.countEvents("notes", "document.added"); n != 2 {
			t.Errorf("%d documents added", n)
		}
	})
}

// A failed activation returns UNAVAILABLE to all waiting callers, and the next call activates again.
func TestFailedActivationIsUnavailableAndRetryable(t *testing.T) {
	t.Parallel()
	for _, step := range []string{"Owner", "Acquire", "LoadSnapshot", "Events"} {
		t.Run(step, func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.mustAdd("doc", page("alpha", 1))
				c.ready("doc")
				env.crash() // no snapshot: the events are read
				c.t = env.t
				h := env.faults.hold(step, isKBOp)
				waiting := make([]<-chan callResult, 5)
				for i := range waiting {
					waiting[i] = c.startCall(getCall("doc"))
				}
				<-h.entered
				synctest.Wait()
				h.fail(storeapi.ErrUnavailable)
				for _, a := range waiting {
					wantUnavailable(t, step, (<-a).err, apierror.ReasonUnavailable)
				}
				if d, err := c.get("doc"); err != nil || d.GetVersion() != 1 {
					t.Errorf("after the failure: %v, %v", d, err)
				}
			})
		})
	}
}

// Corruption is reported as INTERNAL, not UNAVAILABLE, because a retry cannot help.
func TestCorruptJournalIsInternal(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		time.Sleep(time.Minute) // pending work would otherwise activate it before the call does
		env.restart()
		env.faults.failOnce("LoadSnapshot", isKBOp, fmt.Errorf("%w: bits", storeapi.ErrCorrupt), false)
		var e *apierror.Error
		if _, err := c.describe(); !errors.As(err, &e) || e.Code != apierror.CodeInternal || e.RetryAfter != 0 {
			t.Errorf("got %v", err)
		}
		if _, err := c.describe(); err != nil {
			t.Errorf("the next activation: %v", err)
		}
	})
}

// A cancelled call returns immediately, and its write is still applied exactly once.
func TestCancelledCallIsStillAppliedOnce_INV4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		commit := env.faults.hold("Append", hasEvent("document.added"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.callCtx(ctx, c.addCall("doc", page("alpha", 1)))
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		commit.release()
		c.ready("doc")
	})
}
