package search

import "context"

// maxWindowChunks keeps the scores and lengths of a window within 200 KB, so that they stay in a core's own cache.
const maxWindowChunks = 1 << 15

// window is a range of chunks of one segment that are scored together.
//
// The scores of a large segment would not fit the CPU's cache. So its windows take turns in one small buffer, and the
// few scores that later stages need are looked up. A small segment is a single window, and keeps its scores.
type window struct {
	segment  *segmentScores
	from, to int
	allowed  bitmap // begins at from
	postings int    // that were read, and that the segment has not counted
}

// windowBuffer holds the scores of one window. They are zero between uses.
type windowBuffer struct {
	near   []scoredChunk
	scores [maxWindowChunks]float32
	maxima [maxWindowChunks / blockChunks]uint32
}

// windowsWith returns the windows that have an allowed chunk.
func (w *wordScores) windowsWith(allowed []bitmap) []window {
	windows := make([]window, 0, len(w.segments)+w.scope.view.chunks/w.windowChunks)
	for i := range w.segments {
		s, size := &w.segments[i], w.windowChunks
		if len(s.unread) == 0 || len(s.scores) <= 2*size {
			size = len(s.scores)
		}

		for from := 0; from < len(s.scores); from += size {
			win := window{segment: s, from: from, to: min(from+size, len(s.scores))}
			win.allowed = blocksOf(allowed[i], &win)
			if _, hasAny := win.allowed.next(0); hasAny || win.allowed == nil {
				windows = append(windows, win)
			}
		}
	}
	return windows
}

// blocksOf returns a window's part of a slice that has an element for each block of its segment, or is nil.
func blocksOf[S ~[]E, E any](all S, win *window) S {
	if all == nil {
		return nil
	}
	return all[win.from/blockChunks : (win.to+blockChunks-1)/blockChunks]
}

// searchWindow adds the best chunks of a window to top.
func (w *wordScores) searchWindow(ctx context.Context, win *window, top *topChunks) {
	limit := len(top.scores)
	if win.to-win.from == len(win.segment.scores) {
		top.add(win.segment.best(ctx, win.allowed, limit, top.floor()))
		return
	}

	pool := &w.scope.view.shared.windows
	buffer, _ := pool.Get().(*windowBuffer)
	if buffer == nil {
		buffer = new(windowBuffer)
	}

	s := win.copyTo(buffer)
	top.add(s.best(ctx, win.allowed, limit, top.floor()))
	win.postings = s.postings

	// This is not deferred, because after a panic the buffer may hold stray scores.
	clearScores(s.scores, s.maxima)
	pool.Put(buffer)
}

// copyTo returns the window as a segment of its own.
func (win *window) copyTo(buffer *windowBuffer) segmentScores {
	whole := win.segment
	scores, maxima := whole.scores[win.from:win.to], blocksOf(whole.maxima, win)

	// Names of documents and phrases have given some blocks a score already.
	for block, highest := range maxima {
		if at := block * blockChunks; highest != 0 {
			buffer.maxima[block] = highest
			copy(buffer.scores[at:at+blockChunks], scores[at:])
		}
	}

	return segmentScores{
		scorer: scorer{
			first:   uint32(win.from),
			scores:  buffer.scores[:len(scores)],
			maxima:  buffer.maxima[:len(maxima)],
			lengths: whole.lengths[win.from:],
			term:    whole.term,
		},
		base:   whole.base + uint32(win.from),
		unread: whole.unread,
		only:   blocksOf(whole.only, win),
		near:   &buffer.near,
	}
}
