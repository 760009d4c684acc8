package search

import (
	"context"
	"math"
	"math/bits"

	"granary.dev/granary/internal/search/simd"
)

// lookupCost is the cost of looking up one chunk in a list, in postings read.
const lookupCost = 16

// roundingSlack widens bounds by more than the rounding error of float32 sums.
const roundingSlack = 1.001

// segmentScores finds the best chunks of a segment by BM25, and skips the lists of frequent words where it can
// (MaxScore). It reads the words rarest first. Once the remaining words cannot lift an unscored
// chunk into the top, they are only looked up for the chunks that are close enough.
//
// Reading and looking up add the same values in the same order, so scores are bit-identical.
type segmentScores struct {
	scorer
	base     uint32
	unread   []unreadWord
	only     bitmap // the chunks whose scores are needed; nil: all
	postings int    // read so far
	near     *[]scoredChunk
}

type unreadWord struct {
	lists        []wordList
	weight       float32
	maxRemaining float32 // upper bound of what this word and the later ones add to a score
}

// addWord adds a word that is read after the earlier ones.
func (s *segmentScores) addWord(lists []wordList, weight float32) {
	s.unread = append(s.unread, unreadWord{lists: lists, weight: weight})

	highest := weight * highestShare(lists)
	for i := range s.unread {
		s.unread[i].maxRemaining += highest
	}
}

// highestShare returns the most that the shares of a word's lists can add up to in one chunk. Their plain sum would be
// several times too high in a multilingual index, and hardly a list could be skipped.
func highestShare(lists []wordList) float32 {
	var byLanguage [32]float32
	var inAll, inOne, alone float32
	for i := range lists {
		switch l := &lists[i]; {
		case l.isDisjoint:
			alone = max(alone, l.share)
		case l.languages == 0:
			inAll += l.share
		default:
			for set := uint32(l.languages); set != 0; set &= set - 1 {
				sum := &byLanguage[bits.TrailingZeros32(set)]
				*sum += l.share
				inOne = max(inOne, *sum)
			}
		}
	}
	return max(alone, inAll+inOne)
}

func (l *wordList) isVectorized() bool { return l.dense != nil && simd.AddsBM25() }

// readCost is the cost of adding a word to the scores, in postings.
func (s *segmentScores) readCost(u *unreadWord) (cost int) {
	const chunksPerPosting = 32
	for i := range u.lists {
		if l := &u.lists[i]; l.isVectorized() {
			cost += len(s.scores) / chunksPerPosting
		} else {
			cost += s.countPostings(l)
		}
	}
	return cost
}

// readWord adds the next word to the scores.
func (s *segmentScores) readWord() {
	u := &s.unread[0]
	for i := range u.lists {
		l := &u.lists[i]
		s.term.Weight = u.weight * l.share
		s.postings += s.countPostings(l)

		switch {
		case l.isVectorized():
			s.addDense(l.dense, s.only)
		case s.only == nil:
			s.add(l)
		default:
			s.addAmong(l, s.only)
		}
	}
	s.unread = s.unread[1:]
}

// best returns at least those of the limit best allowed chunks that reach floor. They are valid until the next call.
func (s *segmentScores) best(ctx context.Context, allowed bitmap, limit int, floor float32) []scoredChunk {
	for len(s.unread) > 0 && ctx.Err() == nil {
		if near, raised, ok := s.contenders(allowed, limit, floor); ok {
			return s.completeByLookups(near, limit, raised)
		}
		s.readWord()
	}

	blocks := s.histogram(allowed, floor)
	return s.top(&blocks, allowed, limit, floor)
}

