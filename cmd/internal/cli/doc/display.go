package doc

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// display prints the outcome of each source, above a progress bar if standard error is a terminal. It is safe
// for concurrent use. It ignores write errors, so that uploads continue when nobody reads the output.
type display struct {
	out *output.Printer

	mu       sync.Mutex
	bar      bool // whether to draw a progress bar
	drawn    bool // whether the bar is on the screen
	last     time.Time
	all      int
	sent     int // sources that the server accepted or rejected
	done     int // documents that are finished
	bad      int
	current  string // the current activity, shown after the bar
	awaiting bool   // documents count as done when processed, not when sent

	began    time.Time
	stages   int             // completed in this run: each document is chunked, and then embedded
	halfDone map[string]bool // documents between the two
}

func newDisplay(out *output.Printer) *display {
	return &display{out: out, bar: out.ErrTTY, halfDone: map[string]bool{}}
}

// total sets the number of sources, and whether the command waits for their processing.
func (d *display) total(n int, wait bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all, d.awaiting = n, wait
	d.began = time.Now()
	d.draw(true)
}

// accepted reports a source that the server has accepted.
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

// ended reports a document that reached a terminal state.
func (d *display) ended(name string, e versionStatus) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.erase()
	d.done++
	if !resource.Succeeded(e.state) {
		d.bad++
		text := output.ErrorText(e.err)
		if e.state == granaryv1.DocumentState_DOCUMENT_STATE_DELETING {
			text = "the document was deleted"
		} else if text == "" {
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

// progress shows the document that is being processed next to the bar.
func (d *display) progress(p *granaryv1.Progress) {
	d.mu.Lock()
	defer d.mu.Unlock()
	name := cmp.Or(p.GetDisplayName(), resource.DocID(p.GetDocument()))
	d.current = strings.ToLower(output.Enum(p.GetState())) + " " + output.OneLine(name)
	if p.GetFraction() > 0 {
		d.current += fmt.Sprintf(" %.0f%%", p.GetFraction()*100)
	}

	// Waiting for a turn is what "queued" means, and happens in any upload of several files.
	if w := p.GetWaitReason(); w != "" && w != apierror.ReasonConcurrencyLimit {
		d.current += ", waiting: " + output.WaitText(w, nil)
	}
	d.draw(false)
}

// countStage notes an event of a document that the command waits for.
func (d *display) countStage(e *granaryv1.Event) {
	d.mu.Lock()
	defer d.mu.Unlock()

	switch {
	case e.GetType() == "document.chunked":
		d.stages++
		d.halfDone[e.GetDocument()] = true
	case resource.IsTerminal(e.GetState()):
		d.stages++
		delete(d.halfDone, e.GetDocument())
	}
}

// throughput estimates the speed of processing, or returns nil if it is too early. It counts stages, because the
// server chunks all documents before it finishes most.
func (d *display) throughput(now time.Time) *granaryv1.Throughput {
	const minSample = 10 * time.Second
	elapsed, stagesLeft := now.Sub(d.began), 2*(d.all-d.done)-len(d.halfDone)
	if elapsed < minSample || d.stages == 0 || stagesLeft <= 0 {
		return nil
	}

	left := elapsed / time.Duration(d.stages) * time.Duration(stagesLeft)
	return &granaryv1.Throughput{
		DocumentsPerMinute: float64(d.stages) / 2 / elapsed.Minutes(),
		TimeLeft:           durationpb.New(left.Round(time.Second)),
	}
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

// pause takes the bar off the screen, and holds back all output until resume is called.
func (d *display) pause() (resume func()) {
	d.mu.Lock()
	d.erase()
	return d.mu.Unlock
}

func (d *display) erase() {
	if d.drawn {
		_, _ = fmt.Fprint(d.out.Err, "\r\x1b[K")
		d.drawn = false
	}
}

// draw redraws the bar, at most once per output.RedrawInterval unless force is set.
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
	if t := d.throughput(now); t != nil {
		line += "  " + output.ThroughputText(t)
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

// printAction prints an action that has no response of its own, such as a step of a dry run or a batch deletion.
func (d *display) printAction(verb, name string, doc *granaryv1.Document) {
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
