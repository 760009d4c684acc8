package settings

import "slices"

// NoModel is the embedding model of a knowledge base without vectors, which only keyword search can search.
const NoModel = "none"

// FitModeToModel returns the settings with a search mode that their model supports: without vectors, that is always
// keyword search.
func (e Effective) FitModeToModel() Effective {
	if e.Model == NoModel && e.Mode != ModeKeyword {
		e.Mode = ModeKeyword
		e.Sources[slices.Index(SettingPaths, "retrieval.mode")] = LayerBuiltIn
	}
	return e
}
