package embed

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// Service is a type of embedding service, which determines the wire format.
type Service string

// The services. Those without their own format use OpenAI's.
const (
	OpenAI Service = "openai" // and any compatible service
	Azure  Service = "azure"
	Ollama Service = "ollama"
	VLLM   Service = "vllm"
	TEI    Service = "tei"
	Voyage Service = "voyage"
	Jina   Service = "jina"
	Cohere Service = "cohere"
)

// Services lists the services by their configuration names.
func Services() []Service {
	return []Service{OpenAI, Azure, Ollama, VLLM, TEI, Voyage, Jina, Cohere}
}

// defaultURLs holds the default base URL of each service.
var defaultURLs = map[Service]string{
	Ollama: "http://localhost:11434/v1",
	Voyage: "https://api.voyageai.com/v1",
	Jina:   "https://api.jina.ai/v1",
	Cohere: "https://api.cohere.com/v2",
}

// azureVersion is the newest version of Azure's API that is not a preview.
const azureVersion = "2024-10-21"

// detectFromURL infers the service from its URL, for services that only accept their own format.
func (s Service) detectFromURL(address *url.URL) Service {
	host := address.Hostname()
	azure := strings.HasSuffix(host, ".openai.azure.com") || strings.HasSuffix(host, ".cognitiveservices.azure.com")
	switch {
	case s != OpenAI:
		return s
	case azure && !strings.HasSuffix(strings.TrimSuffix(address.Path, "/"), "/v1"): // /v1 is Azure's OpenAI-compatible API
		return Azure
	case host == "api.voyageai.com":
		return Voyage
	}
	return s
}

// endpoint returns the address that requests go to.
func (c *RemoteConfig) endpoint(base *url.URL) string {
	u := *base
	u.Path = strings.TrimSuffix(u.Path, "/")
	switch {
	case c.Service == Cohere:
		u.Path += "/embed"
	case c.Service == Azure && !strings.HasSuffix(u.Path, "/v1"):
		if !strings.Contains(u.Path, "/deployments/") {
			u.Path = strings.TrimSuffix(u.Path, "/openai") + "/openai/deployments/" + c.Model
		}
		u.Path = strings.TrimSuffix(u.Path, "/embeddings") + "/embeddings"
		q := u.Query()
		if c.APIVersion != "" || q.Get("api-version") == "" {
			q.Set("api-version", cmp.Or(c.APIVersion, azureVersion))
		}
		u.RawQuery = q.Encode()
	default:
		u.Path += "/embeddings"
	}
	return u.String()
}

// role distinguishes queries from passages, which retrieval models embed differently.
type role uint8

const (
	passage role = iota
	query
)

// roles holds each service's names for the roles, passage first.
var roles = map[Service][2]string{
	Voyage: {"document", "query"},
	Jina:   {"retrieval.passage", "retrieval.query"},
	Cohere: {"search_document", "search_query"},
}

// embeddingRequest has the fields of all services. Truncation is never requested: a rejected long
// text is embedded in parts, so nothing is lost.
type embeddingRequest struct {
	Model      string   `json:"model"`
	Input      []string `json:"input,omitempty"`
	Encoding   string   `json:"encoding_format,omitempty"`
	Dimensions int      `json:"dimensions,omitempty"`

	Task string `json:"task,omitempty"` // Jina

	InputType       string `json:"input_type,omitempty"` // Voyage, Cohere
	OutputDimension int    `json:"output_dimension,omitempty"`
	Truncation      *bool  `json:"truncation,omitempty"` // Voyage

	Texts    []string `json:"texts,omitempty"` // Cohere
	Types    []string `json:"embedding_types,omitempty"`
	Truncate string   `json:"truncate,omitempty"`
}

// requestVariant holds the request options negotiated with a service.
type requestVariant struct {
	plain   bool // omit encoding_format
	shorten bool // request the dimension explicitly, because the default is larger
}

// body encodes a request in the service's format.
func (c *RemoteConfig) body(texts []string, as role, f requestVariant) ([]byte, error) {
	r := embeddingRequest{Model: c.Model, Input: texts}
	length := 0
	if f.shorten {
		length = c.Dims
	}
	name := roles[c.Service][as]
	switch c.Service {
	case Voyage:
		r.InputType, r.OutputDimension, r.Truncation = name, length, new(bool)
	case Cohere:
		r.Input, r.Texts = nil, texts
		r.InputType, r.OutputDimension, r.Types, r.Truncate = name, length, []string{"float"}, "NONE"
	case Jina:
		r.Task, r.Dimensions = name, length
	default:
		r.Dimensions = length
		if !f.plain {
			r.Encoding = "float"
		}
	}
	return json.Marshal(r)
}

type embeddingResponse struct {
	Data []struct {
		Index     int        `json:"index"`
		Embedding jsonVector `json:"embedding"`
	} `json:"data"`
	Embeddings struct { // Cohere
		Float [][]float32 `json:"float"`
	} `json:"embeddings"`
}

// vectors reads n vectors of one length, in the order of the texts.
func (c *RemoteConfig) vectors(data []byte, n int) ([][]float32, error) {
	var answer embeddingResponse
	if err := json.Unmarshal(data, &answer); err != nil {
		return nil, err
	}
	out := answer.Embeddings.Float
	if c.Service != Cohere {
		out = make([][]float32, len(answer.Data))
		for _, item := range answer.Data {
			if item.Index < 0 || item.Index >= len(out) || out[item.Index] != nil {
				return nil, fmt.Errorf("index %d is out of range or duplicated", item.Index)
			}
			out[item.Index] = item.Embedding
		}
	}
	if len(out) != n {
		return nil, fmt.Errorf("%d vectors for %d texts", len(out), n)
	}
	for _, v := range out {
		if len(v) != len(out[0]) || !normalize(v) {
			return nil, errors.New("a vector is zero, is not finite, or has inconsistent dimensions")
		}
	}
	return out, nil
}
