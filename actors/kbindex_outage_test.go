package actors_test

import (
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// failIndexReads makes the snapshots or the shards unavailable for a while.
func (env *testEnv) failIndexReads(ofShards bool, outage time.Duration) {
	end := time.Now().Add(outage)
	env.faults.on("LoadIndex", func(o op, do func() error) error {
		isShard := o.grain.ID != "notes"
		if isShard == ofShards && time.Now().Before(end) {
			return storeapi.ErrUnavailable
		}
		return do()
	})
}

func TestALoadWaitsForTheStoredIndexButNotForever_P5(t *testing.T) {
	t.Parallel()
	for name, options := range map[string]envOptions{
		"snapshot": {children: 4, slots: 8, idleTimeout: time.Minute},
		"shards":   preloadOptions,
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, options, func(t *testing.T, env *testEnv) {
				c := env.createNotes(10, 42)
				rowReadsDuring := func(outage time.Duration) int {
					time.Sleep(5 * time.Minute) // the index is unloaded
					env.failIndexReads(name == "shards", outage)

					before := env.faults.count("VectorsByHash")
					c.wantWord("day11x", "note11@1")
					return env.faults.count("VectorsByHash") - before
				}

				usual := rowReadsDuring(0)
				if got := rowReadsDuring(4 * time.Second); got > usual {
					t.Errorf("a short outage caused %d reads of rows instead of %d", got, usual)
				}
				if got := rowReadsDuring(time.Hour); got <= usual {
					t.Errorf("an unreadable index was not rebuilt: %d reads of rows", got)
				}
			})
		})
	}
}
