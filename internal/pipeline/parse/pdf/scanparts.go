package pdf

import (
	"bytes"
	"compress/zlib"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"image"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

const (
	// minPagesToSplit is how many pages must remain for further parsers to be worth their start.
	minPagesToSplit = 6
	// maxPartBytes keeps a part within the header of a sandbox's answer. A dense page takes about 15 KiB.
	maxPartBytes = 512 << 10
)

// ocrInput is a picture for OCR that has not been drawn yet.
type ocrInput struct {
	variant string // tells it from all other pictures of its page
	draw    func() (scan, error)
}

// ocrInput describes the result of [pdfPage.picture].
func (p *pdfPage) ocrInput(area *pdfBox, hidden ...pdfBox) ocrInput {
	return ocrInput{
		variant: fmt.Sprintf("%.16x", sha256.Sum256(fmt.Append(nil, area, hidden))),
		draw:    func() (scan, error) { return p.picture(area, hidden...) },
	}
}

// ocrReading is all that the layout needs of a picture, so a parse that has it need not draw the picture.
type ocrReading struct {
	Texts      []core.Recognized
	MissesRows []bool // for each of Texts
	Rules      []image.Rectangle
	IsPart     bool
}

func newOCRReading(drawn scan, texts []core.Recognized) *ocrReading {
	r := &ocrReading{Texts: texts, Rules: drawn.rules, IsPart: drawn.isPart}
	for _, text := range texts {
		r.MissesRows = append(r.MissesRows, drawn.missesRows(text.Words))
	}
	return r
}

// plan returns the part of the OCR that this parse does.
func (s *ocrPages) plan() pipeline.ScanPlan {
	if s.job.Depth > 0 {
		return pipeline.ScanPlan{}
	}
	return s.job.In.Scan
}

// knownReading returns an earlier parse's reading of a picture, or nil.
func (s *ocrPages) knownReading(key string) (r *ocrReading) {
	data, ok := s.plan().Known.ByPicture[key]
	if !ok {
		return nil
	}

	inflated, err := zlib.NewReader(bytes.NewReader(data))
	if err != nil || json.NewDecoder(inflated).Decode(&r) != nil {
		return nil
	}
	return r
}

// keepReading saves a reading for a later parse, if there may be one. That parse repeats a reading that is not kept.
func (s *ocrPages) keepReading(key string, r *ocrReading) {
	if !s.plan().AllowsPart() || s.keptBytes > maxPartBytes {
		return
	}

	var data bytes.Buffer
	w := zlib.NewWriter(&data)
	err := errors.Join(json.NewEncoder(w).Encode(r), w.Close())
	if s.keptBytes += len(key) + data.Len(); err != nil || s.keptBytes > maxPartBytes {
		return
	}

	if s.kept == nil {
		s.kept = make(map[string][]byte)
	}
	s.kept[key] = data.Bytes()
}

// firstIndex returns the zero-based index of the first page to read.
func (s *ocrPages) firstIndex() int { return max(0, s.plan().FirstPage-1) }

// endsAfter reports whether the parse ends with a page, and then sets s.part.
func (s *ocrPages) endsAfter(number, pageCount int) bool {
	plan := s.plan()

	// One scanned page may be only a cover. Two may have a blank back between them.
	isScan := len(s.whole) >= 2 && s.whole[len(s.whole)-2] >= number-2
	splits := plan.MaySplit && isScan && pageCount-number >= minPagesToSplit && s.keptBytes <= maxPartBytes
	if !splits && number != plan.LastPage {
		return false
	}

	s.part = &pipeline.ScanPart{LastPage: number, PageCount: pageCount}
	s.part.ByPicture = s.kept
	return true
}
