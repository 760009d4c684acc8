package llm

import (
	"encoding/json"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/service"
)

func TestOpenAIIsToldNotToStoreAChat_L3(t *testing.T) {
	variants := newChatAPI(&service.Client{}).variants
	for _, c := range []struct {
		url, model string
		want       int // variants with the field
	}{
		{"https://api.openai.com/v1", "any", len(variants)},
		{"https://acme.openai.azure.com/openai/v1", "any", len(variants)},
		{"https://proxy.example.com/v1", "openai/gpt-6-luna", 2},
		{"https://proxy.example.com/v1", "gpt-oss", 0},
	} {
		got := 0
		for _, v := range variants {
			body, _ := json.Marshal(encodeChat(Config{BaseURL: c.url, Model: c.model}, v, Request{}))
			got += strings.Count(string(body), `"store":false`)
		}
		if got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}
