package answers

import (
	"context"
	"sync"

	"granary.dev/granary/internal/llm"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// repeatProgress makes an answer repeat its latest queries while it waits for the LLM, because proxies close idle
// connections. Every client that asks for progress knows that message. The answer must use both results.
func repeatProgress(
	ctx context.Context,
	question string,
	send func(*v1.AskResponse) error,
) (context.Context, func(*v1.AskResponse) error) {
	var mu sync.Mutex
	queries := []string{question}

	ctx = llm.WithHeartbeat(ctx, func() {
		mu.Lock()
		defer mu.Unlock()
		_ = send(&v1.AskResponse{Queries: queries}) // a broken connection also ends the context
	})

	return ctx, func(m *v1.AskResponse) error {
		mu.Lock()
		defer mu.Unlock()

		if len(m.GetQueries()) > 0 {
			queries = m.GetQueries()
		}
		return send(m)
	}
}
