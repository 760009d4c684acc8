package cli

import "fmt"

// interrupted says what goes on without a `doc add` that was ended early, and what does not.
func (ad *adder) interrupted(sources int, waiting *waiter, cause error) error {
	sent := ad.done()
	f := &failure{message: "interrupted", cause: cause}
	going := sent
	if waiting != nil {
		going = waiting.left()
	}
	if going > 0 {
		f.notes = append(f.notes, fmt.Sprintf("the server continues to process %s; check progress with: granary doc list %s",
			plural(going, "document"), shortKB(ad.kb)))
	}
	if left := sources - sent - ad.failed; left > 0 {
		f.notes = append(f.notes, fmt.Sprintf("%s not added; run the same command again to resume", plural(left, "source")))
	}
	return f
}

// left is how many documents have not ended.
func (w *waiter) left() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.expects)
}

// plural says how many there are of something whose plural ends in s.
func plural(n int, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprintf("%d %s", n, what)
}
