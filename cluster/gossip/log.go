package gossip

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
)

const (
	// At most warnBurst of memberlist's lines per warnEvery are logged as warnings, and the rest as Debug, so that junk
	// packets cannot flood the log.
	warnBurst = 5
	warnEvery = 10 * time.Second
	maxLine   = 300
)

// libraryLog converts memberlist's lines to log records. Its Info becomes Debug, because this package logs member
// changes itself.
type libraryLog struct {
	log *slog.Logger
	now func() time.Time

	mu    sync.Mutex
	since time.Time
	warns int
	ended bool
}

// quiet suppresses warnings during shutdown, when failures are expected.
func (l *libraryLog) quiet() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ended = true
}

// Write logs one line.
func (l *libraryLog) Write(p []byte) (int, error) {
	level, text := slog.LevelDebug, strings.TrimSpace(string(bytes.TrimSpace(p)))
	if tag, rest, ok := strings.Cut(text, "] "); ok && strings.HasPrefix(tag, "[") {
		text = rest
		if (tag == "[ERR" || tag == "[ERROR" || tag == "[WARN") && l.mayWarn() {
			level = slog.LevelWarn
		}
	}
	l.log.LogAttrs(context.Background(), level, "gossip: memberlist log", slog.String("text", redactPayload(text)))
	return len(p), nil
}

// redactPayload removes message content that a line quotes.
func redactPayload(text string) string {
	text = strings.TrimPrefix(text, "memberlist: ")
	for _, before := range []string{" meta:(", " unacceptable label "} {
		text, _, _ = strings.Cut(text, before)
	}
	if len(text) > maxLine {
		text = strings.ToValidUTF8(text[:maxLine], "") + "…"
	}
	return text
}

func (l *libraryLog) mayWarn() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := l.now(); now.Sub(l.since) >= warnEvery {
		l.since, l.warns = now, 0
	}
	l.warns++
	return l.warns <= warnBurst && !l.ended
}
