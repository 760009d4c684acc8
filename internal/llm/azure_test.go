package llm

import "testing"

func TestTheAddressInAzuresPortalIsAccepted_H4(t *testing.T) {
	const path = "/openai/deployments/chat/chat/completions?api-version=2025-01-01-preview"
	for address, want := range map[string]string{
		"https://a.cognitiveservices.azure.com" + path:              "https://a.cognitiveservices.azure.com/openai/v1",
		"https://a.services.ai.azure.com" + path:                    "https://a.services.ai.azure.com/openai/v1",
		"https://a.openai.azure.com/openai/responses?api-version=1": "https://a.openai.azure.com/openai/v1",

		"https://a.openai.azure.com/openai/deployments/other?api-version=1": "",
		"https://a.openai.azure.com" + path + "&api-key=1":                  "",
		"https://a.openai.azure.com.example.com" + path:                     "",
	} {
		c, err := Config{Provider: OpenAI, BaseURL: address, Model: "chat"}.complete()
		if (err != nil) != (want == "") || err == nil && c.BaseURL != want {
			t.Errorf("%s: got %s, %v", address, c.BaseURL, err)
		}

		body := encodeChat(c, variant{streamUsage: true}, Request{}).(chatRequest)
		if err == nil && (body.Store == nil || *body.Store) {
			t.Errorf("%s may store the passages", address)
		}
	}
}
