package actors_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/storagetest"
)

func (c *client) wantFound(query string, want ...string) {
	c.t.Helper()
	got := c.found(query)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		c.t.Errorf("search %q found %v, want %v", query, got, want)
	}
}

// C5: a document is found by keyword while it is being embedded, and by hybrid search afterwards.
func TestFoundByKeywordBeforeEmbedding_C5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		embedding := env.faults.hold("Passages", nil)
		c.mustAdd("doc", page("alpha", 3))
		<-embedding.entered
		d := c.waitFor("doc", func(d *granaryv1.Document) bool { return d.GetKeywordSearchable() })
		if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_EMBEDDING || d.GetSearchableVersion() != 1 ||
			d.GetChunkCount() != 3 {
			t.Errorf("while it is embedded: %v", d)
		}
		r, err := c.search("alpha")
		if err != nil || len(r.GetHits()) != 3 || r.GetHits()[0].GetParts().GetHasVector() ||
			r.GetFallbackUsed() != "" {
			t.Errorf("by words: %v, %v", r, err)
		}
		embedding.release()
		if d := c.ready("doc"); d.GetKeywordSearchable() {
			t.Errorf("ready, and still by words only: %v", d)
		}
		r, err = c.search("alpha")
		if err != nil || len(r.GetHits()) != 3 || !r.GetHits()[0].GetParts().GetHasVector() {
			t.Errorf("by both: %v, %v", r, err)
		}
	})
}

// C2, INV8: searches find the previous version until the next is complete, and then switch atomically.
func TestPreviousVersionServesUntilTheNextIsComplete_INV8(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("doc", page("common old", 3))
		c.ready("doc")
		embedding := env.faults.hold("Passages", nil)
		c.mustAdd("doc", page("common new", 2))
		<-embedding.entered
		synctest.Wait()
		c.wantFound("common", "doc@1")
		env.restart() // the new version is processed again, and the old one is served
		c.t = env.t
		embedding = env.faults.hold("Passages", nil)
		c.wantFound("common", "doc@1")
		<-embedding.entered
		c.wantFound("common", "doc@1")
		embedding.release()
		d := c.waitFor("doc", func(d *granaryv1.Document) bool { return d.GetSearchableVersion() == 2 })
		r, err := c.call(searchCall("common", d.GetRevision()))
		if got := documentsOf(r.GetSearch()); err != nil || len(got) != 1 || got[0] != "doc@2" {
			t.Errorf("found %v, %v", got, err)
		}
		// A failed version leaves the previous one searchable.
		env.faults.on("Parse", func(op, func() error) error { return fmt.Errorf("%w: source", storeapi.ErrNotFound) })
		c.mustAdd("doc", page("common third", 2))
		c.settle("doc")
		c.wantFound("common", "doc@2")
	})
}

// INV8: a search omits a document or knowledge base that is deleted between ranking and reading the texts.
func TestRunningSearchOmitsDeletedDocuments_INV8(t *testing.T) {
	t.Parallel()
	for _, what := range []string{"document", "knowledge base"} {
		t.Run(what, func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.mustAdd("gone", page("alpha one", 2))
				c.mustAdd("stays", page("alpha two", 2))
				c.ready("gone")
				c.ready("stays")
				texts := env.faults.hold("ChunksByRef", nil)
				deleting := env.faults.hold("DeleteAttempts", nil) // keeps the rows in the store
				if what == "knowledge base" {
					deleting = env.faults.hold("DeleteScope", nil)
				}
				found := c.startCall(searchCall("alpha", 0))
				<-texts.entered
				var err error
				if what == "document" {
					err = c.remove("gone")
				} else {
					err = c.deleteKB()
				}
				if err != nil {
					t.Fatal(err)
				}
				<-deleting.entered
				texts.release()
				got := <-found
				if what == "document" &&
					(got.err != nil || !slices.Equal(documentsOf(got.reply.GetSearch()), []string{"stays@1"})) {
					t.Errorf("found %v, %v", documentsOf(got.reply.GetSearch()), got.err)
				}
				if what != "document" && len(got.reply.GetSearch().GetHits()) > 0 {
					t.Errorf("found %v in a deleted knowledge base", documentsOf(got.reply.GetSearch()))
				}
				deleting.release()
			})
		})
	}
}

