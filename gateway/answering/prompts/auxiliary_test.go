package prompts

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/llm/llmtest"
)

// slowWriter has a local model that takes so long for any reply.
func slowWriter(t *testing.T, takes time.Duration, reply string) (*Writer, *llmtest.Transport) {
	s := &llmtest.Transport{Serve: func(w http.ResponseWriter, r *http.Request, _ llmtest.Request) {
		_ = ctxtime.Sleep(r.Context(), takes)
		llmtest.Whole(w, reply)
	}}
	return writer(t, &llmtest.Server{URL: "http://localhost:8080/v1"}, func(c *llm.Config) {
		c.TenantTransport, c.MaxTokens = s, 16000
	}), s
}

func TestL3_ARewriteIsNotAbandonedAgainAndAgain(t *testing.T) {
	for takes, want := range map[time.Duration]int{time.Minute: 4, 5 * time.Minute: 1} {
		synctest.Test(t, func(t *testing.T) {
			w, s := slowWriter(t, takes, `["canteen on Sundays"]`)
			for range 4 {
				w.Plan(t.Context(), conversation("When does the canteen open?", "And on Sundays?"))
				time.Sleep(15 * time.Minute)
			}

			if len(s.Requests) != want {
				t.Errorf("%d calls that take %v, want %d", len(s.Requests), takes, want)
			}
		})
	}
}

func TestL6_SQLGetsTheTimeAndTheTokensOfAnAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := slowWriter(t, 5*time.Minute, "SELECT 1")
		if got := w.WriteSQL(t.Context(), hours, SQLRequest{}); got.Query == "" || s.Requests[0].MaxTokens != 16000 {
			t.Errorf("%+v within %d tokens", got, s.Requests[0].MaxTokens)
		}
	})
}

func TestL6_ResearchFitsAHighLimitIntoASmallBudget(t *testing.T) {
	w, s := slowWriter(t, 0, done)

	found, err := w.Research(t.Context(), Question{Text: "Why?", Usage: &llm.Usage{Allowance: 5000}}, &recordingBox{})
	if err != nil || found.Limit != "" || s.Requests[0].MaxTokens >= 5000 {
		t.Errorf("%+v, %v", found, err)
	}
}
