package wire

import v1 "granary.dev/granary/proto/gen/granary/v1"

// Notes is the field granary of a response. It has what OpenAI's objects have no field for.
type Notes struct {
	Corrections []Correction `json:"corrections"`
}

// Correction is a [v1.Correction].
type Correction struct {
	Original   string `json:"original"`
	Corrected  string `json:"corrected"`
	Additional bool   `json:"additional"`
}

// NotesOf returns the notes on the corrections of a query, or nil if there are none.
func NotesOf(corrections []*v1.Correction) *Notes {
	if len(corrections) == 0 {
		return nil
	}
	out := new(Notes)
	for _, c := range corrections {
		out.Corrections = append(out.Corrections, Correction{c.GetOriginal(), c.GetCorrected(), c.GetAdditional()})
	}
	return out
}