// A search does not miss a document that is replaced while it runs.
func TestRunningSearchFindsAReplacedDocument(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("doc", page("alpha one", 2))
		c.ready("doc")
		texts := env.faults.hold("ChunksByRef", nil)
		found := c.startCall(searchCall("alpha", 0))
		<-texts.entered
		c.mustAdd("doc", page("alpha two", 2))
		c.waitFor("doc", func(d *granaryv1.Document) bool { return d.GetSearchableVersion() == 2 })
		synctest.Wait() // the old rows are collected
		texts.release()
		got := <-found
		if d := documentsOf(got.reply.GetSearch()); got.err != nil || !slices.Equal(d, []string{"doc@2"}) {
			t.Errorf("found %v, %v", d, got.err)
		}
	})
}

// Changes during the load of the index are visible in the first search.
func TestChangesDuringTheLoadOfTheIndexCount(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		for i := range 4 {
			c.mustAdd(fmt.Sprintf("d%d", i), page(fmt.Sprintf("alpha w%d", i), 1))
			c.ready(fmt.Sprintf("d%d", i))
		}
		env.crash() // no index snapshot
		c.t = env.t
		rows := env.faults.hold("Chunks", nil)
		found := c.startCall(searchCall("alpha", 0))
		<-rows.entered
		if err := c.remove("d0"); err != nil {
			t.Fatal(err)
		}
		if err := c.remove("d1"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // the erasure deletes their rows during the load
		c.mustAdd("new", page("alpha new", 1))
		c.ready("new")
		c.mustAdd("d3", page("alpha again", 1))
		c.waitFor("d3", func(d *granaryv1.Document) bool { return d.GetSearchableVersion() == 2 })
		if resultIfDone(found) != nil {
			t.Error("answered before the index was loaded")
		}
		rows.release()
		got := <-found
		d := documentsOf(got.reply.GetSearch())
		slices.Sort(d)
		if got.err != nil || !slices.Equal(d, []string{"d2@1", "d3@2", "new@1"}) {
			t.Errorf("found %v, %v", d, got.err)
		}
	})
}

// A cold index finishes loading under steady ingestion, because each commit adds its own chunks.
func TestIndexGetsReadyUnderSteadyIngestion(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("first", page("alpha", 1))
		c.ready("first")
		env.crash()
		c.t = env.t
		// Another document is committed during each read of rows.
		loads := 0
		env.faults.on("Chunks", func(_ op, do func() error) error {
			if loads++; loads < 20 {
				id := fmt.Sprintf("d%d", loads)
				c.mustAdd(id, page("beta "+id, 1))
				c.waitFor(id, func(d *granaryv1.Document) bool {
					return d.GetState() == granaryv1.DocumentState_DOCUMENT_STATE_READY
				})
			}
			return do()
		})
		if got := c.found("alpha"); !slices.Contains(got, "first@1") {
			t.Errorf("found %v", got)
		}
		if loads > 2 {
			t.Errorf("rows were read %d times before the index was ready", loads)
		}
	})
}

// An idle knowledge base drops its index. The next search reloads it from the snapshot, without reading
// chunks.
func TestIdleIndexComesBackFromItsSnapshot_P5(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"trim", "passivate"} {
		t.Run(kind, func(t *testing.T) {
			s := envOptions{trimAfter: time.Minute, idleTimeout: 100 * time.Hour}
			if kind == "passivate" {
				s = envOptions{idleTimeout: time.Hour}
			}
			withEnv(t, s, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.mustAdd("doc", page("alpha", 5))
				c.ready("doc")
				c.wantFound("alpha", "doc@1")
				epoch := env.owner("notes").Epoch
				time.Sleep(3 * time.Hour)
				synctest.Wait()
				reads, loads := env.faults.count("Chunks"), env.faults.count("LoadIndex")
				c.wantFound("alpha", "doc@1")
				if got := env.faults.count("Chunks") - reads; got != 0 {
					t.Errorf("%d reads of rows", got)
				}
				if got := env.faults.count("LoadIndex") - loads; got != 1 {
					t.Errorf("the index was loaded %d times", got)
				}
				if got := env.owner("notes").Epoch; (got != epoch) != (kind == "passivate") {
					t.Errorf("epoch %d, was %d", got, epoch)
				}
				c.mustAdd("second", page("alpha beta", 1))
				c.ready("second")
				c.wantFound("alpha", "doc@1", "second@1")
			})
		})
	}
}

