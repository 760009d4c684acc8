package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (f *fake) CreateDraft(
	ctx context.Context,
	r *granaryv1.CreateDraftRequest,
) (*granaryv1.CreateDraftResponse, error) {
	return unary[*granaryv1.CreateDraftResponse](ctx, f, r)
}

func (f *fake) GetDraft(ctx context.Context, r *granaryv1.GetDraftRequest) (*granaryv1.GetDraftResponse, error) {
	return unary[*granaryv1.GetDraftResponse](ctx, f, r)
}

func (f *fake) AddDraftSource(
	ctx context.Context,
	r *granaryv1.AddDraftSourceRequest,
) (*granaryv1.AddDraftSourceResponse, error) {
	return unary[*granaryv1.AddDraftSourceResponse](ctx, f, r)
}

func (f *fake) PreviewDraft(
	ctx context.Context,
	r *granaryv1.PreviewDraftRequest,
) (*granaryv1.PreviewDraftResponse, error) {
	return unary[*granaryv1.PreviewDraftResponse](ctx, f, r)
}

func (f *fake) EstimateDraft(
	ctx context.Context,
	r *granaryv1.EstimateDraftRequest,
) (*granaryv1.EstimateDraftResponse, error) {
	return unary[*granaryv1.EstimateDraftResponse](ctx, f, r)
}

func (f *fake) CommitDraft(
	ctx context.Context,
	r *granaryv1.CommitDraftRequest,
) (*granaryv1.CommitDraftResponse, error) {
	return unary[*granaryv1.CommitDraftResponse](ctx, f, r)
}

func (f *fake) DeleteDraft(ctx context.Context, r *granaryv1.DeleteDraftRequest) (*emptypb.Empty, error) {
	return unary[*emptypb.Empty](ctx, f, r)
}

const draftOfTest = "knowledgeBases/handbook/drafts/d-1"

// newDraftFake returns a fake server with one draft. Parsing is pending for exactly one call.
func newDraftFake(t *testing.T) *fake {
	reading := map[string]bool{}
	source := &granaryv1.DraftSource{
		Name:        draftOfTest + "/sources/1",
		DisplayName: "leave.md",
		SizeBytes:   20,
		MediaType:   "text/markdown",
		Read:        true,
		ChunkCount:  2,
		Effect:      granaryv1.DraftEffect_DRAFT_EFFECT_NEW,
	}
	return &fake{answer: func(req proto.Message) (proto.Message, error) {
		switch r := req.(type) {
		case *granaryv1.CreateDraftRequest:
			return &granaryv1.CreateDraftResponse{Draft: &granaryv1.Draft{Name: draftOfTest}}, nil
		case *granaryv1.GetDraftRequest:
			return &granaryv1.GetDraftResponse{
				Draft: &granaryv1.Draft{
					Name:        draftOfTest,
					SourceCount: 1,
					ExpireTime:  at(0),
					Sources:     []*granaryv1.DraftSource{source},
				},
			}, nil
		case *granaryv1.AddDraftSourceRequest:
			if strings.Contains(r.GetSpec().GetDisplayName(), "bad") {
				return nil, rpcError(t, connect.CodeInvalidArgument, apierror.ReasonRequestInvalid, "it is bad", 0)
			}
			return &granaryv1.AddDraftSourceResponse{Source: source}, nil
		case *granaryv1.PreviewDraftRequest:
			if !reading["preview"] {
				reading["preview"] = true
				return nil, rpcError(t, connect.CodeUnavailable, apierror.ReasonDraftReading, "still being read",
					time.Second)
			}
			res := &granaryv1.PreviewDraftResponse{
				Source:     source,
				ChunkCount: 2,
				Chunking:   &granaryv1.ChunkingConfig{TargetWords: proto.Int32(120), MaxWords: proto.Int32(150)},
				Chunks: []*granaryv1.Chunk{{
					Ordinal:  0,
					Text:     "# Leave\n\nThirty days a year.",
					Headings: []string{"Leave"},
					Page:     1,
				}},
				WordCounts:    []int32{6},
				NextPageToken: "next",
			}
			if r.GetPageToken() != "" {
				res.Chunks, res.NextPageToken = []*granaryv1.Chunk{{Ordinal: 1, Text: "Ask \x1b[31mearly."}}, ""
			}
			return res, nil
		case *granaryv1.EstimateDraftRequest:
			if !reading["estimate"] {
				reading["estimate"] = true
				return &granaryv1.EstimateDraftResponse{PendingCount: 1, Sources: []*granaryv1.DraftSource{source}}, nil
			}
			return &granaryv1.EstimateDraftResponse{
				NewCount:         1,
				ChunkCount:       2,
				WordCount:        7,
				StorageBytes:     20,
				VectorOperations: 1,
				ProcessingTime:   durationpb.New(1234 * time.Millisecond),
				Refused:          true,
				RefusalReason:    "DOCUMENT_LIMIT",
				RefusalMessage:   "it is full",
				Sources:          []*granaryv1.DraftSource{source},
			}, nil
		case *granaryv1.CommitDraftRequest:
			return &granaryv1.CommitDraftResponse{
				Documents: []*granaryv1.CommittedSource{
					{Document: sampleDoc("leave.md-1", queued)},
					{Document: sampleDoc("old.md-1", ready), Duplicate: true},
				},
			}, nil
		}
		return &emptypb.Empty{}, nil
	}}
}

