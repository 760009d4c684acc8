package tokenizer

import (
	"container/heap"
	"slices"
	"unicode/utf8"
)

// wordPiece splits a word into the longest pieces, from its beginning.
type wordPiece struct {
	*vocabulary
	unknown int32
	prefix  string // of pieces that continue a word
	maxWord int    // characters; longer words are unknown
}

func (m *wordPiece) appendTokens(tokens []int32, word string) []int32 {
	if utf8.RuneCountInString(word) > m.maxWord {
		return append(tokens, m.unknown)
	}
	before := len(tokens)
	for prefix := ""; word != ""; prefix = m.prefix {
		key := prefix + word[:min(len(word), m.longest)]
		id, ok := m.find(key)
		for !ok && len(key) > len(prefix)+1 {
			key = key[:len(key)-1]
			id, ok = m.find(key)
		}
		if !ok || len(key) == len(prefix) {
			return append(tokens[:before], m.unknown)
		}
		tokens, word = append(tokens, id), word[len(key)-len(prefix):]
	}
	return tokens
}

// unigram splits a word into the pieces with the highest total score (Viterbi algorithm).
type unigram struct {
	*vocabulary
	scores       []float64
	unknown      int32
	unknownScore float64
}

func (m *unigram) appendTokens(tokens []int32, word string) []int32 {
	type step struct { // the last piece of the best split that ends at an offset
		total  float64
		id     int32
		length int32 // 0 if there is none yet
	}
	best := make([]step, len(word)+1)
	offer := func(start, end int, id int32, score float64) {
		if total := best[start].total + score; best[end].length == 0 || total > best[end].total {
			best[end] = step{total, id, int32(end - start)}
		}
	}
	for start, r := range word {
		next := start + utf8.RuneLen(r)
		for end := next; end <= min(len(word), max(next, start+m.longest)); end++ {
			if end < len(word) && !utf8.RuneStart(word[end]) {
				continue
			}
			if id, ok := m.find(word[start:end]); ok {
				offer(start, end, id, m.scores[id])
			} else if end == next {
				offer(start, end, m.unknown, m.unknownScore)
			}
		}
	}
	before := len(tokens)
	for end := len(word); end > 0; end -= int(best[end].length) {
		// Adjacent unknown characters are one token.
		if id := best[end].id; id != m.unknown || len(tokens) == before || tokens[len(tokens)-1] != id {
			tokens = append(tokens, id)
		}
	}
	slices.Reverse(tokens[before:])
	return tokens
}

// bpe starts with a word's characters, and merges adjacent tokens in the order of its rules.
type bpe struct {
	*vocabulary
	pairs        []uint64 // sorted; see pairKey
	results      []uint64 // for each pair, pairKey(rank, merged token)
	unknown      int32    // negative to drop unknown characters
	ignoreMerges bool     // a word in the vocabulary is one token
}

func pairKey(high, low int32) uint64 { return uint64(uint32(high))<<32 | uint64(uint32(low)) }

// symbol is a token in a linked list. A symbol that was merged into its predecessor has id -1.
type symbol struct{ id, previous, next int32 }

func (m *bpe) appendTokens(tokens []int32, word string) []int32 {
	if id, ok := m.find(word); ok && m.ignoreMerges {
		return append(tokens, id)
	}
	var symbols []symbol
	for at, r := range word {
		id, ok := m.find(word[at : at+utf8.RuneLen(r)])
		if !ok {
			id = m.unknown
		}
		if n := int32(len(symbols)); id >= 0 {
			symbols = append(symbols, symbol{id, n - 1, n + 1})
		}
	}
	m.merge(symbols)
	for _, s := range symbols {
		if s.id >= 0 {
			tokens = append(tokens, s.id)
		}
	}
	return tokens
}

func (m *bpe) merge(symbols []symbol) {
	rule := func(at int32) (rank, merged int32, ok bool) {
		if at < 0 || symbols[at].id < 0 || int(symbols[at].next) == len(symbols) {
			return 0, 0, false
		}
		i, ok := slices.BinarySearch(m.pairs, pairKey(symbols[at].id, symbols[symbols[at].next].id))
		if !ok {
			return 0, 0, false
		}
		return int32(m.results[i] >> 32), int32(m.results[i]), true
	}
	var queue mergeQueue
	consider := func(at int32) {
		if rank, _, ok := rule(at); ok {
			heap.Push(&queue, pairKey(rank, at))
		}
	}
	for at := range symbols {
		consider(int32(at))
	}
	for len(queue) > 0 {
		top := heap.Pop(&queue).(uint64)
		at := int32(top)
		rank, merged, ok := rule(at)
		if !ok || pairKey(rank, at) != top {
			continue // a neighbor has changed since
		}
		left, right := &symbols[at], &symbols[symbols[at].next]
		left.id, left.next, right.id = merged, right.next, -1
		if int(left.next) < len(symbols) {
			symbols[left.next].previous = at
		}
		consider(left.previous)
		consider(at)
	}
}

// mergeQueue is a min-heap of pairKey(rank, position).
type mergeQueue []uint64

func (q mergeQueue) Len() int           { return len(q) }
func (q mergeQueue) Less(i, j int) bool { return q[i] < q[j] }
func (q mergeQueue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *mergeQueue) Push(x any)        { *q = append(*q, x.(uint64)) }

func (q *mergeQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
