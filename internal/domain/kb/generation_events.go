package kb

import "time"

// Events of generations.
type (
	// GenerationBegun says that another generation is being built.
	GenerationBegun struct {
		Generation
		Serving string `json:"serving,omitempty"` // the model that serves, for who was made when models were not noted
	}
	// DocumentBuilt says that all is there which a generation shows of a document. If that is
	// the one that serves, the document was found by its words only.
	DocumentBuilt struct {
		ID         string         `json:"id"`
		Generation int64          `json:"generation"`
		From       string         `json:"from"` // attempt of the version that searches see
		Live       Live           `json:"live"`
		Kept       *DocumentError `json:"kept,omitempty"` // why it has the chunks that it had
	}
	// GenerationPaused stops the building.
	GenerationPaused struct {
		ID int64 `json:"id"`
	}
	// GenerationResumed has it go on.
	GenerationResumed struct {
		ID int64 `json:"id"`
	}
	// GenerationPromoted has searches see the generation that was built, from here on.
	GenerationPromoted struct {
		ID    int64     `json:"id"`
		Until time.Time `json:"until"` // the one that served is kept until then
	}
	// GenerationRolledBack has the former generation serve again. The one that served is
	// what is being built, and waits for somebody to promote it.
	GenerationRolledBack struct {
		ID int64 `json:"id"` // that serves again
	}
	// GenerationEnded gives up a generation that does not serve.
	GenerationEnded struct {
		ID       int64 `json:"id"`
		Declined bool  `json:"declined,omitempty"` // somebody did not want it
	}
	// VectorsCollected says that the vectors of a model are removed.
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

// newGenerationEvent makes an empty event of a stored type; nil for an unknown one.
func newGenerationEvent(typ string) Event {
	for _, e := range []Event{&GenerationBegun{}, &DocumentBuilt{}, &GenerationPaused{}, &GenerationResumed{},
		&GenerationPromoted{}, &GenerationRolledBack{}, &GenerationEnded{}, &VectorsCollected{}, &StraysCollected{}} {
		if e.Type() == typ {
			return e
		}
	}
	return nil
}

// OfManyDocuments reports whether an event changes what is known of any number of documents.
func OfManyDocuments(e Event) bool {
	switch e.(type) {
	case *GenerationPromoted, *GenerationRolledBack, *GenerationEnded, *VersionsExpired:
		return true
	}
	return false
}
