package openai

import (
	"net/http"
	"time"
)

// readTime is the idle timeout of a client that reads a long response.
const readTime = 30 * time.Second

// body streams a long response. Once it has begun, an error can only abort it.
type body struct{ w http.ResponseWriter }

func (b *body) header(mediaType string) {
	b.w.Header().Set("Content-Type", mediaType)
	b.w.WriteHeader(http.StatusOK)
}

func (b *body) write(pieces ...[]byte) {
	// It fails only on a writer without deadlines, as in tests.
	_ = http.NewResponseController(b.w).SetWriteDeadline(time.Now().Add(readTime))
	for _, p := range pieces {
		if _, err := b.w.Write(p); err != nil {
			b.abort()
		}
	}
}

// abort aborts the connection, so that the client sees a truncated response.
func (b *body) abort() {
	panic(http.ErrAbortHandler) //nolint:forbidigo // what it is for
}
