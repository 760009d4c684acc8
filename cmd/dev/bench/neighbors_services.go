package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/internal/ctxtime"
)

const (
	// slowWord marks the queries for which the embedding service takes a second.
	slowWord = "sluggish"
	// quotaTexts is how many texts a limited embedding service accepts in a second, and at once.
	quotaTexts = 600

	answerWords    = 25
	answerWordTime = 20 * time.Millisecond
)

func delaySlowQueries(texts []string) {
	if strings.HasPrefix(texts[0], slowWord) {
		time.Sleep(time.Second)
	}
}

// embeddingQuota is the token bucket of an embedding service, which all tenants share.
type embeddingQuota struct {
	mu       sync.Mutex
	isOn     bool
	left     float64
	filledAt time.Time
	refused  int
}

func (q *embeddingQuota) admits(texts int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	if !q.isOn {
		return true
	}

	q.left, q.filledAt = min(quotaTexts, q.left+quotaTexts*time.Since(q.filledAt).Seconds()), time.Now()
	if q.left < float64(texts) {
		q.refused++
		return false
	}
	q.left -= float64(texts)
	return true
}

// enforce turns the limit on, until lift is called.
func (q *embeddingQuota) enforce() (lift func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.isOn, q.refused = true, 0

	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.isOn = false
		note("The embedding service refused %d requests.", q.refused)
	}
}

// startLLM starts a simulated LLM, and returns the setting that selects it.
func (e *env) startLLM() string {
	llm := httptest.NewServer(http.HandlerFunc(streamAnswer))
	e.onExit(func() error { llm.Close(); return nil })
	return fmt.Sprintf("answers: {provider: openai, url: %q, model: given}\n", llm.URL)
}

// streamAnswer implements OpenAI's chat completions.
func streamAnswer(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("Content-Type", "text/event-stream")
	send := func(event string) {
		_, _ = fmt.Fprintf(w, "data: %s\n\n", event)
		_ = http.NewResponseController(w).Flush()
	}

	for i := 0; i < answerWords && ctxtime.Sleep(r.Context(), answerWordTime) == nil; i++ {
		send(`{"choices":[{"delta":{"content":"sturdy "}}]}`)
	}
	send(`{"choices":[{"delta":{"content":"[1]."},"finish_reason":"stop"}]}`)
	send("[DONE]")
}
