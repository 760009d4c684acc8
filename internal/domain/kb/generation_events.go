package kb

import "time"

// Events of generations.
type (
	// GenerationBegun records that another generation is being built.
	GenerationBegun struct {
		Generation
		Serving string `json:"serving,omitempty"` // the serving model, for knowledge bases created before models were recorded
	}
	// DocumentBuilt records that a document is complete in a generation. If that is the serving
	// generation, only keyword search found the document before.
	DocumentBuilt struct {
		ID         string         `json:"id"`
		Generation int64          `json:"generation"`
		From       string         `json:"from"` // attempt of the version that searches see
		Live       Live           `json:"live"`
		Kept       *DocumentError `json:"kept,omitempty"` // why the document could not be rechunked
	}
	// GenerationPaused pauses the reindex.
	GenerationPaused struct {
		ID int64 `json:"id"`
	}
	// GenerationResumed resumes the reindex.
	GenerationResumed struct {
		ID int64 `json:"id"`
	}
	// GenerationPromoted switches searches to the new generation.
	GenerationPromoted struct {
		ID    int64     `json:"id"`
		Until time.Time `json:"until"` // end of the rollback window
	}
	// GenerationRolledBack switches searches back to the previous generation. The replaced one
	// becomes the generation being built, and awaits manual promotion.
	GenerationRolledBack struct {
		ID int64 `json:"id"` // the generation that serves again
	}
	// GenerationEnded drops a generation that is not serving.
	GenerationEnded struct {
		ID       int64 `json:"id"`
		Declined bool  `json:"declined,omitempty"` // cancelled by a user
	}
	// VectorsCollected records that the vectors of a model are removed.
	VectorsCollected struct {
		Model string `json:"model"`
	}
)

// Type names; see [Event].
func (*GenerationBegun) Type() string      { return "generation.begun" }
func (*DocumentBuilt) Type() string        { return "document.built" }
func (*GenerationPaused) Type() string     { return "generation.paused" }
func (*GenerationResumed) Type() string    { return "generation.resumed" }
func (*GenerationPromoted) Type() string   { return "generation.promoted" }
func (*GenerationRolledBack) Type() string { return "generation.rolled_back" }
func (*GenerationEnded) Type() string      { return "generation.ended" }
func (*VectorsCollected) Type() string     { return "generation.collected" }

// AffectsManyDocuments reports whether an event can change any number of documents.
func AffectsManyDocuments(e Event) bool {
	switch e.(type) {
	case *GenerationPromoted, *GenerationRolledBack, *GenerationEnded, *VersionsExpired:
		return true
	}
	return false
}
