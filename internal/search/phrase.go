package search

import (
	"cmp"
	"context"
	"slices"
)

// Texts reads chunks for a search that has phrases, in the order asked, with their
// headings. A chunk that is not there any more has no text. No texts at all: they
// cannot be read now, and phrases are not looked for.
type Texts func(ctx context.Context, chunks []Hit) ([]string, error)

// maxPhraseTexts is how many texts are read for the phrases of a search: those that
// have all the words of one, the best by words first.
const maxPhraseTexts = 2000

// phrase is a part of a query in quotation marks.
type phrase struct {
	text  string // as spelt
	words []wordTerm
}

// phrases narrows the search to the chunks that have most of the query's phrases. If
// none has any, a query that asks for more is answered without them.
func (r *run) phrases(ctx context.Context) error {
	if r.query.Texts == nil {
		return nil
	}
	quoted, rest := cutQuotes(cutText(r.query.Text, MaxQueryBytes))
	var list []phrase
	for _, q := range quoted {
		p := phrase{text: spell(q).text}
		p.words = r.view.lookUp(phraseWords(q, r.view.languagesFor(r.query.Language)))
		list = append(list, p)
	}
	if len(list) == 0 {
		return nil
	}
	if err := r.words.read(ctx, len(r.words.unread)); err != nil {
		return err
	}
	asked := r.having(list)
	texts, err := r.query.Texts(ctx, asked.hits)
	if err != nil || texts == nil && len(asked.hits) > 0 {
		return err
	}
	held := asked.holding(r.view, list, texts)
	if len(held) == 0 {
		r.result.Plan.NoPhrase = true
		if hasWords(rest) {
			return nil
		}
	}
	r.allowOnly(held)
	return nil
}

// phraseWords gives the words of a phrase, each of which a text must have to hold it. A
// compound is one: its parts may stand there as one word.
func phraseWords(quoted string, languages []string) []queryTerm {
	var out []queryTerm
	for _, w := range analyzeAll(quoted, languages) {
		if n := len(out); w.part && n > 0 && out[n-1].whole {
			for _, f := range w.forms {
				out[n-1].forms = addForm(out[n-1].forms, f)
			}
			continue
		}
		out = append(out, w)
	}
	return out
}

// asked is the chunks whose texts are read.
type asked struct {
	chunks []uint32 // of the view
	hits   []Hit
}

// having returns the allowed chunks that have all words of a phrase.
func (r *run) having(list []phrase) asked {
	var found []scored
	for i := range r.view.segs {
		s := &r.view.segs[i]
		any := newBitmap(s.seg.Chunks())
		for _, p := range list {
			for j, w := range s.withAll(i, p.words) {
				any[j] |= w
			}
		}
		for c, ok := any.next(0); ok; c, ok = any.next(c + 1) {
			if r.allowed[i] == nil || r.allowed[i].has(c) {
				found = append(found, scored{chunk: s.base + c, score: r.words.of(s.base + c)})
			}
		}
	}
	if len(found) > maxPhraseTexts {
		slices.SortFunc(found, func(a, b scored) int {
			return cmp.Or(cmp.Compare(b.score, a.score), r.view.order(a.chunk, b.chunk))
		})
		found = found[:maxPhraseTexts]
	}
	var out asked
	for _, f := range found {
		c := candidate{chunk: f.chunk}
		r.locate(&c)
		out.chunks = append(out.chunks, f.chunk)
		out.hits = append(out.hits, Hit{DocumentID: c.doc.id, Version: c.version, Attempt: c.doc.attempt, Ordinal: c.ordinal})
	}
	return out
}

// withAll returns the chunks of segment i that have all the words.
func (s *segView) withAll(i int, words []wordTerm) bitmap {
	var all bitmap
	for _, w := range words {
		with := newBitmap(s.seg.Chunks())
		for _, l := range w.lists {
			if l.seg == i {
				for p := readPostings(l.list); p.next(); {
					with.set(uint32(p.chunk))
				}
			}
		}
		for _, n := range w.named {
			if n.seg == i {
				with.setRange(s.seg.docStart[n.doc], s.seg.docStart[n.doc+1])
			}
		}
		if all == nil {
			all = with
			continue
		}
		for j := range all {
			all[j] &= with[j]
		}
	}
	return all
}

// holding returns the chunks that have the most phrases in their text, or in the name
// or title of their document.
func (a *asked) holding(v *View, list []phrase, texts []string) []uint32 {
	most := 1
	var out []uint32
	for i, chunk := range a.chunks {
		s := v.segmentOf(chunk)
		doc := s.seg.docOf(chunk - s.base)
		places := []spelt{spell(texts[i]), spell(s.seg.docs[doc].title), spell(s.seg.said[doc].Load().name)}
		n := 0
		for _, p := range list {
			if slices.ContainsFunc(places, func(s spelt) bool { return len(s.find(p.text)) > 0 }) {
				n++
			}
		}
		if n > most {
			most, out = n, out[:0]
		}
		if n == most {
			out = append(out, chunk)
		}
	}
	return out
}

// allowOnly takes all other chunks out of the search. What these have in common counts
// as a word would, also where it is made of words that say nothing by themselves.
func (r *run) allowOnly(chunks []uint32) {
	for i := range r.view.segs {
		r.allowed[i] = newBitmap(r.view.segs[i].seg.Chunks())
	}
	weight := idf(len(chunks), r.view.chunks) * (bm25K1 + 1)
	for _, c := range chunks {
		at := r.view.segmentAt(c)
		r.allowed[at].set(c - r.view.segs[at].base)
		r.words.sums.add(c, float32(weight))
	}
	r.bound += weight
	r.result.Plan.Allowed = len(chunks)
}
