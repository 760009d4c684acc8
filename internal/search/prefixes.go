package search

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
	"math/bits"
	"path"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/suggest"
)

// Nothing is stored for prefixes. The words that start alike are adjacent in a dictionary, and their postings are
// merged when somebody types their beginning.

// typingIndex holds what a segment derives from its documents for queries that are being typed.
type typingIndex struct {
	titles derived[[]sortedTitle]
	names  derived[*suggest.Dictionary]
}

// Each cache of prefixes may take this fraction of the segment's postings.
const prefixListsShare = 2

func (t *typingIndex) bytes() int64 { return t.titles.bytes.Load() + t.names.bytes.Load() }

// prefixPostings returns the chunks that have a word which starts with prefix, and none of some forms. key
// identifies both.
func (s *Segment) prefixPostings(prefix string, except forms, key string) wordList {
	cache := &s.terms.cache.prefixes
	if utf8.RuneCountInString(prefix) == 1 {
		cache = &s.terms.cache.initials
	}
	if l, ok := cache.get(key); ok {
		return l
	}

	u := prefixUnion{seg: s}
	u.addWords(prefix)
	if u.members == nil {
		return wordList{}
	}
	isExpensive := u.members.count() >= minCachedPostings

	for _, f := range except {
		p := readPostings(s.postingsOfForm(f).list)
		for p.next() {
			clearChunks(u.members, uint32(p.chunk), uint32(p.chunk)+1)
		}
	}

	l := u.encode()
	if isExpensive {
		cache.put(key, l, len(key)+l.bytes(), s.terms.postingBytes()/prefixListsShare)
	}
	return l
}

// listsOfPrefixes returns a list for each prefix that starts a word.
func (s *Segment) listsOfPrefixes(prefixes []string) (lists []wordList) {
	for _, prefix := range prefixes {
		if l := s.prefixPostings(prefix, nil, prefix); l.list != nil {
			lists = append(lists, l)
		}
	}
	return lists
}

// matchPrefixes returns the chunks with a word that starts with any of some prefixes, except those of a set.
func (s *Segment) matchPrefixes(prefixes []string, except bitmap) (found []occurrence) {
	lists := s.listsOfPrefixes(prefixes)
	for _, l := range lists {
		p := readPostings(l.list)
		for p.next() {
			if !except.has(uint32(p.chunk)) {
				found = append(found, occurrence{chunk: uint32(p.chunk), freq: p.freq})
			}
		}
	}

	if len(lists) < 2 || len(found) < 2 {
		return found
	}
	return sumByChunk(found, s.Chunks())
}

// prefixUnion merges the postings of many words. A chunk gets the frequency of its most frequent one.
type prefixUnion struct {
	seg      *Segment
	stemmers stemmerCache

	members     bitmap  // nil while it is empty
	frequencies []uint8 // by chunk
}

func (u *prefixUnion) add(chunk, frequency uint32) {
	if u.members == nil {
		u.members, u.frequencies = newBitmap(u.seg.Chunks()), make([]uint8, u.seg.Chunks())
	}
	u.members.set(chunk)
	u.frequencies[chunk] = max(u.frequencies[chunk], uint8(min(frequency, math.MaxUint8)))
}

// addWords adds the words that start with a prefix.
func (u *prefixUnion) addWords(prefix string) {
	d := &u.seg.terms
	for at := range d.spellingsWithPrefix(prefix) {
		u.addSpelling(string(d.term(at)[1:]), d.list(at))
	}

	for at := range d.termsWithPrefix(prefix) {
		p := readPostings(d.list(at))
		for p.next() {
			u.add(uint32(p.chunk), p.freq)
		}
	}
}

// addSpelling adds a word, given the documents that spell it so. The postings of its stem have the chunks and the
// frequencies, but also the documents with other words of that stem: "run" does not start with "runn".
func (u *prefixUnion) addSpelling(word string, documents []byte) {
	s, languages := u.seg, u.seg.chunkLanguages()

	var stems [32]*postingReader // by the position of a language in a set
	p := readPostings(documents)
	for p.next() {
		first := uint32(p.chunk)
		doc, bit := s.docOf(first), bits.TrailingZeros32(uint32(languages.of(first)))
		if stems[bit] == nil {
			form := u.stemmers.of(s.docs[doc].language).FormOf(word, true)
			stems[bit] = new(readPostings(s.postingsOfForm(form).list))
		}

		u.add(first, 1)
		for stem := stems[bit]; stem.chunk < int64(s.docStart[doc+1]); {
			if stem.chunk >= p.chunk {
				u.add(uint32(stem.chunk), stem.freq)
			}
			if !stem.next() {
				break
			}
		}
	}
}

