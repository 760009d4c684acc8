package cli

import (
	"testing"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A document can be given by its display name if that is unique. An id takes precedence.
func TestDocumentsByName(t *testing.T) {
	docs := []*granaryv1.Document{
		{Name: "knowledgeBases/hall/documents/a-1", DisplayName: "a.md"},
		{Name: "knowledgeBases/hall/documents/b-1", DisplayName: "b.md"},
		{Name: "knowledgeBases/hall/documents/b-2", DisplayName: "b.md"},
		{Name: "knowledgeBases/hall/documents/a.md", DisplayName: "c.md"},
	}
	f := &fake{answer: func(req proto.Message) (proto.Message, error) {
		switch r := req.(type) {
		case *granaryv1.GetDocumentRequest:
			for _, d := range docs {
				if d.GetName() == r.GetName() {
					return &granaryv1.GetDocumentResponse{Document: d}, nil
				}
			}
			return nil, rpcError(t, connect.CodeNotFound, "DOCUMENT_NOT_FOUND", "no such document", 0)
		case *granaryv1.ListDocumentsRequest:
			return &granaryv1.ListDocumentsResponse{Documents: docs}, nil // like a server that ignores the filter
		}
		t.Errorf("unexpected %T", req)
		return nil, rpcError(t, connect.CodeInternal, "", "", 0)
	}}
	server := f.serve(t, false)
	for arg, want := range map[string]string{"a.md": "documents/a.md", "c.md": "documents/a.md", "b-2": "documents/b-2"} {
		r := granary(t, server, testEnv{}, "doc", "get", "hall", arg)
		wantCode(t, r, cmdutil.ExitOK)
		wantContains(t, r.stdout, want)
	}
	r := granary(t, server, testEnv{}, "doc", "get", "hall", "b.md")
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "DOCUMENT_AMBIGUOUS", "b-1, b-2")
	wantContains(t, granary(t, server, testEnv{}, "doc", "get", "hall", "none.md").stderr, "DOCUMENT_NOT_FOUND")
}
