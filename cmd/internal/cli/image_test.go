package cli

import (
	"context"
	"os"
	"testing"

	"google.golang.org/protobuf/proto"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (f *fake) GetImage(ctx context.Context, r *granaryv1.GetImageRequest) (*granaryv1.GetImageResponse, error) {
	return unary[*granaryv1.GetImageResponse](ctx, f, r)
}

func TestK8_SearchNamesAFigureAndDocImageSavesIt(t *testing.T) {
	t.Chdir(t.TempDir())
	f := &fake{answer: func(req proto.Message) (proto.Message, error) {
		if r, ok := req.(*granaryv1.GetImageRequest); ok {
			return &granaryv1.GetImageResponse{
				Data:      []byte(r.GetFigureId()),
				MediaType: "image/jpeg",
				Width:     4,
				Height:    3,
			}, nil
		}
		return &granaryv1.SearchResponse{Hits: []*granaryv1.Hit{
			{Document: "knowledgeBases/handbook/documents/manual", Figure: &granaryv1.Figure{Id: "i7"}},
			{
				Document: "knowledgeBases/handbook/documents/call",
				Time:     &granaryv1.TimeRange{StartSeconds: 65, EndSeconds: 3725},
			},
		}}, nil
	}}
	url := f.serve(t, false)

	for _, terminal := range []bool{true, false} {
		found := granary(t, url, testEnv{terminal: terminal, width: 120}, "search", "handbook", "pump")
		wantContains(t, found.stdout, "figure i7", "1:05–1:02:05")
	}

	save := []string{"doc", "image", "handbook", "manual", "--figure", "i7"}
	wantContains(t, granary(t, url, testEnv{}, save...).stdout, "saved figure-i7.jpg (image/jpeg, 4 × 3)")
	if data, err := os.ReadFile("figure-i7.jpg"); string(data) != "i7" {
		t.Errorf("the file has %q: %v", data, err)
	}

	wantContains(t, granary(t, url, testEnv{}, save...).stderr, "figure-i7.jpg exists")
	wantContains(t, granary(t, url, testEnv{}, append(save, "--page", "2")...).stderr, "either --page or --figure")
	if piped := granary(t, url, testEnv{}, append(save, "--out", "-")...); piped.stdout != "i7" {
		t.Errorf("standard output has %q", piped.stdout)
	}
}
