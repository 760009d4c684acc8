package chat

import (
	"cmp"
	"net/http"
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
	list := struct {
		Object string  `json:"object"`
		Data   []model `json:"data"`
	}{"list", []model{}}
	for page := ""; ; {
		got, err := s.kbs.ListKnowledgeBases(r.Context(), &v1.ListKnowledgeBasesRequest{
			PageSize:  pageSize,
			PageToken: page,
		})
		if err != nil {
			wire.Fail(w, err)
			return
		}
		for _, k := range got.GetKnowledgeBases() {
			list.Data = append(list.Data, modelOf(k))
		}
		if page = got.GetNextPageToken(); page == "" {
			wire.Answer(w, http.StatusOK, list)
			return
		}
	}
}

func (s server) model(w http.ResponseWriter, r *http.Request) {
	got, err := s.kbs.GetKnowledgeBase(r.Context(), &v1.GetKnowledgeBaseRequest{Name: r.PathValue("model")})
	if err != nil {
		wire.Fail(w, err)
		return
	}
	wire.Answer(w, http.StatusOK, modelOf(got.GetKnowledgeBase()))
}
