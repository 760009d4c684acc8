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

// ollamaPort is Ollama's default port.
const ollamaPort = "11434"

// detectFromURL infers the service from its URL, for services that need their own format.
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
	case address.Port() == ollamaPort:
		return Ollama
	}
	return s
}

// nativePaths holds the native API of the services whose OpenAI-compatible API truncates long texts
// without notice.
var nativePaths = map[Service]string{Ollama: "/api/embed", TEI: "/embed"}

// nativeEndpoint returns the address of the native API beside a compatible endpoint, or "".
func (s Service) nativeEndpoint(endpoint string) string {
	if nativePaths[s] == "" {
		return ""
	}
	return strings.TrimSuffix(strings.TrimSuffix(endpoint, "/embeddings"), "/v1") + nativePaths[s]
}

// endpoint returns the address that requests go to, unless the service has a native API.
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

// roleName returns the service's name for a role, or "" if it has none.
func (c *RemoteConfig) roleName(as role) string {
	if task := [...]string{passage: c.PassageTask, query: c.QueryTask}[as]; task != "" {
		return task
	}
	name := roles[c.Service][as]
	if c.Service == Jina && strings.Contains(c.Model, "jina-code-embeddings") { // these have no retrieval task
		return strings.Replace(name, "retrieval", "nl2code", 1)
	}
	return name
}

// embeddingRequest has the fields of all services. Truncation is never requested: a rejected long
// text is embedded in parts, so nothing is lost.
type embeddingRequest struct {
	Model      string   `json:"model,omitempty"`
	Input      []string `json:"input,omitempty"`
	Encoding   string   `json:"encoding_format,omitempty"`
	Dimensions int      `json:"dimensions,omitempty"`

	Task string `json:"task,omitempty"` // Jina

	InputType       string `json:"input_type,omitempty"` // Voyage, Cohere
	OutputDimension int    `json:"output_dimension,omitempty"`
	Truncation      *bool  `json:"truncation,omitempty"` // Voyage

	Texts []string `json:"texts,omitempty"` // Cohere
	Types []string `json:"embedding_types,omitempty"`

	Inputs   []string `json:"inputs,omitempty"`   // TEI
	Truncate any      `json:"truncate,omitempty"` // a string for Cohere, a boolean for Ollama and TEI
}

// requestVariant holds the request options negotiated with a service.
type requestVariant struct {
	native   bool // use the API in nativePaths
	encoding vectorEncoding
	shorten  bool // request the dimension explicitly, because the default is larger
	// outputDimension names it as Mistral does, whose API is otherwise OpenAI's.
	outputDimension bool
}

// vectorEncoding is the encoding_format of a request. A response may have either encoding, whichever was requested.
type vectorEncoding uint8

// The encodings, in the order in which they are tried.
const (
	encodingBase64 vectorEncoding = iota
	encodingFloat
	encodingOmitted
)

// encodingFormat returns the value of encoding_format in a variant, or "" if the request has none.
func (c *RemoteConfig) encodingFormat(f requestVariant) string {
	switch {
	case f.native || c.Service == Cohere || c.Service == Jina:
		return ""
	case f.encoding == encodingBase64:
		return "base64"
	case f.encoding == encodingFloat && c.Service != Voyage: // Voyage has no name for its default
		return "float"
	}
	return ""
}

// body encodes a request in the service's format.
func (c *RemoteConfig) body(texts []string, as role, f requestVariant) ([]byte, error) {
	r := embeddingRequest{Model: c.Model, Input: texts, Encoding: c.encodingFormat(f)}
	length := 0
	if f.shorten {
		length = c.Dims
	}
	name := c.roleName(as)
	switch {
	case f.native && c.Service == TEI:
		r = embeddingRequest{Inputs: texts, Dimensions: length, Truncate: false}
	case f.native:
		r.Dimensions, r.Truncate = length, false
	case c.Service == Voyage:
		r.InputType, r.OutputDimension, r.Truncation = name, length, new(bool)
	case c.Service == Cohere:
		r.Input, r.Texts = nil, texts
		r.InputType, r.OutputDimension, r.Types, r.Truncate = name, length, []string{"float"}, "NONE"
	case c.Service == Jina:
		r.Task, r.Dimensions = name, length
	case f.outputDimension:
		r.OutputDimension = length
	default:
		r.Dimensions = length
	}
	return json.Marshal(r)
}

// decodeVectors decodes a response in the service's format, in the order of the texts.
func (c *RemoteConfig) decodeVectors(data []byte, f requestVariant) ([][]float32, error) {
	switch {
	case f.native && c.Service == TEI:
		var response []vectorRef
		vectors, err := unmarshalVectors(data, &response)
		return vectors.resolve(response), err
	case f.native:
		var response struct{ Embeddings []vectorRef }
		vectors, err := unmarshalVectors(data, &response)
		return vectors.resolve(response.Embeddings), err
	case c.Service == Cohere:
		var response struct{ Embeddings struct{ Float []vectorRef } }
		vectors, err := unmarshalVectors(data, &response)
		return vectors.resolve(response.Embeddings.Float), err
	}
	var response struct {
		Data []struct {
			Index     int
			Embedding vectorRef
		}
	}
	vectors, err := unmarshalVectors(data, &response)
	if err != nil {
		return nil, err
	}
	refs := make([]vectorRef, len(response.Data))
	for _, item := range response.Data {
		if item.Index < 0 || item.Index >= len(refs) || refs[item.Index] != nil {
			return nil, fmt.Errorf("index %d is out of range or duplicated", item.Index)
		}
		refs[item.Index] = item.Embedding
	}
	return vectors.resolve(refs), nil
}

// vectors reads n vectors of one length, in the order of the texts.
func (c *RemoteConfig) vectors(data []byte, n int, f requestVariant) ([][]float32, error) {
	out, err := c.decodeVectors(data, f)
	if err != nil {
		return nil, err
	}
	if len(out) != n {
		return nil, fmt.Errorf("%d vectors for %d texts", len(out), n)
	}
	for _, v := range out {
		if len(v) != len(out[0]) || !Normalize(v) {
			return nil, errors.New("a vector is zero, is not finite, or has inconsistent dimensions")
		}
	}
	return out, nil
}
