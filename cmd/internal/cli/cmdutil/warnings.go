package cmdutil

import (
	"fmt"
	"io"
	"sync"

	"granary.dev/granary/cmd/internal/cli/output"
)

// Warnings prints warnings to standard error, each of them once. It is safe for concurrent use.
type Warnings struct {
	out io.Writer

	mu      sync.Mutex
	printed map[string]bool
}

func newWarnings(out io.Writer) *Warnings {
	return &Warnings{out: out, printed: map[string]bool{}}
}

// Printf prints a warning, unless the command has printed it before.
func (w *Warnings) Printf(format string, args ...any) {
	text := output.OneLine(fmt.Sprintf(format, args...))

	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.printed[text] {
		w.printed[text] = true
		_, _ = fmt.Fprintf(w.out, "warning: %s\n", text)
	}
}

// Warn prints a warning, unless the server has given the same one.
func (s *Session) Warn(text string) { s.Transport.warnings.Printf("%s", text) }

// PrintRemoval confirms a revocation or deletion whose response is empty. The server warns of such a call if
// it matched nothing, and then there is nothing to confirm.
func (s *Session) PrintRemoval(out *output.Printer, format string, args ...any) {
	if !s.Transport.warned.Load() {
		out.Printf(format, args...)
	}
}
