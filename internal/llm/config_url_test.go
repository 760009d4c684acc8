package llm

import "testing"

func TestM6_OllamasAddressNeedsNoPath(t *testing.T) {
	for given, want := range map[string]string{
		"http://gpu:11434":       "http://gpu:11434/v1",
		"http://gpu:11434/":      "http://gpu:11434/v1",
		"http://gpu:11434/v1/":   "http://gpu:11434/v1",
		"http://gpu:11434/other": "http://gpu:11434/other",
		"https://proxy.example":  "https://proxy.example",
	} {
		got, err := Config{Provider: Ollama, Model: "small", BaseURL: given}.URL()
		if err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", given, got, err, want)
		}
	}
}

func TestL9_OllamaIsRecognizedByItsAddress(t *testing.T) {
	for url, want := range map[string]Provider{"http://127.0.0.1:11434/v1": Ollama, "http://127.0.0.1:8000/v1": OpenAI} {
		c, err := Config{Provider: OpenAI, BaseURL: url, Model: "m"}.complete()
		if err != nil || c.Provider != want || c.MaxPrompt != DefaultMaxPrompt(OpenAI) {
			t.Errorf("%s is %s with %d bytes: %v", url, c.Provider, c.MaxPrompt, err)
		}
	}
}
