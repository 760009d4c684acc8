package gossip

import (
	"bytes"
	"sync/atomic"
	"testing"
	"time"
)

// Keys rotate in three steps on running members: all learn the new key, then all encrypt with it, then all
// drop the old one.
func TestKeysChangeWhileMembersRun_A2_I2(t *testing.T) {
	before, after := bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 16)
	var keys atomic.Pointer[[][]byte]
	set := func(k ...[]byte) { keys.Store(&k) }
	set(before)
	all := startFive(t, func(_ int, c *Config) {
		c.Keys, c.KeysNow, c.Retry = [][]byte{before}, func() [][]byte { return *keys.Load() }, 50*time.Millisecond
	})
	awaitAll(t, all, fiveAlive)
	for _, step := range [][][]byte{{before, after}, {after, before}, {after, after}} {
		set(step...)
		want := step
		if bytes.Equal(step[0], step[1]) { // named twice
			want = step[:1]
		}
		for _, g := range all {
			deadline := time.After(time.Minute)
			for !same(g.cfg.keyring.GetKeys(), want) {
				select {
				case <-deadline:
					t.Fatalf("%s has %d keys, want %d", g.cfg.ID, len(g.cfg.keyring.GetKeys()), len(want))
				case <-time.After(10 * time.Millisecond):
				}
			}
		}
	}
	// All members see each other, and one with only the new key, but none with only the old key.
	all[0].SetMeta(Meta{Zone: "changed"})
	newcomer := start(t, Config{ID: "n6#a", Join: []string{all[0].Addr()}, Keys: [][]byte{after}})
	start(t, Config{ID: "n7#a", Join: []string{all[0].Addr()}, Keys: [][]byte{before}})
	for _, g := range append(all, newcomer) {
		await(t, g, "six members and what the first says", func(m []Member) bool {
			return len(m) == 6 && find(m, "n1#a").Meta.Zone == "changed" && find(m, "n6#a").State == Alive
		})
	}
}

func same(a, b [][]byte) bool { return bytes.Equal(bytes.Join(a, nil), bytes.Join(b, nil)) }
