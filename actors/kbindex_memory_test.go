package actors_test

import (
	"bytes"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/storage/storagetest"
)

// capIndexes returns the memory limit for indexes that the test's options ask for, or nil.
func (env *testEnv) capIndexes(log *slog.Logger) *search.Memory {
	if env.opts.indexBytes == 0 {
		return nil
	}
	m, done := search.NewMemory(env.opts.indexBytes, env.t.TempDir(), log), make(chan struct{})
	ctx := env.t.Context()
	go func() {
		defer close(done)
		m.Run(ctx, nil)
	}()
	env.t.Cleanup(func() { <-done })
	return m
}

func (env *testEnv) createFilled(name, word string) *client {
	c := env.createKB(name)
	c.mustAdd("doc", page(word, 5))
	c.ready("doc")
	c.wantFound(word, "doc@1")
	return c
}

func TestColdIndexIsEvictedAndReloadedFromItsSnapshot_N2(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{indexBytes: 1}, func(t *testing.T, env *testEnv) {
		cold := env.createFilled("cold", "alpha")
		time.Sleep(5 * time.Second)
		hot := env.createFilled("hot", "beta")
		time.Sleep(5 * time.Second)
		if s := env.grains.Stats().Indexes; s.Indexes != 1 || s.Evictions != 1 {
			t.Fatalf("%+v", s)
		}
		reads, loads := env.faults.count("Chunks"), env.faults.count("LoadIndex")
		hot.wantFound("beta", "doc@1")
		if env.faults.count("LoadIndex") != loads {
			t.Error("the index that was used last has gone")
		}
		cold.wantFound("alpha", "doc@1")
		if env.faults.count("LoadIndex") != loads+1 || env.faults.count("Chunks") != reads {
			t.Error("the cold index did not come from its snapshot")
		}
		env.stop()
		synctest.Wait()
		if s := env.grains.Stats().Indexes; s.Held != 0 {
			t.Errorf("after the end: %+v", s)
		}
	})
}

func TestALargeIndexStaysLoadedUntilItsMemoryIsNeeded_N2(t *testing.T) {
	t.Parallel()
	opts := envOptions{largeIndex: 16, indexBytes: 1 << 30, trimAfter: 5 * time.Minute, idleTimeout: 20 * time.Minute}
	withEnv(t, opts, func(t *testing.T, env *testEnv) {
		large := env.createKB("large")
		large.version("doc", page("alpha", 40))
		env.createFilled("small", "beta")

		time.Sleep(time.Hour)
		if s := env.grains.Stats().Indexes; s.Idle != s.Held {
			t.Errorf("the scaling plan would count an idle index: %+v", s)
		}

		loads := env.faults.count("LoadIndex")
		large.wantWord("alpha", "doc@1")
		if s := env.grains.Stats().Indexes; s.Indexes != 1 || env.faults.count("LoadIndex") > loads {
			t.Errorf("after an idle hour: %+v", s)
		}
	})

	opts.indexBytes = 1
	withEnv(t, opts, func(t *testing.T, env *testEnv) {
		env.createKB("large").version("doc", page("alpha", 40))
		time.Sleep(time.Hour)
		env.createFilled("small", "beta")

		time.Sleep(time.Hour)
		if s := env.grains.Stats().Indexes; s.Indexes != 0 || s.Evictions != 1 || !env.owner("large").Released {
			t.Errorf("after another index needed the memory: %+v", s)
		}
	})
}

func TestIndexIsNotEvictedDuringASearch_N2(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{indexBytes: 1}, func(t *testing.T, env *testEnv) {
		slow := env.createFilled("slow", "alpha")
		texts := env.faults.hold("ChunksByRef", nil)
		answer := slow.startCall(searchCall("alpha paragraph", 0))
		<-texts.entered
		time.Sleep(100 * time.Millisecond)
		other := env.createKB("other")
		other.mustAdd("doc", page("beta", 1))
		other.ready("doc")
		time.Sleep(2 * time.Second)
		if s := env.grains.Stats().Indexes; s.Evictions != 0 {
			t.Errorf("%+v", s)
		}
		texts.release()
		if got := <-answer; got.err != nil || len(got.reply.GetSearch().GetHits()) == 0 {
			t.Errorf("%v, %v", got.reply, got.err)
		}
	})
}

