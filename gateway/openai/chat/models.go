package chat

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/openai/conversation"
	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Adapter serves the routes. publicURL is the gateway's.
func Adapter(publicURL string) inprocess.Adapter {
	return inprocess.Adapter{Protocol: "openai", Routes: func(api *connect.Client) map[string]http.Handler {
		s := server{
			api:       conversation.NewAPI(api),
			kbs:       granaryv1connect.NewKnowledgeBaseServiceClient(api),
			publicURL: publicURL,
		}
		return map[string]http.Handler{
			"GET /v1/models":            http.HandlerFunc(s.models),
			"GET /v1/models/{model}":    http.HandlerFunc(s.model),
			"POST /v1/chat/completions": http.HandlerFunc(s.complete),
		}
	}}
}

type server struct {
	api conversation.API
	kbs granaryv1connect.KnowledgeBaseServiceClient

	publicURL string
}

// model is a knowledge base. Open WebUI shows the name.
type model struct {
	ID      string `json:"id"`
	Object  string `json:"object"`
	Created int64  `json:"created"`
	Owner   string `json:"owned_by"`
	Name    string `json:"name"`
}

func modelOf(k *v1.KnowledgeBase) model {
	id := strings.TrimPrefix(k.GetName(), "knowledgeBases/")
	return model{
		ID:      id,
		Object:  "model",
		Created: k.GetCreateTime().GetSeconds(),
		Owner:   "granary",
		Name:    cmp.Or(k.GetDisplayName(), id),
	}
}

// pageSize is how many knowledge bases one call lists.
const pageSize = 1000

func (s server) models(w http.ResponseWriter, r *http.Request) {
	all, err := s.listModels(r.Context())
	if err != nil {
		wire.Fail(w, err)
		return
	}

	wire.Answer(w, http.StatusOK, struct {
		Object string  `json:"object"`
		Data   []model `json:"data"`
	}{"list", all})
}

func (s server) listModels(ctx context.Context) ([]model, error) {
	all := []model{}
	for page := ""; ; {
		got, err := s.kbs.ListKnowledgeBases(ctx, &v1.ListKnowledgeBasesRequest{PageSize: pageSize, PageToken: page})
		if err != nil {
			return nil, err
		}

		for _, k := range got.GetKnowledgeBases() {
			all = append(all, modelOf(k))
		}
		if page = got.GetNextPageToken(); page == "" {
			return all, nil
		}
	}
}

func (s server) model(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("model")
	got, err := s.kbs.GetKnowledgeBase(r.Context(), &v1.GetKnowledgeBaseRequest{Name: id})
	if err == nil {
		wire.Answer(w, http.StatusOK, modelOf(got.GetKnowledgeBase()))
		return
	}

	// A key that acts for a member may list knowledge bases, but not read their settings.
	if connect.CodeOf(err) == connect.CodePermissionDenied {
		all, _ := s.listModels(r.Context())
		if at := slices.IndexFunc(all, func(m model) bool { return m.ID == id }); at >= 0 {
			wire.Answer(w, http.StatusOK, all[at])
			return
		}
	}
	wire.Fail(w, err)
}
