package llm

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/llm/llmtest"
)

func TestL3_OnlyALocalModelMayReadForLong(t *testing.T) {
	const reading, local = 20*time.Minute + time.Second, "http://127.0.0.1:8080/v1"

	for _, c := range []struct {
		config Config
		waits  time.Duration
		advice string
	}{
		{Config{BaseURL: local}, reading, ""},
		{Config{BaseURL: "http://llama:8080/v1", Model: "gpt-oss-20b"}, reading, ""},
		{Config{BaseURL: "http://192.168.1.7:1234/v1"}, reading, ""},
		{Config{BaseURL: "https://llm.example.com/v1"}, time.Minute, "answers.idle_timeout"},
		{Config{BaseURL: local, Model: "openai/gpt-6-luna"}, time.Minute, "answers.idle_timeout"},
		{Config{BaseURL: local, IdleTimeout: time.Minute}, time.Minute, "answers.idle_timeout"},
		{Config{BaseURL: local, Timeout: 5 * time.Minute}, 5 * time.Minute, "answers.timeout"},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, _ := newTestClient(t, c.config, func(w http.ResponseWriter, r *http.Request, _ llmtest.Request) {
				_ = ctxtime.Sleep(r.Context(), reading)
				llmtest.Whole(w, "At 8.")
			})

			began, lastBeat := time.Now(), time.Now()
			_, err := client.Complete(WithHeartbeat(t.Context(), func() { lastBeat = time.Now() }), question)

			if time.Since(began) != c.waits || (err == nil) != (c.advice == "") ||
				!strings.Contains(fmt.Sprint(err), c.advice) {
				t.Errorf("%s: %v after %v", c.config.BaseURL, err, time.Since(began))
			}
			if time.Since(lastBeat) > heartbeatInterval {
				t.Errorf("no heartbeat for %v", time.Since(lastBeat))
			}
		})
	}
}

func TestL3_TheSpeedIsMeasuredInSecondsAndWithoutTheLoading(t *testing.T) {
	for perSecond, want := range map[int]int{8: 4 << 10, 50: 8 << 10, 100: 16 << 10, 1000: 24 << 10} {
		synctest.Test(t, func(t *testing.T) {
			loading := 4 * time.Second
			client, _ := newTestClient(
				t,
				Config{BaseURL: "http://localhost:8080/v1"},
				func(w http.ResponseWriter, r *http.Request, q llmtest.Request) {
					tokens := len(strings.Fields(q.Messages[0].Content))
					time.Sleep(loading + time.Duration(tokens)*time.Second/time.Duration(perSecond))
					loading = 0
					streamOf(`{"choices":[{"delta":{"content":"OK"},"finish_reason":"length"}]}`)(w, r, q)
				},
			)
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
			defer cancel()

			speed, err := client.MeasureSpeed(ctx)
			if err != nil || ctx.Err() != nil || int(speed+0.5) != perSecond || speed.RecommendedPrompt() != want {
				t.Errorf("%d a second: %s %v", perSecond, speed.Advice(8<<10), err)
			}
			if speed.AllowsChecks(ctx) != (perSecond == 1000) {
				t.Errorf("%d a second: allows checks: %v", perSecond, speed.AllowsChecks(ctx))
			}
		})
	}
}