// contenders returns the chunks that the unread words could lift into the top, and a lower bound of the
// top scores. It returns false if a chunk without a score could get there, or if reading on seems faster.
func (s *segmentScores) contenders(
	allowed bitmap,
	limit int,
	floor float32,
) (_ []scoredChunk, raised float32, ok bool) {
	const (
		perBlock         = 2 // contenders to expect in a block that has one
		blocksPerPosting = 4 // that can be checked in the time of reading one
	)
	next := &s.unread[0]
	cost := s.readCost(next)
	affordable := cost / lookupCost

	// Unless other segments have set the floor high enough, this one must find limit chunks that do.
	needsOwnFloor := floor <= next.maxRemaining
	if cost*blocksPerPosting < len(s.maxima) || needsOwnFloor && affordable < perBlock*limit {
		return nil, 0, false
	}

	blocks := s.histogram(allowed, floor-next.maxRemaining)
	own := blocks.threshold(limit)
	if least := max(floor, own) - next.maxRemaining; least <= 0 || perBlock*blocks.countFrom(least) > affordable {
		return nil, 0, false
	}

	if own > floor {
		top := newScoreHeap(limit, floor)
		for _, c := range s.top(&blocks, allowed, limit, floor) {
			top.offer(c.score)
		}
		floor = top.floor()
	}

	least := floor/roundingSlack - next.maxRemaining
	if least <= 0 {
		return nil, 0, false
	}
	near := s.collect(allowed, least)
	return near, floor, len(near) <= affordable
}

// completeByLookups returns the chunks that may be among the best, with their complete scores.
func (s *segmentScores) completeByLookups(near []scoredChunk, limit int, floor float32) []scoredChunk {
	top, kept := newScoreHeap(limit, floor), near[:0]
	for _, c := range near {
		if c.score = s.scoreIfAbove(c.chunk-s.base, top.floor()); c.score >= top.floor() {
			top.offer(c.score)
			kept = append(kept, c)
		}
	}
	return kept
}

// scoreIfAbove returns the score of a chunk, or 0 as soon as it is certain to be below floor.
func (s *segmentScores) scoreIfAbove(chunk uint32, floor float32) float32 {
	score, term := s.scores[chunk], s.term
	for i := range s.unread {
		u := &s.unread[i]
		if (score+u.maxRemaining)*roundingSlack < floor {
			return 0
		}

		for j := range u.lists {
			if f := u.lists[j].frequency(s.first + chunk); f > 0 {
				term.Weight = u.weight * u.lists[j].share
				score += term.Score(float32(f), s.lengths[chunk])
			}
		}
	}
	return score
}

// top returns the allowed chunks with the limit highest scores so far and some below them, but none below floor.
func (s *segmentScores) top(blocks *scoreHistogram, allowed bitmap, limit int, floor float32) []scoredChunk {
	for n := limit; ; n *= 4 { // one round, unless a filter excludes the best chunks of the best blocks
		least := max(floor, blocks.threshold(n))
		if near := s.collect(allowed, least); len(near) >= limit || least == floor {
			return near
		}
	}
}

// collect returns the allowed chunks that have a score of at least least. They are valid until the next call.
func (s *segmentScores) collect(allowed bitmap, least float32) []scoredChunk {
	near, floor := (*s.near)[:0], positiveBits(least)
	for block, highest := range s.maxima {
		if highest < floor {
			continue
		}

		first := block * blockChunks
		found := atLeast(s.scores[first:min(len(s.scores), first+blockChunks)], floor, allowed.word(block))
		for ; found != 0; found &= found - 1 {
			c := first + bits.TrailingZeros64(found)
			near = append(near, scoredChunk{score: s.scores[c], chunk: s.base + uint32(c)})
		}
	}
	*s.near = near
	return near
}

// histogram counts the maxima of the blocks that have an allowed chunk, from least on.
func (s *segmentScores) histogram(allowed bitmap, least float32) (h scoreHistogram) {
	floor := positiveBits(least)
	for block, highest := range s.maxima {
		if highest >= floor && allowed.word(block) != 0 {
			h[bucketOf(highest)]++
		}
	}
	return h
}

// positiveBits returns the bits of the lowest positive score that reaches least.
func positiveBits(least float32) uint32 {
	return math.Float32bits(max(least, math.SmallestNonzeroFloat32))
}
