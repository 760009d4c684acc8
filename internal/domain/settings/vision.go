package settings

// maxVisionPages is the highest value of vision.max_pages.
const maxVisionPages = 1000

// VisionPages selects the pages that an LLM reads. Values match granary.v1.VisionPages.
type VisionPages uint8

// The selections.
const (
	VisionNone VisionPages = 1
	VisionHard VisionPages = 2
	VisionAll  VisionPages = 3
)

// VisionConfig configures the reading of pages by an LLM. It is not part of [Effective], because searches do not
// depend on it.
type VisionConfig struct {
	Pages    *VisionPages `json:"pages,omitempty"`
	MaxPages *int         `json:"max_pages,omitempty"` // of one document
}

// ResolveVision lays a knowledge base's settings over its tenant's and the built-in ones. It returns all settings,
// and the layer of each.
func ResolveVision(tenant, own VisionConfig) (VisionConfig, map[string]Layer) {
	var builtIn Config
	for _, d := range visionDescriptors {
		d.setBuiltIn(&builtIn)
	}

	resolved, sources := resolveGroup(visionDescriptors, layers{builtIn, {Vision: tenant}, {Vision: own}})
	return resolved.Vision, sources
}
