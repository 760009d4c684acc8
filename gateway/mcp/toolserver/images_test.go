package toolserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// GetImage returns the request as the image's bytes. The figures "broken" and "huge" are what they say.
func (w *fakeAPI) GetImage(_ context.Context, r *v1.GetImageRequest) (*v1.GetImageResponse, error) {
	data := fmt.Appendf(nil, "%s@%d", r.GetFigureId(), r.GetVersion())
	switch r.GetFigureId() {
	case "broken":
		return nil, errors.New("the picture is corrupt")
	case "huge":
		data = make([]byte, 1<<20)
	}
	return &v1.GetImageResponse{Data: data, MediaType: "image/png"}, nil
}

func TestK8_QueryReturnsAFewFiguresAsImages(t *testing.T) {
	for figures, want := range map[string][]string{
		"- a b c d":     {"passage 2", "a@3", "passage 3", "b@3", "passage 4", "c@3"},
		"broken huge a": {"passage 3", "a@3"},
		"- -":           nil,
	} {
		w := &fakeAPI{}
		for id := range strings.FieldsSeq(figures) {
			h := hit("manual.pdf", "Wiring diagram")
			if id != "-" {
				h.Figure = &v1.Figure{Id: id}
			}
			w.hits = append(w.hits, h)
		}

		out := w.call(t, "k0", "query", map[string]any{"query": "wiring"})
		var got []string
		for _, part := range out.Content[1:] {
			switch part := part.(type) {
			case *mcp.TextContent:
				got = append(got, strings.Join(strings.Fields(part.Text)[3:5], " "))
			case *mcp.ImageContent:
				got = append(got, string(part.Data))
			}
		}
		if out.IsError || !slices.Equal(got, want) || strings.Contains(read(out), ", figure") != (want != nil) {
			t.Errorf("%s: got %q, want %q, after\n%s", figures, got, want, read(out))
		}
	}
}
