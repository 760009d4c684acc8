package kb_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"granary.dev/granary/internal/domain/kb"
)

// revisionLog notes what searches saw at each revision, and what became garbage.
type revisionLog struct {
	*machine
	saw       map[int64][]*kb.Document
	collected map[string]bool
}

func bulkOf(g kb.Garbage) []string { return slices.Concat(g.Attempts, g.Blobs) }

func (c *revisionLog) note(e kb.Event, _ string, _ *kb.Document) {
	for _, before := range c.saw[c.k.Revision()-1] {
		for _, id := range bulkOf(kb.GarbageBetween(before, c.k.Document(before.ID))) {
			c.collected[id] = true
		}
	}
	c.saw[c.k.Revision()] = slices.Collect(c.k.Documents.All)
	if c.k.StoredBytes() > few.StorageBytes {
		c.Fatalf("%d bytes after %s", c.k.StoredBytes(), e.Type())
	}
}

func (c *revisionLog) check(*rapid.T) {
	shown := func(d *kb.Document) string { return fmt.Sprint(d.Name, d.Metadata, d.Live.Blob) }
	for revision := c.k.Versions.OldestRevision(); revision <= c.k.Revision(); revision++ {
		for _, then := range c.saw[revision] {
			now := c.k.Document(then.ID)
			switch was := now.AsOf(revision); {
			case then.Live == nil || now == nil || now.State == kb.StateDeleting || now.CreatedSeq != then.CreatedSeq:
				if was != nil {
					c.Fatalf("%q is found as of %d", then.ID, revision)
				}
			case was == nil && !then.Live.Embedded: // it never got whole
			case was == nil || shown(was) != shown(then) || c.collected[was.Live.Attempt]:
				c.Fatalf("as of %d: %s, was %s", revision, image(c, was), image(c, then))
			}
		}
	}
	for d := range c.k.Documents.All {
		if slices.ContainsFunc(bulkOf(kb.GarbageBetween(d, nil)), func(id string) bool { return c.collected[id] }) {
			c.Fatalf("refers to garbage: %s", image(c, d))
		}
	}
}

func TestThePastStaysTrueAndWithinTheLimitUnderRandomCommands_N3_INV12(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &machine{
			testEnv:  active(t).keepVersions(),
			deleted:  map[string]bool{},
			crashes:  map[string]int{},
			observed: map[string]int{},
		}
		c := &revisionLog{m, map[int64][]*kb.Document{}, map[string]bool{}}
		m.seen = c.note
		finish := func(t *rapid.T) { m.finish(m.pick(t).ID) }
		t.Repeat(map[string]func(*rapid.T){
			"":           c.check,
			"Add":        m.add,
			"AddMore":    m.add,
			"Again":      m.addAgain,
			"Finish":     finish,
			"FinishMore": finish,
			"Start":      m.start,
			"Chunks":     m.chunksWritten,
			"Fail":       m.runFailed,
			"Reprocess":  m.reprocess,
			"Describe":   m.describe,
			"DocDeleted": m.documentDeleted,
			"Generation": m.generation,
			"Build":      m.build,
			"Expire":     func(*rapid.T) { m.apply(m.k.Versions.Expire(m.now)...) },
			"Keep": func(t *rapid.T) {
				keep := rapid.SampledFrom([]time.Duration{time.Hour, 5 * time.Second, 0}).Draw(t, "keep")
				m.do(m.k.Update("", kb.Patch{KeepVersions: keep}, []string{"keep_versions"}))
			},
			"Restore": func(t *rapid.T) {
				events, _, err := m.k.RestoreTo(
					rapid.Int64Range(m.k.Versions.OldestRevision(), m.k.Revision()).Draw(t, "to"),
					nil,
					rapid.Bool().Draw(t, "delete"),
				)
				m.do(events, err)
			},
		})
		state := func(k *kb.KB) string {
			return image(
				m,
				[]any{
					slices.Collect(k.Documents.All),
					k.Versions.OldestRevision(),
					k.Versions.ExpiryDue(),
					k.Versions.Count(),
					k.StoredBytes(),
				},
			)
		}
		if want := state(m.k); state(m.fold()) != want || state(m.restored()) != want {
			t.Fatalf("the journal or the snapshot gives another state than %s", want)
		}
	})
}
