package core

import (
	"context"
	"image"
)

// Recognizer reads the text of pictures (OCR).
type Recognizer interface {
	// Recognize gives the text of each page of a picture. After a *pipeline.Error that is not
	// retryable the picture is left out, and after [OCRTimeUsedUp] those behind it too.
	// Any other error fails the source.
	Recognize(ctx context.Context, p Picture) ([]Recognized, error)
}

// Picture is a file of a type that [PictureType] knows.
type Picture struct {
	Data  []byte
	Pages int // more than 1 only in a TIFF
}

// Recognized is the text of one page: lines, and empty ones between paragraphs.
type Recognized struct {
	Text     string `json:"text"`
	Doubtful bool   `json:"doubtful"`        // much of it may be wrong
	Words    []Word `json:"words,omitempty"` // the same text with positions, if these are known
}

// Word is a recognized word and its bounds, in pixels from the top left corner.
type Word struct {
	Text string          `json:"text"`
	Box  image.Rectangle `json:"box"`
	Line int             `json:"line"` // counts up through the page
}

// OCRTimeUsedUp is the reason of a [Recognizer] that has no more time for this source. No parse fails with it.
const OCRTimeUsedUp = "OCR_TIME_USED_UP"