// If the index snapshot is corrupt, the index is rebuilt from the chunks.
func TestDamagedIndexSnapshotFallsBackToRows(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func([]byte) []byte{
		"empty": func([]byte) []byte { return nil }, "cut": func(b []byte) []byte { return b[:len(b)/2] },
		"header": func(b []byte) []byte { return append([]byte{255, 255, 255, 255}, b[4:]...) },
		"body":   func(b []byte) []byte { b[len(b)*3/4] ^= 0xff; return b },
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.mustAdd("doc", page("alpha", 5))
				c.ready("doc")
				synctest.Wait() // an index that is still loading is not saved
				env.stop()
				env.rewriteIndex("notes", damage)
				env.start()
				c.wantFound("alpha", "doc@1")
				if env.faults.count("Chunks") == 0 {
					t.Error("the damaged snapshot was used")
				}
			})
		})
	}
}

// If chunks that the journal refers to are missing, the search fails instead of omitting them.
func TestMissingChunksFailTheSearch_INV9(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.kb("notes")
		created, err := c.create()
		if err != nil {
			t.Fatal(err)
		}
		c.mustAdd("doc", page("alpha", 5))
		c.ready("doc")
		env.crash()
		c.t = env.t
		if _, _, err := env.store.DeleteScope(
			t.Context(),
			storeapi.Scope{Tenant: tenant, UID: created.GetUid()},
		); err != nil {
			t.Fatal(err)
		}
		_, err = c.search("alpha")
		wantUnavailable(t, "search", err, apierror.ReasonUnavailable)
	})
}

// C5: a search may wait for a future revision.
func TestMinRevisionWaitsAndGivesUpInTime_C5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		embedding := env.faults.hold("Passages", nil)
		c.mustAdd("doc", page("alpha", 1))
		<-embedding.entered
		synctest.Wait()
		at := env.owner("notes").Head
		next := c.startCall(searchCall("alpha", at+1))
		never := c.startCallWithin(2*time.Second, searchCall("alpha", at+1000))
		if resultIfDone(next) != nil || resultIfDone(never) != nil {
			t.Error("answered before the revision was there")
		}
		embedding.release()
		got := <-next
		if got.err != nil || got.reply.GetSearch().GetRevision() < at+1 || len(got.reply.GetSearch().GetHits()) != 1 {
			t.Errorf("when it is there: %v, %v", got.reply, got.err)
		}
		start := time.Now()
		if got = <-never; !apierror.Is(got.err, apierror.ReasonRevisionNotReached) {
			t.Errorf("at the deadline: %v, %v", got.reply, got.err)
		}
		if waited := time.Since(start); waited > 2*time.Second {
			t.Errorf("waited %v", waited)
		}
		// A stopping activation forwards waiting searches to the next one.
		waiting := c.startCallWithin(5*time.Second, searchCall("alpha", at+2))
		synctest.Wait()
		env.faults.failOnce("Append", isKBOp, storeapi.ErrUnavailable, false)
		if _, err := c.add("x", "x"); err == nil {
			t.Fatal("the commit did not fail")
		}
		c.mustAdd("y", page("beta", 1))
		if got := <-waiting; got.err != nil || got.reply.GetSearch().GetRevision() < at+2 {
			t.Errorf("on the next activation: %v, %v", got.reply, got.err)
		}
	})
}

// startCallWithin is like startCall, with a timeout.
func (c *client) startCallWithin(d time.Duration, m *nodev1.KnowledgeBaseCall) <-chan callResult {
	out := make(chan callResult, 1)
	go func() {
		ctx, cancel := c.timeout(d)
		defer cancel()
		r, err := c.callCtx(ctx, m)
		out <- callResult{r, err}
	}()
	return out
}

