package kbgrain

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A generation may keep its vectors in an external vector store. Its index then serves keyword search only. The
// chunk store has all vectors too, so whatever the external store loses can be restored without embedding again.

// embeddedVectors is the API's name for vectors that are stored with their chunks.
const embeddedVectors = "embedded"

// externalModels returns the models whose vectors some generation keeps in the external store.
func (b *base) externalModels() []string {
	var names []string
	serving := b.kb.Serving()
	for _, gen := range []*kb.Generation{&serving, b.kb.Building(), b.kb.FormerGeneration()} {
		if gen != nil && gen.Vectors != "" {
			names = append(names, gen.Model)
			// A node that lacks the model uses its default instead.
			if m := b.cfg.Models.Named(gen.Model).Name(); m != gen.Model {
				names = append(names, m)
			}
		}
	}
	return names
}

// referencedPoints returns the attempts whose vectors the external store must keep. Previous versions are not among them.
func (c *collector) referencedPoints() map[string]bool {
	needed, _ := c.referencedAttempts()
	for d := range c.kb.All {
		for _, previous := range kb.GarbageBetween(d, d.WithoutHistory()).Attempts {
			delete(needed, previous)
		}
	}
	return needed
}

// sweepOrphans removes orphans from the external store: vectors of previous versions, of failed runs, and late
// writes of an earlier owner. If it fails, the wake-up row stays due and triggers another attempt.
func (c *collector) sweepOrphans() {
	if c.sweepingOrphans {
		return
	}
	c.sweepingOrphans = true
	scan, until := c.newOrphanScan(), c.cfg.Now().Add(-kb.OrphanGracePeriod)
	finish := func(err error) {
		c.sweepingOrphans = false
		if err != nil {
			c.Log().Info("failed to remove orphaned vectors; will retry", "error", err)
			return
		}
		c.host.record([]kb.Event{&kb.StraysCollected{Until: until}}, nil)
	}
	c.tasks.run(scan.list, func(err error) {
		if err != nil {
			finish(err)
			return
		}
		// Every listed vector was written by a run that had started by then, so the state knows it now.
		scan.exclude(c.referencedPoints())
		scan.models = c.externalModels()
		c.tasks.run(scan.remove, finish)
	})
}

// orphanScan is one scan of the external vector store. Its methods list and remove run off the mailbox.
type orphanScan struct {
	cfg      *Config
	scope    journal.Scope
	fence    journal.Fence
	models   []string
	points   map[string]map[string]int // count by model and attempt
	attempts []string                  // candidates for removal
}

func (b *base) newOrphanScan() *orphanScan {
	return &orphanScan{cfg: b.cfg, scope: b.scope(), fence: b.Fence(), models: b.externalModels()}
}

func (s *orphanScan) list(ctx context.Context) error {
	store, err := storeio.RequireVectorStore(s.cfg.Vectors)
	if err != nil {
		return err
	}
	s.points = make(map[string]map[string]int, len(s.models))
	for _, model := range s.models {
		if s.points[model], err = store.AttemptPoints(ctx, s.scope, model); err != nil {
			return err
		}
		s.attempts = slices.AppendSeq(s.attempts, maps.Keys(s.points[model]))
	}
	if s.cfg.SingleNode {
		return nil
	}
	return s.cfg.Store.Verify(ctx, s.fence) // otherwise the list may include the next owner's vectors
}

// exclude protects the given attempts from removal.
func (s *orphanScan) exclude(keep map[string]bool) {
	s.attempts = slices.DeleteFunc(s.attempts, func(a string) bool { return keep[a] })
}

func (s *orphanScan) remove(ctx context.Context) error {
	if err := s.cfg.Vectors.DeletePoints(ctx, s.scope, s.attempts); err != nil {
		return err
	}
	return s.cfg.Vectors.DeleteScopePoints(ctx, s.scope, s.models...)
}

const (
	checkTime       = 20 * time.Second // limit for one call; the next call continues
	checkMargin     = time.Second      // left before the caller's deadline to deliver the reply
	maxMissingNames = 20               // documents that a reply lists by name
)

