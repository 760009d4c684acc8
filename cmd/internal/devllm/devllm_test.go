package devllm

import (
	"net/url"
	"testing"
)

func TestTheEnvironmentCompletesTheSettings_M5(t *testing.T) {
	for _, c := range []struct {
		env       string
		set, want LLM
	}{
		{env: ""},
		{env: "OLLAMA_HOST=gpu"},
		{env: "OPENAI_MODEL=m"},
		{env: "OPENAI_BASE_URL=http://proxy/v1"},
		{set: LLM{Model: "m"}, want: LLM{Model: "m"}},
		{env: "OPENAI_API_KEY=k", want: LLM{"openai", "", defaultOpenAIModel, "k"}},
		{
			env:  "OPENAI_API_KEY=k&OPENAI_BASE_URL=http://proxy/v1&OPENAI_MODEL=m",
			want: LLM{"openai", "http://proxy/v1", "m", "k"},
		},
		{"OPENAI_API_KEY=k", LLM{URL: "http://other/v1", Model: "m"}, LLM{"openai", "http://other/v1", "m", ""}},
		{"OPENAI_API_KEY=k", LLM{Provider: "ollama", Model: "m"}, LLM{"ollama", "", "m", ""}},
		{"OLLAMA_HOST=gpu", LLM{Model: "m"}, LLM{"ollama", "http://gpu:11434/v1", "m", ""}},
		{env: "OLLAMA_HOST=https://gpu/&OLLAMA_MODEL=m", want: LLM{"ollama", "https://gpu/v1", "m", ""}},
	} {
		env, _ := url.ParseQuery(c.env)
		if got := Complete(c.set, env.Get); got != c.want {
			t.Errorf("%+v with %s: %+v, want %+v", c.set, c.env, got, c.want)
		}
	}
}
