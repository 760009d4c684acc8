package model

import (
	"fmt"
	"io"
	"strings"

	"granary.dev/granary/internal/pipeline/hub"
)

const barColumns = 25

// progress shows a pull: as a bar on a terminal, and otherwise as a line for every quarter.
type progress struct {
	to     io.Writer
	name   string
	redraw bool
	shown  string
}

func (p *progress) update(state hub.Progress) {
	percent := int(100 * float64(state.Done) / float64(max(state.Total, 1)))
	var line string
	switch {
	case state.File == "":
		line = "Quantizing the model"
	case p.redraw:
		full := min(max(percent, 0), 100) * barColumns / 100
		line = fmt.Sprintf(
			"[%s%s] %d%%  %s of %s",
			strings.Repeat("█", full),
			strings.Repeat("░", barColumns-full),
			percent,
			megabytes(state.Done),
			megabytes(state.Total),
		)
	default:
		line = fmt.Sprintf("Downloading %s: %d%% of %s", p.name, percent/25*25, megabytes(state.Total))
	}
	if line == p.shown {
		return
	}
	if p.shown = line; p.redraw {
		_, _ = fmt.Fprint(p.to, "\r\x1b[K", line)
	} else {
		_, _ = fmt.Fprintln(p.to, line)
	}
}

// erase removes the bar.
func (p *progress) erase() {
	if p.redraw && p.shown != "" {
		_, _ = fmt.Fprint(p.to, "\r\x1b[K")
	}
}
