package pdf

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// ocrPages runs OCR on the images of a source, and records their page numbers by outcome.
type ocrPages struct {
	job                                     *core.Job
	done, doubtful, empty, failed, timedOut []int
	whole                                   []int // of which OCR has read all, not only a picture
	partial                                 []int // with ruled rows that were not read
	cause                                   error // the error of the first page that failed

	// For a parse that reads only a part of a scan:
	kept      map[string][]byte
	keptBytes int
	part      *pipeline.ScanPart // set when it has ended
}

// read runs OCR on an image with count pages, numbered from first, and returns the lines of each. It returns
// none if the pages are skipped.
func (s *ocrPages) read(first, count int, picture ocrInput) ([][]pdfLine, error) {
	numbers := make([]int, count)
	for i := range numbers {
		numbers[i] = first + i
	}
	if len(s.timedOut) > 0 {
		s.timedOut = append(s.timedOut, numbers...)
		return nil, nil
	}

	reading, err := s.recognize(numbers, picture)
	if reading == nil {
		return nil, err
	}

	texts := reading.Texts
	pages := make([][]pdfLine, min(len(texts), count))
	for i := range pages {
		pages[i] = recognizedLines(texts[i], reading.Rules)
		switch {
		case len(pages[i]) == 0:
			s.empty = append(s.empty, first+i)
			continue
		case texts[i].Doubtful:
			s.doubtful = append(s.doubtful, first+i)
		case reading.MissesRows[i]:
			s.partial = append(s.partial, first+i)
		}
		s.done = append(s.done, first+i)
		if !reading.IsPart {
			s.whole = append(s.whole, first+i)
		}
	}
	s.failed = append(s.failed, numbers[len(pages):]...)
	return pages, nil
}

// recognize draws and reads a picture, unless an earlier parse has done so. It returns nil if its pages are skipped.
func (s *ocrPages) recognize(numbers []int, picture ocrInput) (*ocrReading, error) {
	key := fmt.Sprint(numbers[0], "/", picture.variant)
	if known := s.knownReading(key); known != nil {
		return known, nil
	}

	drawn, err := picture.draw()
	if pipeline.ReasonOf(err) == pipeline.ReasonImageTooLarge {
		return nil, s.skipPages(numbers, err)
	}
	if err != nil {
		return nil, err
	}

	drawn, texts, err := recognizeUpright(s.job.Ctx, s.job.In.OCR, drawn, len(numbers))
	if err != nil {
		return nil, s.skipPages(numbers, err)
	}

	reading := newOCRReading(drawn, texts)
	s.keepReading(key, reading)
	return reading, nil
}

// readOptional runs OCR for a page that already has text. It discards, without a warning, a result that is doubtful
// or that accept rejects. accept may be nil.
func (s *ocrPages) readOptional(
	number int,
	picture ocrInput,
	accept func([]pdfLine) bool,
) ([]pdfLine, error) {
	done, doubtful, empty := len(s.done), len(s.doubtful), len(s.empty)
	pages, err := s.read(number, 1, picture)
	if err != nil || len(pages) == 0 {
		return nil, err
	}
	if len(s.doubtful) > doubtful || accept != nil && !accept(pages[0]) {
		pages[0], s.done = nil, s.done[:done]
	}
	s.doubtful, s.empty = s.doubtful[:doubtful], s.empty[:empty]
	return pages[0], nil
}

// skipPages records pages as skipped after an OCR error. It returns an error if the whole parse must fail
// instead.
func (s *ocrPages) skipPages(numbers []int, err error) error {
	e, ok := errors.AsType[*pipeline.Error](err)
	switch {
	case !ok:
		return &pipeline.Error{
			Stage:     "parse",
			Reason:    "OCR_UNAVAILABLE",
			Message:   "OCR failed",
			Retryable: true,
			Err:       err,
		}
	case e.Retryable:
		return err
	case e.Reason == core.OCRTimeUsedUp:
		s.timedOut = append(s.timedOut, numbers...)
	default:
		s.failed = append(s.failed, numbers...)
	}

	*s.job.LacksOCR = true
	if s.cause == nil {
		s.cause = err
	}
	return nil
}

func (s *ocrPages) hasSkipped(number int) bool {
	return slices.Contains(s.failed, number) || slices.Contains(s.timedOut, number)
}

// report adds the recognized pages to the metadata, and the others to the warnings.
func (s *ocrPages) report(out *pipeline.Parsed) {
	if len(s.done) > 0 {
		out.Metadata["ocr"] = pipeline.PageNumbers(s.done)
	}
	why := ""
	if e, ok := errors.AsType[*pipeline.Error](s.cause); ok && e.Reason != core.OCRTimeUsedUp {
		why = ": " + e.Message
	}
	warn := func(pages []int, before, after string) { out.WarnOfPages(before, pages, after) }
	warn(
		s.doubtful,
		"OCR confidence is low on ",
		": the image quality is poor, or its language is not in ocr.languages",
	)
	warn(s.partial, "OCR found no text in rows of a ruled table or chart on ", "")
	warn(s.empty, "OCR found no text on ", "")
	warn(s.failed, "OCR failed on ", why)
	warn(s.timedOut, "the OCR time limit (ocr.document_time) was reached before ", "; split the file")
}

// hardPages says how good the text of the hard pages is, by their numbers.
type hardPages map[int]pipeline.PageText

func (s *ocrPages) hardPages() hardPages {
	hard := hardPages{}
	hard.mark(pipeline.TextRecognized, s.whole)
	hard.mark(pipeline.TextPartial, s.empty, s.failed, s.timedOut)
	hard.mark(pipeline.TextUnreliable, s.doubtful)
	return hard
}

// mark adds pages. One that is marked twice keeps the worse kind of text.
func (h hardPages) mark(text pipeline.PageText, lists ...[]int) {
	for _, page := range slices.Concat(lists...) {
		h[page] = max(h[page], text)
	}
}

func (h hardPages) sorted() (out []pipeline.HardPage) {
	for _, page := range slices.Sorted(maps.Keys(h)) {
		out = append(out, pipeline.HardPage{Number: page, Text: h[page]})
	}
	return out
}
