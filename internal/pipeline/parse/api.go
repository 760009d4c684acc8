package parse

import (
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// The types that callers share with the readers.
type (
	// Input is a source file to parse, with its limits.
	Input = core.Input
	// Limits bound one parse.
	Limits = core.Limits
	// Recognizer extracts text from images (OCR).
	Recognizer = core.Recognizer
	// Picture is the image that a Recognizer receives.
	Picture = core.Picture
	// Recognized is the OCR result of one page.
	Recognized = core.Recognized
	// Word is a recognized word with its position.
	Word = core.Word
)

// Reasons for parse failures. Package core documents them.
const (
	ReasonTooLarge     = core.ReasonTooLarge
	ReasonTextTooLarge = core.ReasonTextTooLarge
	ReasonMalformed    = core.ReasonMalformed
	ReasonTimeout      = core.ReasonTimeout
	ReasonOutOfMemory  = core.ReasonOutOfMemory
	ReasonCrashed      = core.ReasonCrashed
	OCRTimeUsedUp      = core.OCRTimeUsedUp
)

// FromBytes makes an Input of bytes in memory with the default limits.
func FromBytes(name, mediaType string, data []byte) Input {
	return core.FromBytes(name, mediaType, data)
}

// DefaultLimits returns the limits used where an Input leaves a field zero.
func DefaultLimits() Limits { return core.DefaultLimits() }

// PictureType detects an image's media type by its magic bytes. It returns "" for other files.
func PictureType(head []byte) string { return core.PictureType(head) }

// Check verifies the invariants of a result.
func Check(p *pipeline.Parsed) error { return core.Check(p) }
