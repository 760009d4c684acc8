package llm

import (
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/internal/llm/llmtest"
)

func TestTemperatureAndReasoningEffortAreSettings_L3(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"0.2 <nil>":   func(*Config) {},
		"<nil> <nil>": func(c *Config) { c.Model = "google/gemini-3.5-flash" },
		"0 <nil>":     func(c *Config) { c.Temperature = new(0.0) },
		"0.2 low":     func(c *Config) { c.ReasoningEffort = "low" },
	} {
		s := llmtest.Start(t, "It opens at 8 [2].")
		if _, err := clientOf(t, s, change).Complete(t.Context(), question); err != nil {
			t.Fatal(err)
		}
		sent := decodeObject(t, s.Requests()[0].Body)
		if got := fmt.Sprintf("%v %v", sent["temperature"], sent["reasoning_effort"]); got != want {
			t.Errorf("sent %s, want %s", got, want)
		}
	}

	for _, c := range []Config{{Temperature: new(2.5)}, {Temperature: new(math.NaN())}, {ReasoningEffort: "hard"}} {
		c.Provider, c.Model = OpenAI, "m"
		if c.Check() == nil {
			t.Errorf("%+v is accepted", c)
		}
	}
}

func TestARejectedSettingIsNamedAndNotDropped_L3(t *testing.T) {
	for _, param := range []string{"temperature", "reasoning_effort"} {
		s := llmtest.Start(t, "")
		s.SetHandler(llmtest.RejectWith(400, `{"error":{"code":"unsupported_value","param":"`+param+`"}}`))
		client := clientOf(t, s, func(c *Config) { c.Temperature, c.ReasoningEffort = new(0.5), "max" })

		_, err := client.Complete(t.Context(), question)
		if err == nil || !strings.Contains(err.Error(), "answers."+param) || len(s.Requests()) != 1 {
			t.Errorf("%s: %v after %d requests", param, err, len(s.Requests()))
		}
	}
}

func TestL3_TheRequestIsNegotiatedAgainWhenTheModelChanges(t *testing.T) {
	s := llmtest.Start(t, "It opens at 8 [2].")
	client := clientOf(t, s)
	if _, err := client.Complete(t.Context(), question); err != nil {
		t.Fatal(err)
	}
	s.SetHandler(func(w http.ResponseWriter, _ *http.Request, q llmtest.Request) {
		if q.Stream || q.MaxTokens > 0 {
			http.Error(w, `{"error":{"code":"unsupported_parameter"}}`, http.StatusBadRequest)
			return
		}
		llmtest.Whole(w, "It opens at 9 [2].")
	})
	if got, err := client.Complete(t.Context(), question); err != nil || got.Text != "It opens at 9 [2]." {
		t.Errorf("%q, %v", got.Text, err)
	}
}
