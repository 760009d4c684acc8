package actors_test

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	"granary.dev/granary/storage/storagetest"
)

// maxDeletionSteps bounds the operations a deletion takes; the test fails if it needs more.
const maxDeletionSteps = 60

// C1, INV10: after a crash at any store operation of a deletion, the next process finishes it. The name is
// then free. A new knowledge base with that name sees no old data, but its epochs and revisions continue.
func TestDeletionSurvivesACrashAtEachStep_INV10(t *testing.T) {
	t.Parallel()
	for _, late := range []bool{false, true} {
		n := 1
		for done := false; !done; n += testsize.Of(1, 7) {
			if n > maxDeletionSteps {
				t.Fatalf("a deletion takes more than %d operations", maxDeletionSteps)
			}
			t.Run(fmt.Sprintf("operation %d late=%v", n, late), func(t *testing.T) {
				withEnv(
					t,
					envOptions{waker: true},
					func(t *testing.T, env *testEnv) { done = deletionWithCrash(t, env, n, late) },
				)
			})
		}
		t.Logf("late=%v: died at each of %d operations", late, n-2)
	}
}

// deletionWithCrash crashes a deletion at its nth operation, and reports whether it had finished before
// that.
func deletionWithCrash(t *testing.T, env *testEnv, n int, late bool) (over bool) {
	c := env.kb("notes")
	created, err := c.create()
	if err != nil {
		t.Fatal(err)
	}
	var sources []string
	for i := range 2 {
		m := withKey(c.addCall(fmt.Sprintf("d%d", i), page(fmt.Sprintf("alpha%d", i), 3)), fmt.Sprintf("key-%d", i))
		sources = append(sources, m.GetAddDocument().GetSource().GetBlob())
		if _, err := c.call(m); err != nil {
			t.Fatal(err)
		}
		c.ready(fmt.Sprintf("d%d", i))
	}
	synctest.Wait()
	before, hashes := env.owner("notes"), env.faults.hashes()
	env.faults.crashAt(n, late)
	deleted := c.deleteKB()
	time.Sleep(time.Minute)
	synctest.Wait()
	if over = !env.faults.hasCrashed(); over && deleted != nil {
		t.Errorf("delete: %v", deleted)
	}
	env.crash()
	if deleted != nil {
		// The deletion was not acknowledged, so the client retries it.
		if err := c.deleteKB(); err != nil && !apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
			t.Errorf("delete again: %v", err)
		}
	}
	time.Sleep(time.Minute) // the waker resumes the deletion
	synctest.Wait()
	env.faults.addHashes(hashes)
	checkErased(t, env, created.GetUid(), sources)
	checkReceipts(t, env, &before.Head, kb.Receipt{
		Target:      "knowledgeBases/notes",
		UID:         created.GetUid(),
		RequestedBy: "tester",
		Reason:      kb.ErasedByRequest,
		Counts:      kb.ErasureCounts{KnowledgeBases: 1, Documents: 2, Chunks: 6, Vectors: 6, Blobs: 2},
	})
	checkNewIncarnation(t, env, c, before.Epoch, before.Head)
	return over
}

// addHashes carries the hashes of embedded chunks over to the faults of a restarted node.
func (f *faults) addHashes(hashes []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, h := range hashes {
		f.embedded[h] = true
	}
}

func checkErased(t *testing.T, env *testEnv, uid string, sources []string) {
	t.Helper()
	if n := env.countChunkRows(uid); n != 0 {
		t.Errorf("%d chunk rows are left", n)
	}
	if n := env.countVectors(uid); n != 0 {
		t.Errorf("%d vectors are left", n)
	}
	if n := env.countBlobs(sources); n != 0 {
		t.Errorf("%d blobs are left", n)
	}
	if e := env.events("notes"); len(e) != 0 {
		t.Errorf("%d events are left, the last %s", len(e), e[len(e)-1].Type)
	}
	if got := env.listed(); len(got) != 0 {
		t.Errorf("still listed: %v", got)
	}
	if _, err := storagetest.ReadIndex(
		t.Context(),
		env.store,
		identity("notes"),
	); !errors.Is(
		err,
		storeapi.ErrNotFound,
	) {
		t.Errorf("the index is left: %v", err)
	}
	if due, err := env.store.DueWakeups(t.Context(), time.Now().Add(time.Hour), 10); err != nil || len(due) != 0 {
		t.Errorf("wake-ups left: %v, %v", due, err)
	}
}

