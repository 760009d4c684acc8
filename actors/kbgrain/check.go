package kbgrain

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	checkTime     = 20 * time.Second // of one call; the next one goes on
	checkMargin   = time.Second      // left to a caller to hear the answer
	missingByName = 20               // documents that an answer names
)

// check compares the store of vectors with the journal: first it lists what is there, and
// then looks at what must be, so that what comes meanwhile is not taken for left over.
func (g *kbGrain) check(c grain.Call, r *granaryv1.CheckKnowledgeBaseRequest) {
	if err := g.kb.Exists(); err != nil {
		g.answer(c, wire.ErrorReply(err))
		return
	}
	out := &granaryv1.CheckKnowledgeBaseResponse{Vectors: cmp.Or(g.kb.Serving().Vectors, embeddedVectors)}
	if !g.kb.Outside() {
		g.answer(c, checkedReply(out))
		return
	}
	end := time.Now().Add(checkTime)
	if at, ok := c.Context().Deadline(); ok && at.Add(-checkMargin).Before(end) {
		end = at.Add(-checkMargin)
	}
	k := &checker{strayHunt: strayHunt{cfg: g.cfg, scope: g.scope(), fence: g.Fence(), models: g.outsideModels()}, out: out, repair: r.GetRepair(), end: end}
	answer := func(err error) {
		if away, ok := errors.AsType[*journal.VectorStoreError](err); ok {
			err = kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "%s", away.Message).After(time.Second)
		} else if err != nil {
			err = grain.ReadError()
		}
		if err != nil {
			c.Reply(nil, err)
			return
		}
		c.Reply(checkedReply(out), nil)
	}
	g.inBackground(k.list, func(err error) {
		if err != nil {
			answer(err)
			return
		}
		k.compare(g)
		g.inBackground(k.settle, answer)
	})
}

func checkedReply(out *granaryv1.CheckKnowledgeBaseResponse) *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Checked{Checked: out}}
}

// checker is one comparison.
type checker struct {
	strayHunt
	out    *granaryv1.CheckKnowledgeBaseResponse
	repair bool
	end    time.Time
	short  []shortLive // what has fewer points than chunks
	over   int64       // points of attempts that nobody needs
}

// shortLive is what a generation shows of a document.
type shortLive struct {
	doc *kb.Document
	*kb.Live
}

// compare runs on the mailbox.
func (k *checker) compare(g *kbGrain) {
	for _, d := range g.wanted() {
		for _, l := range []*kb.Live{d.Live, d.Next, d.Former} {
			if l == nil || !l.Embedded || l.Vectors == "" {
				continue
			}
			k.out.Documents++
			k.out.Chunks += int64(l.Chunks)
			if k.there[l.Model][l.Attempt] != l.Chunks {
				k.short = append(k.short, shortLive{d, l})
			}
		}
	}
	needed := g.neededPoints()
	for _, there := range k.there {
		for attempt, n := range there {
			if !needed[attempt] {
				k.over += int64(n)
			}
		}
	}
	k.attempts = slices.DeleteFunc(k.attempts, func(a string) bool { return needed[a] })
}

// settle looks closer at what seems to be missing, repairs it if that is wanted, and removes
// what is left over. It runs beside the mailbox.
func (k *checker) settle(ctx context.Context) error {
	for _, s := range k.short {
		if err := k.look(ctx, s); err != nil {
			return err
		}
	}
	if !k.repair || k.over == 0 {
		k.out.LeftOverChunks = k.over
		return nil
	}
	k.out.RemovedChunks = k.over
	return k.remove(ctx)
}

func (k *checker) look(ctx context.Context, s shortLive) error {
	if !time.Now().Before(k.end) { // the next call looks closer
		k.lacks(s, max(0, s.Chunks-k.there[s.Model][s.Attempt]))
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
	case err != nil || n == len(points) || len(embeddings) != s.Chunks: // refused chunks have none; rows that are gone are of a former version
		return err
	case !k.repair:
		k.lacks(s, max(1, len(points)-n))
		return nil
	}
	w := ingest.PointWriter{Verify: k.cfg.VerifyFence, Store: k.cfg.Vectors, Fence: k.fence, Attempt: a, Model: s.Model}
	if err := w.Write(ctx, points); err != nil {
		return err
	}
	k.out.WrittenChunks += int64(max(1, len(points)-n))
	return nil
}

func (k *checker) lacks(s shortLive, chunks int) {
	k.out.MissingChunks += int64(chunks)
	k.out.MissingDocuments++
	if len(k.out.GetMissing()) < missingByName {
		k.out.Missing = append(k.out.Missing, s.doc.ID)
	}
}