// check compares the external vector store with the journal. It lists the store first and reads the state
// afterwards, so that vectors written meanwhile are not mistaken for orphans.
func (g *kbGrain) check(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r := m.GetCheck()
	out := &granaryv1.CheckKnowledgeBaseResponse{Vectors: cmp.Or(g.kb.Serving().Vectors, embeddedVectors)}
	if !g.kb.UsesVectorStore() {
		g.reply(c, checkedReply(out))
		return
	}
	end := time.Now().Add(checkTime)
	if at, ok := c.Context().Deadline(); ok && at.Add(-checkMargin).Before(end) {
		end = at.Add(-checkMargin)
	}
	k := &checker{orphanScan: g.newOrphanScan(), out: out, repair: r.GetRepair(), end: end}
	finish := func(err error) {
		if outage, ok := errors.AsType[*journal.VectorStoreError](err); ok {
			err = kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "%s", outage.Message).After(time.Second)
		} else if err != nil {
			err = grain.ReadError()
		}
		if err != nil {
			c.Reply(nil, err)
			return
		}
		c.Reply(checkedReply(out), nil)
	}
	g.ensureWork().tasks.run(k.list, func(err error) {
		if err != nil {
			finish(err)
			return
		}
		k.compare(g.work.index.Documents(), g.work.collector.referencedPoints())
		g.ensureWork().tasks.run(k.reconcile, finish)
	})
}

func checkedReply(out *granaryv1.CheckKnowledgeBaseResponse) *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Checked{Checked: out}}
}

// checker is one run of check.
type checker struct {
	*orphanScan
	out        *granaryv1.CheckKnowledgeBaseResponse
	repair     bool
	end        time.Time
	incomplete []incompleteVersion
	orphans    int64 // points of unreferenced attempts
}

// incompleteVersion is a document's content in one generation whose point count differs from its chunk count.
type incompleteVersion struct {
	doc *kb.Document
	*kb.Live
}

// compare finds the incomplete versions and the orphans. It runs on the mailbox.
func (k *checker) compare(docs []*kb.Document, needed map[string]bool) {
	for _, d := range docs {
		for _, l := range []*kb.Live{d.Live, d.Next, d.Former} {
			if l == nil || !l.Embedded || l.Vectors == "" {
				continue
			}
			k.out.Documents++
			k.out.Chunks += int64(l.Chunks)
			if k.points[l.Model][l.Attempt] != l.Chunks {
				k.incomplete = append(k.incomplete, incompleteVersion{d, l})
			}
		}
	}
	for _, byAttempt := range k.points {
		for attempt, n := range byAttempt {
			if !needed[attempt] {
				k.orphans += int64(n)
			}
		}
	}
	k.exclude(needed)
}

// reconcile verifies the incomplete versions. In a repair it also rewrites them and removes the orphans. It runs
// off the mailbox.
func (k *checker) reconcile(ctx context.Context) error {
	for _, s := range k.incomplete {
		if err := k.verify(ctx, s); err != nil {
			return err
		}
	}
	if !k.repair || k.orphans == 0 {
		k.out.LeftOverChunks = k.orphans
		return nil
	}
	k.out.RemovedChunks = k.orphans
	return k.remove(ctx)
}

func (k *checker) verify(ctx context.Context, s incompleteVersion) error {
	if !time.Now().Before(k.end) { // out of time: report it unverified
		k.reportMissing(s, max(0, s.Chunks-k.points[s.Model][s.Attempt]))
		return nil
	}
	a := journal.Attempt{Scope: k.scope, Document: s.doc.ID, Version: s.Version, ID: s.Attempt}
	embeddings, err := storeio.ReadAttemptEmbeddings(ctx, k.cfg.Chunks, k.scope, s.Attempt, s.Model)
	if err != nil {
		return err
	}
	points := ingest.PointsOf(embeddings)
	n, err := k.cfg.Vectors.CountPoints(ctx, a, s.Model)
	switch {
	case err != nil || n == len(points) || len(embeddings) != s.Chunks: // rejected chunks have no point; missing rows mean the version was replaced
		return err
	case !k.repair:
		k.reportMissing(s, max(1, len(points)-n))
		return nil
	}
	w := ingest.PointWriter{Verify: k.cfg.VerifyFence, Store: k.cfg.Vectors, Fence: k.fence, Attempt: a, Model: s.Model}
	if err := w.Write(ctx, points); err != nil {
		return err
	}
	k.out.WrittenChunks += int64(max(1, len(points)-n))
	return nil
}

func (k *checker) reportMissing(s incompleteVersion, chunks int) {
	k.out.MissingChunks += int64(chunks)
	k.out.MissingDocuments++
	if len(k.out.GetMissing()) < maxMissingNames {
		k.out.Missing = append(k.out.Missing, s.doc.ID)
	}
}
