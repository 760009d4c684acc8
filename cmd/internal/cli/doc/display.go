package doc

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// display prints what becomes of sources, from several goroutines, above a
// progress bar if standard error is a terminal. Errors of writing are dropped:
// the sources go on whether somebody reads or not.
type display struct {
	out *output.Printer

	mu       sync.Mutex
	bar      bool // there is a bar to draw
	drawn    bool // it is on the screen
	last     time.Time
	all      int
	sent     int // sources the server accepted or refused
	done     int // documents that need nothing more
	bad      int
	current  string // what happens now
	awaiting bool   // documents count as done when processed, not when sent
}

func newDisplay(out *output.Printer) *display { return &display{out: out, bar: out.ErrTTY} }

// total says how many sources there are, and whether they are waited for.
func (d *display) total(n int, wait bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all, d.awaiting = n, wait
	d.draw(true)
}

// accepted reports a source the server has taken.
func (d *display) accepted(verb, name string, added addition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.erase()
	d.sent++
	if !d.awaiting {
		d.done++
	}
	doc := added.document
	if d.out.JSON {
		_ = d.out.Message(added.response)
	} else {
		d.out.Printf(
			"%s  %s  v%d  %s  %s\n",
			d.out.Paint(verbStyle(verb), fmt.Sprintf("%-11s", verb)),
			output.OneLine(name),
			doc.GetVersion(),
			d.out.Paint(output.StateStyle(doc.GetState()), output.Enum(doc.GetState())),
			resource.DocID(doc.GetName()),
		)
	}
	d.draw(true)
}

func verbStyle(verb string) output.Style {
	if verb == "unchanged" {
		return output.Dim
	}
	return output.Cyan
}

// failed reports a source that was not added, or a document that was not processed.
func (d *display) failed(name string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.erase()
	d.sent++
	d.done++
	d.bad++
	cmdutil.PrintFailure(d.out.Err, "failed       "+output.OneLine(name)+": ", err)
	d.draw(true)
}

// ended reports a document that reached its last state.
func (d *display) ended(name string, e ending) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.erase()
	d.done++
	if !resource.Succeeded(e.state) {
		d.bad++
		text := output.ErrorText(e.err)
		if text == "" {
			text = "processing ended in state " + output.Enum(e.state)
		}
		_, _ = fmt.Fprintf(d.out.Err, "failed       %s: %s\n", output.OneLine(name), output.OneLine(text))
	}
	word, colour := strings.ToLower(output.Enum(e.state)), output.Green
	if e.unchanged {
		word, colour = "unchanged", output.Dim
	}
	switch {
	case d.out.JSON && e.msg != nil:
		_ = d.out.Message(e.msg)
	case !d.out.JSON && resource.Succeeded(e.state):
		d.out.Printf("%s  %s\n", d.out.Paint(colour, fmt.Sprintf("%-11s", word)), output.OneLine(name))
	}
	for _, warning := range e.warnings {
		_, _ = fmt.Fprintf(d.out.Err, "warning      %s: %s\n",
			output.OneLine(name), output.OneLine(strings.TrimSpace(warning)))
	}
	d.draw(true)
}

// progress says what is being worked on.
func (d *display) progress(p *granaryv1.Progress) {
	d.mu.Lock()
	defer d.mu.Unlock()
	name := cmp.Or(p.GetDisplayName(), resource.DocID(p.GetDocument()))
	d.current = strings.ToLower(output.Enum(p.GetState())) + " " + output.OneLine(name)
	if p.GetFraction() > 0 {
		d.current += fmt.Sprintf(" %.0f%%", p.GetFraction()*100)
	}
	if w := p.GetWaitReason(); w != "" {
		d.current += ", waiting: " + output.WaitText(w, nil)
	}
	d.draw(false)
}

// note prints a remark above the bar.
func (d *display) note(text string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.erase()
	d.out.Notef("%s", text)
	d.draw(true)
}

// close takes the bar off the screen.
func (d *display) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.erase()
	d.bar = false
}

func (d *display) erase() {
	if d.drawn {
		_, _ = fmt.Fprint(d.out.Err, "\r\x1b[K")
		d.drawn = false
	}
}

// draw puts the bar on the screen, at most every redrawEvery unless forced.
func (d *display) draw(force bool) {
	now := time.Now()
	if !d.bar || d.all == 0 || !force && now.Sub(d.last) < output.RedrawInterval {
		return
	}
	d.last = now
	full := output.BarColumns * min(d.done, d.all) / d.all
	line := fmt.Sprintf("[%s%s] %d/%d",
		strings.Repeat("█", full), strings.Repeat("░", output.BarColumns-full), d.done, d.all)
	if d.bad > 0 {
		line += fmt.Sprintf("  %d failed", d.bad)
	}
	if d.awaiting && d.sent < d.all {
		line += fmt.Sprintf("  %d sent", d.sent)
	}
	if d.current != "" {
		line += "  " + d.current
	}
	if d.out.Width > 1 {
		line = output.Truncate(line, d.out.Width-1)
	}
	_, _ = fmt.Fprintf(d.out.Err, "\r\x1b[K%s", line)
	d.drawn = true
}

// would prints a line about a document that no answer of the server is about.
func (d *display) would(verb, name string, doc *granaryv1.Document) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.erase()
	switch {
	case d.out.JSON:
		_ = d.out.JSONValue(map[string]string{"action": verb, "source": name, "document": doc.GetName()})
	default:
		d.out.Printf(
			"%s  %s\n",
			d.out.Paint(verbStyle(verb), fmt.Sprintf("%-11s", verb)),
			strings.TrimSpace(output.OneLine(name)+"  "+resource.DocID(doc.GetName())),
		)
	}
	d.draw(true)
}

// extend adds documents that the server has created to the progress bar.
func (d *display) extend(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all, d.sent = d.all+n, d.sent+n
}
