package offload

import (
	"context"
	"errors"
	"sync"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/pipeline"
)

const (
	// Each range starts a parser and reads the source again. A long one keeps its permit from other documents.
	minRangePages = 2
	maxRangePages = 12

	// maxTextPages is after how many pages in a row without OCR the rest of a source no longer counts as a scan.
	maxTextPages = 2 * maxRangePages
	// maxReadingBytes bounds what the owner holds for one scan: some thousands of pages.
	maxReadingBytes = 24 << 20

	// recruitEvery is how often a scan looks for a free slot.
	recruitEvery = 50 * time.Millisecond
)

var errNoHelper = errors.New("offload: no other node has read the pages")

// splitScan has the remaining pages of a long scan read in ranges, on several nodes at once.
//
// It only saves work for the owner's last parse, which reads whatever is missing and reports any error. So it may give
// up at any point without changing the text.
type splitScan struct {
	task      parseTask
	pageCount int

	mu        sync.Mutex
	nextPage  int
	returned  []pipeline.ScanPlan // ranges that helpers have failed to read
	running   int                 // ranges
	known     pipeline.ScanReadings
	bytes     int                 // of known
	results   pipeline.OCRResults // behind known, for the owner to store
	textPages int
	hasFailed bool
}

func newSplitScan(t parseTask, first *pipeline.Parsed) *splitScan {
	s := &splitScan{task: t, pageCount: first.ScanPart.PageCount, nextPage: first.ScanPart.LastPage + 1}
	s.known.ByPicture = make(map[string][]byte)
	s.add(first)
	return s
}

// read returns when no range is left or in progress.
func (s *splitScan) read(ctx context.Context) pipeline.ScanReadings {
	var others sync.WaitGroup
	recruiting, stopRecruiting := context.WithCancel(ctx)
	defer stopRecruiting()
	others.Go(func() { s.recruit(ctx, recruiting, &others) })

	// The run's own permit keeps the scan going, however busy its tenant and the other nodes are.
	for ctx.Err() == nil {
		if pages, ok := s.takeReturned(); ok {
			parsed, err := s.task.local(pages)
			s.finish(pages, parsed, err)
			continue
		}

		pages, ok := s.takeNext()
		if !ok {
			break
		}
		parsed, err := s.task.runStep(ctx, pages)
		s.finish(pages, parsed, err)
	}

	stopRecruiting()
	others.Wait()
	return s.known
}

// recruit starts a further range whenever a helper has a free slot and the tenant a free permit, until recruiting ends.
func (s *splitScan) recruit(ctx, recruiting context.Context, others *sync.WaitGroup) {
	remote := s.task
	remote.OwnerSlots = 0
	remote.local = func(pipeline.ScanPlan) (*pipeline.Parsed, error) { return nil, errNoHelper }

	for ctxtime.Sleep(recruiting, recruitEvery) == nil {
		if !s.canUseHelper() {
			continue
		}

		release, err := s.task.BorrowPermit(recruiting)
		if err != nil {
			return
		}
		pages, ok := s.takeNext()
		if !ok {
			release()
			return
		}

		others.Go(func() {
			defer release()
			parsed, err := grain.Guard(remote.dispatcher.log, "step", func() (*pipeline.Parsed, error) {
				return remote.runStep(ctx, pages)
			})
			s.finish(pages, parsed, err)
		})
	}
}

func (s *splitScan) freeSlots() int {
	t := s.task
	return t.dispatcher.freeSlots(
		need{kind: needHealth}, need{needRoom, t.Tenant}, need{needParser, t.parser}, need{needOCR, t.ocr})
}

func (s *splitScan) canUseHelper() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	// A helper that fails quickly would otherwise hand the whole scan to the owner.
	return len(s.returned) == 0 && s.freeSlots() > 0
}

// hasGivenUp reports whether the rest is left to the last parse. The caller holds s.mu.
func (s *splitScan) hasGivenUp() bool {
	isOutOfTime := s.known.OCRTime >= s.task.dispatcher.server.cfg.Parser.OCRTime()
	return isOutOfTime || s.hasFailed || s.textPages >= maxTextPages || s.bytes >= maxReadingBytes
}

func (s *splitScan) takeNext() (pages pipeline.ScanPlan, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	left := s.pageCount - s.nextPage + 1
	if left <= 0 || s.hasGivenUp() {
		return pages, false
	}

	// Ranges shrink towards the end, so that all nodes finish together (guided self-scheduling).
	share := left / (s.running + max(1, s.freeSlots()))
	size := min(max(share, minRangePages), maxRangePages, left)

	pages = pipeline.ScanPlan{FirstPage: s.nextPage, LastPage: s.nextPage + size - 1}
	s.nextPage += size
	s.running++
	return pages, true
}

func (s *splitScan) takeReturned() (pages pipeline.ScanPlan, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.returned) == 0 || s.hasGivenUp() {
		return pages, false
	}

	pages, s.returned = s.returned[0], s.returned[1:]
	s.running++
	return pages, true
}

// finish records the outcome of a range.
func (s *splitScan) finish(pages pipeline.ScanPlan, parsed *pipeline.Parsed, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.running--
	switch {
	case errors.Is(err, errNoHelper):
		s.returned = append(s.returned, pages)
	case err != nil || parsed.ScanPart == nil:
		s.hasFailed = true
	case len(parsed.ScanPart.ByPicture) == 0:
		s.textPages += pages.LastPage - pages.FirstPage + 1
	default:
		s.textPages = 0
		s.add(parsed)
	}
}

func (s *splitScan) add(part *pipeline.Parsed) {
	s.results.Merge(part.OCRResults)

	readings := part.ScanPart.ScanReadings
	s.known.OCRTime += readings.OCRTime
	for key, data := range readings.ByPicture {
		s.known.ByPicture[key] = data
		s.bytes += len(key) + len(data)
	}
}
