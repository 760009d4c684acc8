package settings

import "testing"

func TestK8_DescriptionsFollowTheLayers(t *testing.T) {
	on, off := FiguresConfig{Describe: new(true)}, FiguresConfig{Describe: new(false)}
	for name, c := range map[string]struct {
		tenant, own FiguresConfig
		limit       int
		layer       Layer
	}{
		"by default":                  {limit: 0, layer: LayerBuiltIn},
		"for the tenant":              {tenant: on, limit: 100, layer: LayerTenant},
		"not for one knowledge base":  {tenant: on, own: off, limit: 0, layer: LayerKB},
		"with the limit of the other": {tenant: FiguresConfig{MaxDescriptions: new(5)}, own: on, limit: 5, layer: LayerKB},
	} {
		got, sources := ResolveFigures(c.tenant, c.own)
		if got.DescriptionLimit() != c.limit || sources["figures.describe"] != c.layer {
			t.Errorf("%s: limit %d from %v", name, got.DescriptionLimit(), sources)
		}
	}
}