func (u *prefixUnion) encode() wordList {
	count := u.members.count()
	w := beginPostings(make([]byte, 0, 2*count+binary.MaxVarintLen32), count)
	for c, ok := u.members.next(0); ok; c, ok = u.members.next(c + 1) {
		w.add(c, uint32(u.frequencies[c]))
	}

	l := wordList{list: shrinkToFit(w.out), skips: buildSkips(w.out)}
	if count*denseShare >= u.seg.Chunks() {
		l.members = u.members
	}
	return l
}

// spellingsWithPrefix yields the indexes of the spellings that start with a prefix, whatever the accents of either.
// It treats the sorted terms as a trie.
func (d *termDict) spellingsWithPrefix(prefix string) iter.Seq[int] {
	return func(yield func(int) bool) {
		d.walkFolded(string(analysis.MarkSpelling), analysis.FoldPrefix(prefix), yield)
	}
}

// No letter of the scripts between these two characters folds to a Latin one.
const otherScripts, latinAdditions = '\u0370', '\u1E00'

// walkFolded yields the terms that start with head, and go on with letters that fold to rest.
func (d *termDict) walkFolded(head, rest string, yield func(int) bool) bool {
	if rest == "" {
		d.expectPrefix(head)
	}

	from, end := d.search(head), d.search(head+"\xff")
	if rest == "" || from == end {
		for ; from < end; from++ {
			if !yield(from) {
				return false
			}
		}
		return true
	}

	if rest[0] < utf8.RuneSelf && !d.walkFolded(head+rest[:1], rest[1:], yield) {
		return false
	}

	// Any other letter may fold to the wanted ones: é to e, ß to ss.
	for at := d.search(head + "\x80"); at < end; {
		letter, size := utf8.DecodeRune(d.term(at)[len(head):])
		if rest[0] < utf8.RuneSelf && otherScripts <= letter && letter < latinAdditions {
			at = d.search(head + string(latinAdditions))
			continue
		}

		next := string(d.term(at)[:len(head)+size])
		folded := analysis.FoldPrefix(next[len(head):])

		n := min(len(folded), len(rest))
		if folded[:n] == rest[:n] && !d.walkFolded(next, rest[n:], yield) {
			return false
		}
		at = d.seek(at, []byte(next+"\xff"))
	}
	return true
}

// termsWithPrefix yields the indexes of the terms that start with a prefix and may have no spelling: numbers,
// codes, very short words, and the stems of joined words such as tshirt for T-shirt.
func (d *termDict) termsWithPrefix(prefix string) iter.Seq[int] {
	withStems := analysis.StartsJoinedWords(prefix)

	return func(yield func(int) bool) {
		for at := range d.withPrefix(prefix) {
			term := d.term(at)
			matches := withStems || len(term) < analysis.MinSpellingBytes || bytes.ContainsFunc(term, unicode.IsNumber)
			if matches && !yield(at) {
				return
			}
		}
	}
}

// spellingsOneLonger yields the indexes of the spellings that consist of a prefix and one more letter.
func (d *termDict) spellingsOneLonger(prefix string) iter.Seq[int] {
	head := string(analysis.MarkSpelling) + prefix

	return func(yield func(int) bool) {
		var bound []byte
		d.expectPrefix(head)
		for at, end := d.search(head+"\x00"), d.search(head+"\xff"); at < end; at = d.seek(at, bound) {
			term := d.term(at)
			_, size := utf8.DecodeRune(term[len(head):])
			if len(term) == len(head)+size && !yield(at) {
				return
			}
			bound = append(append(bound[:0], term[:len(head)+size]...), 0xff)
		}
	}
}

// nameWords returns the names of the segment's files, without their extensions. The name of a record is its id,
// or is in its text.
func (s *Segment) nameWords() *suggest.Dictionary {
	return s.browse.typing.names.get(func() (*suggest.Dictionary, int64) {
		var entries []suggest.Entry
		for doc := range s.docs {
			if s.docs[doc].mediaType == kb.RecordType {
				continue
			}
			name := s.descs[doc].Load().name
			if key := suggestionKey(strings.TrimSuffix(name, path.Ext(name))); key != "" {
				entries = append(entries, suggest.Entry{Key: key, Doc: uint32(doc)})
			}
		}

		d := suggest.Build(entries)
		return d, d.Bytes()
	})
}