func checkNewIncarnation(t *testing.T, env *testEnv, c *client, epoch, head int64) {
	t.Helper()
	again, err := c.create()
	if apierror.Is(err, apierror.ReasonUnavailable) {
		// The first call after the crash finishes the last step.
		time.Sleep(time.Second)
		again, err = c.create()
	}
	if err != nil {
		t.Fatalf("the name is not free: %v", err)
	}
	if again.GetRevision() <= head || env.owner("notes").Epoch <= epoch {
		t.Errorf("revision %d and epoch %d after %d and %d", again.GetRevision(), env.owner("notes").Epoch, head, epoch)
	}
	c.wantFound("alpha0 alpha1")
	r, err := c.read(0, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range r.GetEvents() {
		if e.GetRevision() <= head {
			t.Errorf("event %d of the former incarnation is shown: %s", e.GetRevision(), e.GetType())
		}
	}
	// Idempotency keys of the previous incarnation do not apply.
	m := withKey(c.addCall("d0", page("alpha0", 3)), "key-0")
	got, err := c.call(m)
	if err != nil || got.GetRevision() <= head {
		t.Errorf("the key of a former incarnation: %v, %v", got, err)
	}
	c.ready("d0")
	c.wantFound("alpha0", "d0@1")
}

// receipts returns the tenant's receipts after verifying their signatures.
func (env *testEnv) receipts() []kb.Receipt {
	env.t.Helper()
	rows, err := env.store.Receipts(env.t.Context(), storeapi.ReceiptQuery{Tenant: tenant, Limit: 1000})
	if err != nil {
		env.t.Fatal(err)
	}
	var out []kb.Receipt
	for _, row := range rows {
		r, err := kb.VerifyReceipt(row.Body, receiptKey().Public().(ed25519.PublicKey))
		if err != nil || r.Name != kb.ReceiptPrefix+row.Name ||
			!r.CompleteTime.Truncate(time.Microsecond).Equal(row.Time) {
			env.t.Errorf("receipt %s: %+v, %v", row.Name, r, err)
		}
		if r.RequestTime.IsZero() || r.CompleteTime.Before(r.RequestTime) || r.Tenant != tenant || r.Node != "node-1" {
			env.t.Errorf("receipt %+v", r)
		}
		out = append(out, r)
	}
	return out
}

// receiptKey signs the receipts of tests.
func receiptKey() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)) }

// checkReceipts compares the receipts with want, ignoring names and times. A knowledge base's event count
// must be head plus the events of the deletion itself: request, count and end.
func checkReceipts(t *testing.T, env *testEnv, head *int64, want ...kb.Receipt) {
	t.Helper()
	got := env.receipts()
	for i := range got {
		r := &got[i]
		if head != nil && (r.Counts.Events < *head+3 || r.Counts.Events > *head+4) {
			t.Errorf("the receipt counts %d events, before the deletion there were %d", r.Counts.Events, *head)
		}
		r.Name, r.Tenant, r.Node, r.RequestTime, r.CompleteTime, r.Counts.Events, r.Counts.CachedChunks = "", "", "", time.Time{}, time.Time{}, 0, 0
	}
	slices.SortFunc(got, func(a, b kb.Receipt) int { return strings.Compare(a.Target, b.Target) })
	if !slices.Equal(got, want) {
		t.Errorf("receipts\n%+v, want\n%+v", got, want)
	}
}

// I3, INV10: the erasure of documents survives a crash at each store operation. Each document gets exactly
// one receipt, with correct counts.
func TestDocumentReceiptsSurviveCrashes_I3(t *testing.T) {
	t.Parallel()
	for _, late := range []bool{false, true} {
		n := 1
		for done := false; !done; n += testsize.Of(1, 7) {
			if n > maxDeletionSteps {
				t.Fatalf("an erasure takes more than %d operations", maxDeletionSteps)
			}
			t.Run(fmt.Sprintf("operation %d late=%v", n, late), func(t *testing.T) {
				withEnv(
					t,
					envOptions{waker: true},
					func(t *testing.T, env *testEnv) { done = documentsWithCrash(t, env, n, late) },
				)
			})
		}
		t.Logf("late=%v: died at each of %d operations", late, n-2)
	}
}

func documentsWithCrash(t *testing.T, env *testEnv, n int, late bool) (over bool) {
	c := env.kb("notes")
	created, err := c.create()
	if err != nil {
		t.Fatal(err)
	}
	texts := map[string]string{
		"a":     page("alpha", 3),
		"b":     page("beta", 2) + page("alpha", 3),
		"stays": page("gamma", 2) + page("beta", 2),
	}
	var sources []string
	for _, id := range []string{"a", "b", "stays"} {
		m := c.addCall(id, texts[id])
		if id != "stays" {
			sources = append(sources, m.GetAddDocument().GetSource().GetBlob())
		}
		if _, err := c.call(m); err != nil {
			t.Fatal(err)
		}
		c.ready(id)
	}
	synctest.Wait()
	env.faults.crashAt(n, late)
	errs := []error{c.remove("a"), c.remove("b")}
	time.Sleep(time.Minute)
	synctest.Wait()
	over = !env.faults.hasCrashed()
	env.crash()
	for i, id := range []string{"a", "b"} {
		if errs[i] != nil {
			if err := c.remove(id); err != nil && !apierror.Is(err, apierror.ReasonDocumentNotFound) {
				t.Errorf("delete again: %v", err)
			}
		}
	}
	time.Sleep(time.Minute)
	synctest.Wait()
	if env.countChunkRows(created.GetUid()) != 4 || env.countBlobs(sources) != 0 ||
		env.countEvents("notes", "document.deleted") != 2 {
		t.Errorf("%d rows, %d blobs, %d deleted",
			env.countChunkRows(created.GetUid()), env.countBlobs(sources), env.countEvents("notes", "document.deleted"))
	}
	got := env.receipts()
	var sum kb.ErasureCounts
	for _, r := range got {
		sum.Add(r.Counts)
		if r.RequestedBy != "tester" || r.UID != created.GetUid() {
			t.Errorf("receipt %+v", r)
		}
	}
	sum.CachedChunks = 0
	// "a" and "b" share three chunks, and "b" shares two more with the document that stays.
	if want := (kb.ErasureCounts{Documents: 2, Chunks: 8, Vectors: 3, Blobs: 2}); len(got) != 2 || sum != want {
		t.Errorf("%d receipts count %+v, want %+v", len(got), sum, want)
	}
	c.wantFound("alpha beta gamma", "stays@1")
	return over
}

