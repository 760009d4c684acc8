package embed

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// Service is a kind of embedding service: what its requests and answers look like.
type Service string

// The services. Those without a form of their own speak that of OpenAI.
const (
	OpenAI Service = "openai" // and everything that is compatible with it
	Azure  Service = "azure"
	Ollama Service = "ollama"
	VLLM   Service = "vllm"
	TEI    Service = "tei"
	Voyage Service = "voyage"
	Jina   Service = "jina"
	Cohere Service = "cohere"
)

// Services are all kinds, as people name them.
func Services() []Service {
	return []Service{OpenAI, Azure, Ollama, VLLM, TEI, Voyage, Jina, Cohere}
}

// addresses are where services are unless somebody says otherwise.
var addresses = map[Service]string{
	Ollama: "http://localhost:11434/v1",
	Voyage: "https://api.voyageai.com/v1",
	Jina:   "https://api.jina.ai/v1",
	Cohere: "https://api.cohere.com/v2",
}

// azureVersion is the newest version of Azure's API that is not a preview.
const azureVersion = "2024-10-21"

// told returns the service that an address tells, where it has to be asked in a form of its
// own to answer at all.
func (s Service) told(address *url.URL) Service {
	host := address.Hostname()
	azure := strings.HasSuffix(host, ".openai.azure.com") || strings.HasSuffix(host, ".cognitiveservices.azure.com")
	switch {
	case s != OpenAI:
		return s
	case azure && !strings.HasSuffix(strings.TrimSuffix(address.Path, "/"), "/v1"): // which is OpenAI's form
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

// role is what a text is embedded as: models for retrieval tell questions from passages.
type role uint8

const (
	passage role = iota
	query
)

// roles are the names that services have for them, passages first.
var roles = map[Service][2]string{
	Voyage: {"document", "query"},
	Jina:   {"retrieval.passage", "retrieval.query"},
	Cohere: {"search_document", "search_query"},
}

// embeddingRequest has the fields of all services. None is asked to cut long texts off:
// one that is refused is embedded in parts, and nothing of it is lost.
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

// form is what a service turned out to want.
type form struct {
	plain   bool // no encoding_format
	shorten bool // vectors are longer than configured unless their length is asked for
}

// body is the request for texts, in the service's form.
func (c *RemoteConfig) body(texts []string, as role, f form) ([]byte, error) {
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
		Index     int     `json:"index"`
		Embedding numbers `json:"embedding"`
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
		if len(v) != len(out[0]) || !unit(v) {
			return nil, errors.New("a vector is zero, is not finite, or has inconsistent dimensions")
		}
	}
	return out, nil
}
