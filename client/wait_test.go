package client_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"

	"granary.dev/granary/client"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// scriptedGenerations answers each call with the next generation.
type scriptedGenerations struct {
	granaryv1connect.UnimplementedKnowledgeBaseServiceHandler
	next chan *granaryv1.Generation
}

func (s scriptedGenerations) GetKnowledgeBase(
	context.Context,
	*granaryv1.GetKnowledgeBaseRequest,
) (*granaryv1.GetKnowledgeBaseResponse, error) {
	return &granaryv1.GetKnowledgeBaseResponse{
		KnowledgeBase: &granaryv1.KnowledgeBase{Generations: []*granaryv1.Generation{<-s.next}},
	}, nil
}

func TestL3_WaitFinalPollsUntilNoVectorsAreInterim(t *testing.T) {
	script := scriptedGenerations{
		next: make(chan *granaryv1.Generation, 3),
	}
	api := connect.NewServer()
	mux := http.NewServeMux()
	for _, g := range []*granaryv1.Generation{{InterimCount: 2}, {}, {InterimCount: 1, WaitReason: "MODEL_MISSING"}} {
		script.next <- g
	}
	close(script.next)
	granaryv1connect.RegisterKnowledgeBaseServiceHandler(api, script)
	connecthttp.Mount(mux, api)
	server := httptest.NewServer(mux)
	defer server.Close()
	granary, err := client.New(server.URL, client.HTTP(server.Client()))
	if err != nil {
		t.Fatal(err)
	}
	kb := granary.KB("handbook")
	if err := kb.WaitFinal(t.Context()); err != nil || len(script.next) != 1 {
		t.Errorf("error %v with %d states left, want 1", err, len(script.next))
	}
	if err := kb.WaitFinal(t.Context()); client.Reason(err) != "MODEL_MISSING" {
		t.Errorf("without the model: %v", err)
	}
}