// An index in a legacy format serves immediately, and follows changes while it is rebuilt. Afterwards,
// searches use the new analysis rules.
func TestLegacyIndexServesWhileItIsRebuilt_K3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{trimAfter: time.Minute, idleTimeout: 100 * time.Hour}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("doc", page("alpha omega", 2))
		c.mustAdd("gone", page("alpha", 2))
		c.ready("doc")
		c.ready("gone")
		synctest.Wait() // an index that is still loading is not saved
		env.stop()
		env.rewriteIndex("notes", func(data []byte) []byte {
			at := bytes.Index(data, []byte("GRNINDEX"))
			data[at+8] = 1
			data = bytes.ReplaceAll(data, []byte("omega"), []byte("omegb")) // a term that the old rules missed
			n := len(data) - 4
			binary.LittleEndian.PutUint32(data[n:], crc32.Checksum(data[at:n], crc32.MakeTable(crc32.Castagnoli)))
			return data
		})
		env.start()
		c.t = env.t
		rows := env.faults.hold("Chunks", nil)
		c.wantFound("alpha", "doc@1", "gone@1")
		c.wantWord("omega")
		<-rows.entered
		if err := c.remove("gone"); err != nil {
			t.Fatal(err)
		}
		c.mustAdd("new", page("alpha", 1))
		c.ready("new")
		c.wantFound("alpha", "doc@1", "new@1")
		rows.release()
		synctest.Wait()
		c.wantWord("omega", "doc@1")
		c.wantFound("alpha", "doc@1", "new@1")
		time.Sleep(2 * time.Hour) // the new one is stored
		synctest.Wait()
		reads := env.faults.count("Chunks")
		c.wantWord("omega", "doc@1")
		synctest.Wait()
		if n := env.faults.count("Chunks") - reads; n != 0 {
			t.Errorf("made anew once more: %d reads", n)
		}
	})
}

// Phrases are matched against the stored texts. If those cannot be read, a search that allows stale results
// skips the check.
func TestPhrasesAreMatchedAgainstTheTexts_K3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("a", "alpha beta gamma")
		c.mustAdd("b", "beta alpha gamma")
		c.ready("a")
		c.ready("b")
		c.wantFound(`"alpha beta"`, "a@1")
		c.wantFound(`gamma “beta alpha”`, "b@1")
		c.wantFound(`"gamma alpha"`)
		c.wantFound(`"gamma alpha" beta`, "a@1", "b@1")
		if r, err := c.search(`"gamma alpha" beta`); err != nil || r.GetMessage() == "" {
			t.Errorf("a phrase that is nowhere: %v, %v", r, err)
		}
		env.faults.on("ChunksByRef", func(op, func() error) error { return errors.New("down") })
		_, err := c.search(`"alpha beta"`)
		wantUnavailable(t, "search", err, apierror.ReasonUnavailable)
		m := searchCall(`"alpha beta"`, 0)
		m.GetSearch().AllowStale = true
		if r, err := c.call(m); err != nil || len(r.GetSearch().GetHits()) != 2 {
			t.Errorf("without the store: %v, %v", r, err)
		}
	})
}

// wantWord checks which documents a keyword search finds.
func (c *client) wantWord(word string, want ...string) {
	c.t.Helper()
	m := searchCall(word, 0)
	m.GetSearch().Retrieval.Mode = ptr(granaryv1.SearchMode_SEARCH_MODE_KEYWORD)
	r, err := c.call(m)
	if got := documentsOf(r.GetSearch()); err != nil || !slices.Equal(got, want) {
		c.t.Errorf("%s: found %v, %v, want %v", word, got, err, want)
	}
}

// rewriteIndex changes the stored index of a stopped knowledge base.
func (env *testEnv) rewriteIndex(name string, change func([]byte) []byte) {
	env.t.Helper()
	id := identity(name)
	data, err := storagetest.ReadIndex(env.t.Context(), env.store, id)
	if err != nil {
		env.t.Fatal(err)
	}
	fence, _, err := env.store.Acquire(env.t.Context(), id, storeapi.Claim{Node: "test"})
	if err != nil {
		env.t.Fatal(err)
	}
	if err := env.store.SaveIndex(env.t.Context(), fence, change(data)); err != nil {
		env.t.Fatal(err)
	}
}
