package llm

import (
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/internal/llm/llmtest"
)

// The errors of this file follow Anthropic's documentation and reports of its users. The service itself was not called.
func anthropicError(status int, kind, message, more string) llmtest.Handler {
	return llmtest.RejectWith(status, `{"type":"error","error":{"type":"`+kind+`","message":"`+message+`"`+more+`}}`)
}

func TestL6_AnAccountsProblemIsNamedAfterOneCall(t *testing.T) {
	const spendCap = `,"details":{"error_code":"enforced_spend_limit_reached"}`
	for advice, reject := range map[string]llmtest.Handler{
		"no credit or quota left":  anthropicError(http.StatusTooManyRequests, "rate_limit_error", "Monthly cap.", spendCap),
		"belongs to one workspace": anthropicError(http.StatusBadRequest, "invalid_request_error", "Send anthropic-workspace-id.", ""),
	} {
		client, s := newTestClient(t, Config{Provider: Anthropic}, reject)
		_, err := client.Complete(t.Context(), Request{Messages: NewMessages("Be brief.", "When?")})
		if err == nil || !strings.Contains(err.Error(), advice) || len(s.Requests) != 1 {
			t.Errorf("after %d calls: %v, want %q", len(s.Requests), err, advice)
		}
	}
}

func TestL6_ThinkingIsSwitchedOffAsFarAsTheModelAllows(t *testing.T) {
	reply := streamOf(messageStart, blockStart(0, `{"type":"text","text":"May."}`), messageEnd("end_turn"))

	for accepted, calls := range map[string]int{`"disabled"`: 1, `"between_tools"`: 2, `"effort":"low"`: 3} {
		client, s := newTestClient(t, Config{Provider: Anthropic, ReasoningEffort: "none"},
			func(w http.ResponseWriter, r *http.Request, q llmtest.Request) {
				if strings.Contains(string(q.Body), accepted) {
					reply(w, r, q)
					return
				}
				anthropicError(
					http.StatusBadRequest,
					"invalid_request_error",
					"This model lacks that thinking.type.",
					"",
				)(
					w,
					r,
					q,
				)
			})

		mustComplete(t, client, Request{Messages: NewMessages("Be brief.", "When?")})
		first := len(s.Requests)
		mustComplete(t, client, Request{Messages: NewMessages("Be brief.", "When?")})
		if first > 2*calls-1 || len(s.Requests) != first+1 {
			t.Errorf("%s took %d calls, and then %d", accepted, first, len(s.Requests)-first)
		}
	}
}
