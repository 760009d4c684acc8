package compare

import (
	"fmt"
	"strings"
	"time"

	"granary.dev/granary/cmd/dev/internal/sampling"
	"granary.dev/granary/internal/clip"
)

type section int

const (
	lostWords section = iota
	splitLines
	reorderedLines
	brokenRows
	falsePairs
	lostRows
	lostSums
	lostHits
	newFailures
	notCompared
)

var sectionTitles = [...]string{
	lostWords:      "Documents that lose words",
	splitLines:     "Documents with words that no longer share a line",
	reorderedLines: "Documents with words in another order",
	brokenRows:     "Statements with bookings that are no longer whole",
	falsePairs:     "Office files with new false pairs",
	lostRows:       "Tables that lose rows",
	lostSums:       "Columns that lose their sum",
	lostHits:       "Queries that lose hits",
	newFailures:    "Steps that fail only with the new binary",
	notCompared:    "Steps that were not compared, because the old binary or a check fails",
}

type hotPath int

const (
	pathIngestion hotPath = iota
	pathImport
	pathReading
	pathTables
	pathSearch
	pathResultsPage
	pathTyping
)

var pathNames = [...]string{
	pathIngestion:   "adding files",
	pathImport:      "importing records",
	pathReading:     "reading documents",
	pathTables:      "SQL",
	pathSearch:      "hybrid search",
	pathResultsPage: "results pages",
	pathTyping:      "search as you type",
}

const (
	maxExamples     = 8
	maxExampleBytes = 120
	// minMeasured is the CPU time from which the kernel's ticks are fine enough for a ratio.
	minMeasured = time.Second
)

// Report is the result of a comparison.
type Report struct {
	lines    [len(sectionTitles)][]string
	findings [len(sectionTitles)]int
	compared [len(sectionTitles)]int
	timings  [len(pathNames)]timing
}

// timing is the CPU time of the servers in the steps that both completed.
type timing struct {
	steps        int
	older, newer time.Duration
}

func (r *Report) add(to section, subject, format string, args ...any) {
	r.findings[to]++
	text := subject + ": " + fmt.Sprintf(format, args...)
	r.lines[to] = append(r.lines[to], strings.Join(strings.Fields(text), " "))
}

// addLost counts a comparison, and lists some of what it has lost among a total, if anything.
func (r *Report) addLost(to section, subject string, lost []string, total int) {
	r.compared[to]++
	if len(lost) == 0 {
		return
	}

	var examples []string
	for _, item := range sampling.Spread(lost, maxExamples) {
		examples = append(examples, fmt.Sprintf("%q", clip.Bytes(item, maxExampleBytes)))
	}
	r.add(to, subject, "%d of %d: %s", len(lost), total, strings.Join(examples, ", "))
}

// summarize keeps only some of the lines that compare adds, so that one change does not bury the others.
func (r *Report) summarize(in section, subject string, compare func()) {
	start := len(r.lines[in])
	compare()

	if added := r.lines[in][start:]; len(added) > maxExamples {
		r.lines[in] = append(r.lines[in][:start], sampling.Spread(added, maxExamples)...)
		r.lines[in] = append(r.lines[in], fmt.Sprintf("%s: %d more", subject, len(added)-maxExamples))
	}
}

// Losses returns the number of findings against the new binary.
func (r *Report) Losses() (count int) {
	for _, findings := range r.findings[:notCompared] {
		count += findings
	}
	return count
}

// String returns the report as Markdown.
func (r *Report) String() string {
	var out strings.Builder
	for s, title := range sectionTitles {
		fmt.Fprintf(&out, "## %s: %d", title, r.findings[s])
		if section(s) < newFailures {
			fmt.Fprintf(&out, " of %d", r.compared[s])
		}

		out.WriteString("\n")
		for _, line := range r.lines[s] {
			fmt.Fprintf(&out, "- %s\n", line)
		}
		out.WriteString("\n")
	}

	out.WriteString("## CPU time of the servers\n\n| Path | Steps | Old | New | New / old |\n|---|---|---|---|---|\n")
	for path, t := range r.timings {
		ratio := "too short"
		if max(t.older, t.newer) >= minMeasured {
			ratio = fmt.Sprintf("%.2f", t.newer.Seconds()/t.older.Seconds())
		}
		if t.steps > 0 {
			fmt.Fprintf(&out, "| %s | %d | %.2f s | %.2f s | %s |\n",
				pathNames[path], t.steps, t.older.Seconds(), t.newer.Seconds(), ratio)
		}
	}
	return out.String()
}
