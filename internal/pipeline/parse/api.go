package parse

import (
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// The types that callers share with the readers.
type (
	// Input is one source.
	Input = core.Input
	// Limits bound one parse.
	Limits = core.Limits
	// Recognizer reads the text of pictures (OCR).
	Recognizer = core.Recognizer
	// Picture is what a Recognizer gets.
	Picture = core.Picture
	// Recognized is what a Recognizer found on one page.
	Recognized = core.Recognized
	// Word is a recognized word with its position.
	Word = core.Word
)

// Reasons of failures, which package core explains.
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

// PictureType is the media type of a picture by its first bytes, "" for anything else.
func PictureType(head []byte) string { return core.PictureType(head) }

// Check verifies the invariants of a result.
func Check(p *pipeline.Parsed) error { return core.Check(p) }
