package core

import (
	"context"
	"image"
)

// Recognizer extracts text from images (OCR).
type Recognizer interface {
	// Recognize returns the text of each page of an image. A *pipeline.Error that is not retryable skips the
	// image, and [OCRTimeUsedUp] also skips all later images. Any other error fails the parse.
	Recognize(ctx context.Context, p Picture) ([]Recognized, error)
}

// Picture is an image file of a type that [PictureType] detects.
type Picture struct {
	Data  []byte
	Pages int // more than 1 only in a TIFF
}

// Recognized is the OCR result of one page. Blank lines separate its paragraphs.
type Recognized struct {
	Text     string `json:"text"`
	Doubtful bool   `json:"doubtful"`        // low confidence: much of the text may be wrong
	Words    []Word `json:"words,omitempty"` // the same text with positions, if these are known
}

// Word is a recognized word and its bounds, in pixels from the top left corner.
type Word struct {
	Text string          `json:"text"`
	Box  image.Rectangle `json:"box"`
	Line int             `json:"line"` // line number within the page
}

// OCRTimeUsedUp is the error reason of a [Recognizer] whose time budget for this source is exhausted. It never
// fails a parse.
const OCRTimeUsedUp = "OCR_TIME_USED_UP"

// NeedsOCR is the advice in a warning about text that only OCR can read.
const NeedsOCR = "OCR is required: ask an operator to install tesseract (Debian: tesseract-ocr) or set ocr.url, " +
	"then reprocess the document"

// RequireOCR reports whether the job has OCR. Call it only for a picture that would be read: if there is no OCR, the
// result says that it lacks some.
func (j *Job) RequireOCR() bool {
	if j.In.OCR == nil {
		*j.LacksOCR = true
	}
	return j.In.OCR != nil
}

// FiguresAreOff ends a warning about an illustration that was skipped on purpose.
const FiguresAreOff = ", because figures.ocr is off"
