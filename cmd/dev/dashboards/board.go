package main

import "math"

// board is the definition of a dashboard.
type board struct {
	file, title, about string

	since   string // the default time range
	tenants bool   // whether it has a selector for the tenants in metrics.tenants
	rows    []row
}

// row has panels side by side.
type row struct {
	title  string
	height int
	panels []panel
}

// panel answers one question.
type panel struct {
	title       string
	about       string // what it shows, and which values are bad
	runbook     string // name of a file in docs/runbooks without its extension; optional
	as          visualization
	width       int // in grid columns; 0 divides the row equally
	unit        unit
	axisMax     float64 // maximum of the axis; 0 scales automatically
	limits      []threshold
	valueLabels []string // labels for the values 0, 1, …
	queries     []query
	text        string // Markdown content of a text panel
}

// query is a PromQL query. Grafana sets $job to the scrape job, $tenant to the selected tenant, and
// $__rate_interval to a range that covers several scrapes.
type query struct{ expr, legend string }

// visualization selects how a panel displays its values.
type visualization string

const (
	lines     visualization = ""       // time series
	stacked   visualization = "layers" // stacked time series
	tile      visualization = "tile"   // the current value
	names     visualization = "names"  // the names of the current series
	states    visualization = "states" // state timeline, with a colour for each value
	textPanel visualization = "words"  // Markdown text
)

// unit is the id of a Grafana unit.
type unit string

const (
	number    unit = "short"
	share     unit = "percentunit" // 0 to 1, shown as percent
	percent   unit = "percent"     // 0 to 100
	seconds   unit = "s"
	minutes   unit = "m"
	bytes_    unit = "bytes"
	calls     unit = "reqps" // per second
	perMinute unit = "cpm"
)

// threshold colours the values that are at least from.
type threshold struct {
	from   float64
	colour string
}

// above shows values of at least warn in orange, and of at least bad in red.
func above(warn, bad float64) []threshold { return []threshold{{warn, "orange"}, {bad, "red"}} }

// bad shows values of at least from in red.
func bad(from float64) []threshold { return []threshold{{from, "red"}} }

// below shows values below bad in red, and below good in orange.
func below(bad, good float64) []threshold {
	return []threshold{{math.Inf(-1), "red"}, {bad, "orange"}, {good, "green"}}
}