// I3: a vector that two documents share is on one receipt, even if a crash interrupts the first erasure.
func TestReceiptsCountSharedVectorsAcrossACrash_I3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		for _, id := range []string{"a", "b"} {
			c.mustAdd(id, page("alpha", 3))
			c.ready(id)
		}
		synctest.Wait()
		removal := env.faults.hold("DeleteAttempts", nil)
		if err := c.remove("a"); err != nil {
			t.Fatal(err)
		}
		<-removal.entered
		env.crash()

		sweep := env.faults.hold("AttemptsOf", nil)
		if err := c.remove("b"); err != nil {
			t.Fatal(err)
		}
		<-sweep.entered
		synctest.Wait()
		sweep.release()
		time.Sleep(time.Minute)
		var sum kb.ErasureCounts
		for _, r := range env.receipts() {
			sum.Add(r.Counts)
		}
		if sum.Documents != 2 || sum.Chunks != 6 || sum.Vectors != 3 {
			t.Errorf("the receipts count %+v, want 2 documents, 6 chunks and 3 vectors", sum)
		}
	})
}

// Store errors delay a document's erasure, and the grain retries until it succeeds.
func TestErasureRetriesStoreErrors_C4(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"DeleteAttempts", "DeleteBlob"} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
				c := env.kb("notes")
				created, err := c.create()
				if err != nil {
					t.Fatal(err)
				}
				m := c.addCall("doc", page("alpha", 3))
				if _, err := c.call(m); err != nil {
					t.Fatal(err)
				}
				c.ready("doc")
				failures := 0
				env.faults.on(name, func(_ op, do func() error) error {
					if failures++; failures <= 4 {
						return storeapi.ErrUnavailable
					}
					return do()
				})
				if err := c.remove("doc"); err != nil {
					t.Fatal(err)
				}
				c.wantFound("alpha")
				time.Sleep(time.Minute)
				synctest.Wait()
				if env.countChunkRows(created.GetUid()) != 0 ||
					env.countBlobs([]string{m.GetAddDocument().GetSource().GetBlob()}) != 0 {
					t.Error("something is left")
				}
				if n := env.countEvents("notes", "document.deleted"); n != 1 {
					t.Errorf("%d events of the erasure", n)
				}
			})
		})
	}
}

// After a crash, the next process finishes a document's erasure, including rows that the journal no longer
// refers to.
func TestDocumentErasureSurvivesACrash_INV10(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
		c := env.kb("notes")
		created, err := c.create()
		if err != nil {
			t.Fatal(err)
		}
		embedding := env.faults.hold("Passages", nil)
		c.mustAdd("doc", page("alpha", 3))
		<-embedding.entered // its chunks are written, its vectors are not
		deleting := env.faults.hold("DeleteAttempts", nil)
		if err := c.remove("doc"); err != nil {
			t.Fatal(err)
		}
		<-deleting.entered
		env.faults.crash()
		deleting.release()
		env.crash()
		time.Sleep(time.Minute)
		synctest.Wait()
		if n := env.countChunkRows(created.GetUid()); n != 0 {
			t.Errorf("%d rows are left", n)
		}
		if n := env.countEvents("notes", "document.deleted"); n != 1 {
			t.Errorf("%d events of the erasure", n)
		}
	})
}

// INV10: after a crash, unfinished work resumes without a client's call.
func TestUnfinishedWorkResumesAfterACrash_INV10(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
		const kbs = 30
		for _, stage := range []string{"Parse", "Passages"} {
			h := env.faults.holdIgnoringContext(stage, nil)
			for i := range kbs {
				c := env.kb(fmt.Sprintf("%s-%d", strings.ToLower(stage), i))
				if _, err := c.create(); err != nil {
					t.Fatal(err)
				}
				c.mustAdd("doc", page("alpha", 2))
			}
			<-h.entered
			env.faults.crash()
			h.release()
			env.crash()
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		for _, stage := range []string{"parse", "passages"} {
			for i := range kbs {
				id := fmt.Sprintf("%s-%d", stage, i)
				if n := env.countEvents(id, "document.indexed"); n != 1 {
					t.Errorf("%s: %d documents are whole a minute after the crash", id, n)
				}
			}
		}
	})
}
