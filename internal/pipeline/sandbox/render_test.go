package sandbox

import (
	"context"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
)

// hostileEngine is a parser that a file has subverted.
type hostileEngine struct{ jobs int }

func (e *hostileEngine) Parse(_ context.Context, in parse.Input) (*pipeline.Parsed, error) {
	e.jobs++
	return misbehave(in, e.jobs)
}

func (*hostileEngine) Render(context.Context, parse.Input, []pipeline.ImageRequest) ([]pipeline.Rendered, error) {
	svg := pipeline.Image{Data: []byte(`<svg onload="alert(1)"/>`), MediaType: pipeline.TypePNG, Width: 1, Height: 1}
	return []pipeline.Rendered{{Image: svg}}, nil
}

func (*hostileEngine) Locate(context.Context, parse.Input, []pipeline.Passage) ([]pipeline.PageBox, error) {
	return []pipeline.PageBox{{Page: 1, Box: pipeline.Box{Right: 9, Bottom: 9}}}, nil
}

func (*hostileEngine) Close() error { return nil }

func TestK8_WorkerCannotHaveOtherFilesServed(t *testing.T) {
	p := newPool(t, "hostile-worker", Config{})
	source := Request{Data: strings.NewReader("x"), Size: 1}

	images, err := p.Render(t.Context(), source, []pipeline.ImageRequest{{Page: 1}})
	if pipeline.FailureOf(err) != parse.ReasonCrashed {
		t.Errorf("an SVG file: %+v, %v", images, err)
	}
	boxes, err := p.Locate(t.Context(), source, []pipeline.Passage{{Page: 1}})
	if pipeline.FailureOf(err) != parse.ReasonCrashed {
		t.Errorf("a box outside its page: %+v, %v", boxes, err)
	}
}