// C3: a preview deletes its draft, however often the server reports that parsing is pending.
func TestC3_PreviewShowsChunksAndLeavesNoDraft(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "leave.md")
	if err := os.WriteFile(file, []byte("# Leave"), 0o600); err != nil {
		t.Fatal(err)
	}
	f := newDraftFake(t)
	url := f.serve(t, false)
	r := granary(t, url, testEnv{}, "doc", "preview", "handbook", file, "--target-words", "90")
	wantCode(t, r, 0)
	wantContains(t, r.stdout, "chunk 1 · page 1 · 6 words · Leave\n# Leave\n\nThirty days a year.\n",
		"chunk 2 · 6 words\nAsk [31mearly.")
	wantContains(t, r.stderr, "chunks: 2 (target 120 words, maximum 150). Preview only: nothing was added.")
	if added := got[*granaryv1.AddDraftSourceRequest](f); len(added) != 1 || string(added[0].GetData()) != "# Leave" ||
		added[0].GetSpec().GetOrigin() == "" {
		t.Errorf("added %v", added)
	}
	if p := got[*granaryv1.PreviewDraftRequest](f); len(p) != 3 || p[0].GetChunking().GetTargetWords() != 90 ||
		p[2].GetPageToken() != "next" {
		t.Errorf("asked %v", p)
	}
	if gone := got[*granaryv1.DeleteDraftRequest](f); len(gone) != 1 || gone[0].GetName() != draftOfTest {
		t.Errorf("deleted %v", gone)
	}
	// A folder gets an estimate, even if one of its files is rejected.
	if err := os.WriteFile(filepath.Join(dir, "bad.md"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	r = granary(t, url, testEnv{}, "doc", "preview", "handbook", dir)
	wantCode(t, r, 1)
	wantContains(t, r.stdout, "1 new, 0 new versions, 0 unchanged", "about 1.23s", "no: DOCUMENT_LIMIT: it is full")
	wantContains(t, r.stderr, "1 of 1 sources are still being parsed",
		"bad.md: REQUEST_INVALID", "1 of 2 sources were not added")
	if gone := got[*granaryv1.DeleteDraftRequest](f); len(gone) != 2 {
		t.Errorf("deleted %v", gone)
	}
}

func TestC3_DraftsAreMadeFilledAndCommitted(t *testing.T) {
	f := newDraftFake(t)
	url := f.serve(t, false)
	r := granary(t, url, testEnv{}, "draft", "create", "handbook", "may", "--keep", "8h")
	wantCode(t, r, 0)
	if c := got[*granaryv1.CreateDraftRequest](f); r.stdout != "d-1\n" || c[0].GetDraftId() != "may" ||
		c[0].GetTtl().AsDuration() != 8*time.Hour || c[0].GetRequestId() == "" {
		t.Errorf("created %v: %q", c, r.stdout)
	}
	r = granary(t, url, testEnv{stdin: "Thirty days."}, "draft", "add", "handbook", "may", "-", "--meta", "team=people")
	wantCode(t, r, 0)
	if a := got[*granaryv1.AddDraftSourceRequest](f); a[0].GetParent() != "knowledgeBases/handbook/drafts/may" ||
		a[0].GetSpec().GetMetadata()["team"] != "people" {
		t.Errorf("added %v", a)
	}
	r = granary(t, url, testEnv{}, "draft", "preview", "handbook", "may")
	wantCode(t, r, 0)
	wantContains(t, r.stdout, "Thirty days a year.")
	r = granary(t, url, testEnv{}, "draft", "show", "handbook", "may")
	wantCode(t, r, 0)
	wantContains(t, r.stdout, "leave.md")
	r = granary(t, url, testEnv{}, "draft", "commit", "handbook", "may", "--max-words", "90")
	wantCode(t, r, 0)
	wantContains(t, r.stdout, "new version  people/leave.md-1", "unchanged    people/old.md-1")
	wantContains(t, r.stderr, "0 added, 1 new versions, 1 unchanged")
	if c := got[*granaryv1.CommitDraftRequest](f); c[0].GetChunking().GetMaxWords() != 90 || c[0].GetRequestId() == "" {
		t.Errorf("committed %v", c)
	}
}
