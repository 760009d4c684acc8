package sched

import (
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// Requester is who asks for places: a knowledge base for its documents, or a run that crashed
// and is to go on.
type Requester struct {
	KB  string
	run *Permit // nil: the knowledge base
}

// permitWaiter is an asker that could use places.
type permitWaiter struct {
	Requester
	most  int // places its knowledge base may have
	wants Demand
	wake  func()

	offered kb.Need   // a place is kept for a document that lacks this,
	until   time.Time // as long as that
}

// Demand are how many documents wait for a place, by what they lack.
type Demand [kb.NeedOther + 1]int

func (w Demand) Sum() (n int) {
	for _, more := range w {
		n += more
	}
	return n
}

// load is what a tenant has at work on this node, or one of its knowledge bases: runs, by
// whether their documents lack words or only vectors.
type load struct{ words, vectors int }

func (l load) sum() int { return l.words + l.vectors }

func (l load) with(n kb.Need) load {
	if n == kb.NeedWords {
		l.words++
	} else {
		l.vectors++
	}
	return l
}

// loads are those of the tenant and of its knowledge bases. A place that is offered counts
// as taken.
type loads struct {
	all    load
	most   int // runs the tenant may have here
	of     map[string]load
	embeds bool // a document waits for its vectors
}

func (t *tenantPermits) loads() loads {
	l := loads{most: t.most(), of: make(map[string]load)}
	add := func(id string, n kb.Need) { l.of[id], l.all = l.of[id].with(n), l.all.with(n) }
	for pl := range t.running {
		add(pl.kb, pl.need)
	}
	for _, w := range t.waiting {
		if w.offered != kb.NeedNothing {
			add(w.KB, w.offered)
		}
		l.embeds = l.embeds || w.wants[kb.NeedWhole]+w.wants[kb.NeedVectors] > 0
	}
	return l
}

// admits reports whether one more run may begin in a knowledge base that may have so many.
func (l loads) admits(id string, most int, n kb.Need) bool {
	return l.leaves(l.all, l.most, n) && l.leaves(l.of[id], most, n)
}

// leaves reports whether there is room for one more run, and the last of several places is
// left to the others: to the words of the next document to come, which find it at once, and
// to vectors that wait, or a stream of documents that are slow to fetch would keep them out.
func (l loads) leaves(at load, most int, n kb.Need) bool {
	switch {
	case at.sum() >= most:
		return false
	case n == kb.NeedWords:
		return !l.embeds || at.words < max(1, most-1)
	}
	return at.vectors < max(1, most-1)
}

// most is how many runs the tenant may have here: while it has more to give, all it has.
func (t *tenantPermits) most() int {
	if t.full {
		return int(min(t.granted, t.share))
	}
	return int(t.limit)
}

// next is whose turn it is, and for what: the document that lacks most goes first, then
// the knowledge base with the fewest runs, then who has waited longest.
func (t *tenantPermits) next() (first *permitWaiter, need kb.Need) {
	l := t.loads()
	for _, w := range t.waiting {
		if w.offered != kb.NeedNothing {
			continue
		}
		for n := kb.NeedWords; n <= kb.NeedOther && (first == nil || n <= need); n++ {
			if w.wants[n] == 0 || !l.admits(w.KB, w.most, n) {
				continue
			}
			if first == nil || n < need || l.of[w.KB].sum() < l.of[first.KB].sum() {
				first, need = w, n
			}
			break
		}
	}
	return first, need
}

// find is where an asker waits, -1 when it does not.
func (t *tenantPermits) find(a Requester) int {
	return slices.IndexFunc(t.waiting, func(w *permitWaiter) bool { return w.Requester == a })
}

// offers are the places that are kept for those who wait.
func (t *tenantPermits) offers() (n int64) {
	for _, w := range t.waiting {
		if w.offered != kb.NeedNothing {
			n++
		}
	}
	return n
}

// accept takes up an offer for a document that lacks this, and has its asker wait behind
// the others from then on; false when there is none.
func (t *tenantPermits) accept(a Requester, n kb.Need) bool {
	at := t.find(a)
	if at < 0 || t.waiting[at].offered != n {
		return false
	}
	w := t.waiting[at]
	t.waiting = slices.Delete(t.waiting, at, at+1)
	w.offered = kb.NeedNothing
	if w.wants[n]--; w.wants.Sum() > 0 {
		t.waiting = append(t.waiting, w)
	}
	return true
}

// turn reports whether a place is an asker's, beside those who wait.
func (t *tenantPermits) turn(a Requester, n kb.Need, most int) bool {
	defer t.join(a, n, most)()
	first, _ := t.next()
	return first != nil && first.Requester == a
}

// join has one more document of an asker wait, until leave is called.
func (t *tenantPermits) join(a Requester, n kb.Need, most int) (leave func()) {
	w := &permitWaiter{Requester: a, most: most}
	w.wants[n] = 1
	t.waiting = append(t.waiting, w)
	return func() { t.waiting = t.waiting[:len(t.waiting)-1] }
}

// Retain reports whether a run goes on, whose document lacks this by now. Else it makes way
// for one that lacks more. Of those that embed one at a time does, or all would for the
// same document.
func (pl *Permit) Retain(n kb.Need) bool {
	p := pl.of
	p.mu.Lock()
	defer p.mu.Unlock()
	t, now := p.tenants[pl.key], time.Now()
	if t == nil || !pl.held || pl.need == n && t.leaving != nil {
		return true
	}
	pl.need = n
	if !t.fits(pl, now) {
		t.leaving = pl
		return false
	}
	t.offer(now) // its document lacks less than before
	return true
}

// fits reports whether a run would get a place if it came now, and one who lacks more went
// first.
func (t *tenantPermits) fits(pl *Permit, now time.Time) bool {
	delete(t.running, pl)
	defer func() { t.running[pl] = struct{}{} }()
	defer t.join(Requester{pl.kb, pl}, pl.need, pl.most)()
	if w, need := t.next(); w != nil && need < pl.need {
		w.offered, w.until = need, now.Add(permitOffer)
		defer func() { w.offered = kb.NeedNothing }()
		if t.free(now) <= 0 {
			return false
		}
	}
	return t.loads().admits(pl.kb, pl.most, pl.need)
}