func TestLargeIndexIsCheckpointed_N2(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testEnv){
		"a crash after it": func(env *testEnv) {
			time.Sleep(10 * time.Second)
			env.crash()
		},
		"a stop waits for it": func(env *testEnv) {
			save := env.faults.hold("SaveIndex", nil)
			<-save.entered
			time.AfterFunc(time.Second, save.release)
			env.stop()
			env.start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{largeIndex: 1}, func(t *testing.T, env *testEnv) {
				c := env.createFilled("notes", "alpha")
				end(env)
				c.wantFound("alpha", "doc@1")
				if n := env.faults.count("Chunks"); n != 0 {
					t.Errorf("%d reads of rows", n)
				}
			})
		})
	}
}

func TestASnapshotIsCheckpointedDuringIngestionOnlyAfterFiveMinutes_O3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{largeIndex: 2, format: kb.FormatFourth}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		embedding := env.faults.hold("PutVectors", nil)
		defer embedding.release()
		c.mustAdd("doc", page("alpha", 1)+"\n\n"+page("beta", 5))
		<-embedding.entered
		c.wantWord("alpha", "doc@1")
		for want, wait := range []time.Duration{4 * time.Minute, 2 * time.Minute} {
			time.Sleep(wait)
			if n := env.faults.count("SaveIndex"); n != want {
				t.Errorf("%d snapshots, want %d", n, want)
			}
		}
	})
}

func TestNoLaterSnapshotHasWordsOfAnErasedDocument_I3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		for _, word := range []string{"alpha", "beta", "gamma", "delta", "omega"} {
			c.mustAdd(word, page(word, 1))
			c.ready(word)
		}
		env.crash() // so that all are read into one segment
		c.wantWord("omega", "omega@1")
		if err := c.remove("omega"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		env.stop()
		data, err := storagetest.ReadIndex(t.Context(), env.store, identity("notes"))
		if kept, erased := bytes.Contains(
			data,
			[]byte("gamma"),
		), bytes.Contains(
			data,
			[]byte("omega"),
		); !kept ||
			erased {
			t.Errorf("it has the others: %v, the erased one: %v; %v", kept, erased, err)
		}
	})
}

// createEvicted creates two knowledge bases that do not fit together. Only the second has its index.
func (env *testEnv) createEvicted() (cold, hot *client) {
	cold = env.createFilled("cold", "alpha")
	time.Sleep(5 * time.Second)
	hot = env.createFilled("hot", "beta")
	time.Sleep(5 * time.Second)
	return cold, hot
}

func TestALoadWithoutMemoryIsRefusedAndWritesGoOn_B7(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{indexBytes: 100}, func(t *testing.T, env *testEnv) {
		cold, hot := env.createEvicted()
		texts := env.faults.hold("ChunksByRef", nil)
		running := hot.startCall(searchCall("beta paragraph", 0))
		<-texts.entered

		_, err := cold.search("alpha")
		wantUnavailable(t, "a search", err, apierror.ReasonIndexMemoryFull)
		cold.mustAdd("new", page("gamma", 1))
		cold.ready("new")

		texts.release()
		hot.do((<-running).err)
		cold.wantWord("gamma", "new@1")
	})
}

func TestAnIndexThatIsNeverIdleMakesRoom_B7(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{indexBytes: 100}, func(t *testing.T, env *testEnv) {
		cold, hot := env.createEvicted()
		env.faults.on("ChunksByRef", func(_ op, do func() error) error {
			time.Sleep(700 * time.Millisecond)
			return do()
		})

		// The searches overlap, and go on for longer than a load waits.
		var searches sync.WaitGroup
		for i := range 30 {
			searches.Go(func() {
				time.Sleep(time.Duration(i) * 500 * time.Millisecond)
				hot.wantWord("beta", "doc@1")
			})
		}

		time.Sleep(time.Second)
		cold.wantWord("alpha", "doc@1")
		searches.Wait()
	})
}
