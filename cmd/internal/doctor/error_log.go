package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

const maxLogEntries = 200

// ErrorLog counts a node's recent warnings and errors by kind. It keeps their messages, which are constants, and
// the classes of their errors. It drops all attributes, because those can quote names, queries and documents.
// The zero value is ready to use.
type ErrorLog struct {
	mu      sync.Mutex
	entries map[logKind]logEntry
}

type logKind struct {
	Level   slog.Level `json:"level"`
	Message string     `json:"message"`
	Cause   string     `json:"cause,omitempty"`
}

type logEntry struct {
	logKind
	Count int64     `json:"count"`
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
}

func byLast(a, b logEntry) int { return a.Last.Compare(b.Last) }

// Watch returns a logger that also writes to l.
func (l *ErrorLog) Watch(log *slog.Logger) *slog.Logger {
	return slog.New(slog.NewMultiHandler(log.Handler(), logHandler{l}))
}

type logHandler struct{ *ErrorLog }

func (logHandler) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }
func (h logHandler) WithAttrs([]slog.Attr) slog.Handler             { return h }
func (h logHandler) WithGroup(string) slog.Handler                  { return h }

func (h logHandler) Handle(_ context.Context, r slog.Record) error {
	kind := logKind{Level: r.Level, Message: r.Message}
	for attr := range r.Attrs {
		if err, ok := attr.Value.Any().(error); ok {
			kind.Cause = describeError(err)
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.entries == nil {
		h.entries = make(map[logKind]logEntry)
	}
	e, known := h.entries[kind]
	if !known {
		e = logEntry{logKind: kind, First: r.Time}
	}
	e.Count, e.Last = e.Count+1, r.Time
	if h.entries[kind] = e; len(h.entries) > maxLogEntries {
		delete(h.entries, slices.MinFunc(slices.Collect(maps.Values(h.entries)), byLast).logKind)
	}
	return nil
}

func (l *ErrorLog) writeJSON(w io.Writer) error {
	l.mu.Lock()
	entries := slices.AppendSeq([]logEntry{}, maps.Values(l.entries))
	l.mu.Unlock()
	slices.SortFunc(entries, byLast)
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(entries)
}

type sqlError interface {
	error
	SQLState() string
}

// describeError returns the reasons and codes in an error's chain. It omits the error's text, which may quote
// data.
func describeError(err error) string {
	var parts []string
	if e, ok := errors.AsType[*apierror.Error](err); ok && e != nil {
		parts = append(parts, e.Reason)
	}
	if e, ok := errors.AsType[*pipeline.Error](err); ok && e != nil {
		parts = append(parts, e.Reason)
	}
	if e, ok := errors.AsType[*service.StatusError](err); ok {
		parts = append(parts, fmt.Sprint("status ", e.Code))
	}
	if e, ok := errors.AsType[sqlError](err); ok {
		parts = append(parts, "SQLSTATE "+e.SQLState())
	}
	for _, known := range []error{storeapi.ErrUnavailable, storeapi.ErrBucketUnavailable, storeapi.ErrCorrupt, storeapi.ErrFenced, storeapi.ErrFull,
		storeapi.ErrInDoubt, storeapi.ErrNotFound, context.DeadlineExceeded, context.Canceled, io.ErrUnexpectedEOF} {
		if errors.Is(err, known) {
			parts = append(parts, known.Error())
		}
	}
	if e, ok := errors.AsType[syscall.Errno](err); ok {
		parts = append(parts, e.Error())
	}
	if len(parts) == 0 {
		return fmt.Sprintf("%T", err)
	}
	return strings.Join(parts, "; ")
}
