package kbgrain

import (
	"iter"
	"math"

	"granary.dev/granary/internal/domain/kb"
)

// buildKind is why a document needs a build. The most urgent comes first.
type buildKind int

const (
	buildKeywordOnly buildKind = iota // its vectors are from neither the serving nor the interim model
	buildInterim                      // it has vectors of the interim model
	buildNext                         // the next generation lacks it
	buildKinds
)

// unbuiltCounts counts the documents of each buildKind, including those that are being built.
type unbuiltCounts struct {
	keywordOnly, interim, next int
	interimChunks              int64
}

// stale counts the documents that lack vectors of the serving model.
func (c unbuiltCounts) stale() int { return c.keywordOnly + c.interim }

// needsBuild reports whether documents with some vectors need a build of one kind.
func (b *base) needsBuild(v kb.VectorKind, kind buildKind) bool {
	if kind == buildNext {
		return !v.Built && b.kb.Generations.Building() != nil
	}
	model := b.cfg.Models.Of(b.kb)
	if model.IsInterimKind(v) {
		return kind == buildInterim
	}
	return kind == buildKeywordOnly && v.IsStale(model.Name(), b.kb.Generations.Serving().Vectors)
}

func (b *base) countUnbuilt() (c unbuiltCounts) {
	for _, t := range b.kb.Documents.Vectors() {
		if b.needsBuild(t.VectorKind, buildInterim) {
			c.interim, c.interimChunks = c.interim+t.Documents, c.interimChunks+t.Chunks
		} else if b.needsBuild(t.VectorKind, buildKeywordOnly) {
			c.keywordOnly += t.Documents
		}
		if b.needsBuild(t.VectorKind, buildNext) {
			c.next += t.Documents
		}
	}
	return c
}

// matcher selects the documents that need a build of one kind. It also accepts nil and a [kb.Group.Sample].
func (r *rebuilder) matcher(kind buildKind) func(*kb.Document) bool {
	return func(d *kb.Document) bool {
		v, ok := d.VectorKind()
		return ok && r.needsBuild(v, kind)
	}
}

// countWaiting subtracts from all documents of a kind those that are being built. A large result may be too low, which
// spares each commit a lookup of every document in the running batches.
func (r *rebuilder) countWaiting(kind buildKind, all int) int {
	if atLeast := all - len(r.plan.runs); atLeast >= longQueue {
		return atLeast
	}

	for id := range r.plan.runs {
		if all > 0 && r.matcher(kind)(r.kb.Document(id)) {
			all--
		}
	}
	return all
}

// waiting yields the documents that wait for a build. They take turns, so one that fails blocks no other.
func (r *rebuilder) waiting(kind buildKind) iter.Seq[*kb.Document] {
	docs, last := r.kb.Documents.View(), r.plan.lastStarted[kind]
	return func(yield func(*kb.Document) bool) {
		for _, part := range [...]kb.View{docs.Between(last+1, math.MaxInt64), docs.Between(0, last)} {
			for d := range part.Where(r.matcher(kind)) {
				if r.plan.runs[d.ID] == nil && !yield(d) {
					return
				}
			}
		}
	}
}
