package settings

// MaxDescriptions is the highest value of figures.max_descriptions.
const MaxDescriptions = 1000

// FiguresConfig configures how figures are read and described. It is not part of [Effective],
// because searches do not depend on it.
type FiguresConfig struct {
	Describe        *bool `json:"describe,omitempty"`
	MaxDescriptions *int  `json:"max_descriptions,omitempty"` // for one document
	OCR             *bool `json:"ocr,omitempty"`              // of illustrations; scans are always read
}

// ResolveFigures lays a knowledge base's settings over its tenant's and the built-in ones. It returns all settings,
// and the layer of each.
func ResolveFigures(tenant, own FiguresConfig) (FiguresConfig, map[string]Layer) {
	var builtIn Config
	for _, d := range figuresDescriptors {
		d.setBuiltIn(&builtIn)
	}

	resolved, sources := resolveGroup(figuresDescriptors, layers{builtIn, {Figures: tenant}, {Figures: own}})
	return resolved.Figures, sources
}

// DescriptionLimit returns how many pictures of a document are described, which is 0 if descriptions are off.
// c must come from [ResolveFigures].
func (c FiguresConfig) DescriptionLimit() int {
	if !*c.Describe {
		return 0
	}
	return *c.MaxDescriptions
}
