package pipeline

import "time"

// ScanPlan lets several parses share the OCR of a long scan. The first ends early, others read ranges of its remaining
// pages, and the last parses the whole source with their readings. The zero value is an ordinary parse.
type ScanPlan struct {
	// MaySplit lets the parse end with a [ScanPart] once the source proves to be a long scan.
	MaySplit bool
	// FirstPage and LastPage, counted from 1, ask for the [ScanPart] of only these pages.
	FirstPage, LastPage int
	// Known is what earlier parses have read. Any picture that it lacks is read as usual.
	Known ScanReadings `json:"-"`
	// OnlyScans keeps OCR from reading illustrations.
	OnlyScans bool
	// FindsHardPages has all pictures checked for text even without OCR, so that [Parsed.HardPages] is complete.
	FindsHardPages bool
}

// AllowsPart reports whether the result may be a [ScanPart].
func (p ScanPlan) AllowsPart() bool { return p.MaySplit || p.LastPage > 0 }

// ScanPart is the result of a parse that has read only some pages of a scan.
type ScanPart struct {
	ScanReadings
	LastPage  int // that was read
	PageCount int // of the source
}

// ScanReadings are results of OCR for one source. Only a parser of the same build understands them.
type ScanReadings struct {
	ByPicture map[string][]byte
	OCRTime   time.Duration // that they took
}

// OCRResults has what an OCR engine has read, encoded by package sandbox, by the hash of each picture. Unlike
// [ScanReadings], it does not depend on the parser, so it can be stored.
type OCRResults map[string][]byte

// MaxOCRResultBytes bounds the [OCRResults] of one source, at about 2,000 dense pages.
const MaxOCRResultBytes = 16 << 20

// Merge adds other results, as far as they fit.
func (r *OCRResults) Merge(others OCRResults) {
	size := 0
	for key, data := range *r {
		size += len(key) + len(data)
	}

	for key, data := range others {
		if size += len(key) + len(data); size > MaxOCRResultBytes {
			return
		}
		if *r == nil {
			*r = make(OCRResults)
		}
		(*r)[key] = data
	}
}
