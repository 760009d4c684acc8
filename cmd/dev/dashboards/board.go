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
	title   string
	about   string // what it shows, and which values are bad
	runbook string // name of a file in docs/runbooks without its extension; optional
	as      drawing
	width   int // in grid columns; 0 divides the row equally
	unit    unit
	most    float64 // maximum of the axis; 0 scales automatically
	limits  []limit
	says    []string // labels for the values 0, 1, …
	queries []query
	text    string // Markdown content of a text panel
}

// query is a PromQL query. Grafana sets $job to the scrape job, $tenant to the selected tenant, and
// $__rate_interval to a range that covers several scrapes.
type query struct{ expr, legend string }

// drawing is the visualization of a panel.
type drawing string

const (
	lines  drawing = ""       // time series
	layers drawing = "layers" // stacked time series
	tile   drawing = "tile"   // the current value
	names  drawing = "names"  // the names of the current series
	states drawing = "states" // state timeline, with a colour for each value
	words  drawing = "words"  // Markdown text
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

// limit is a threshold: values of at least from are shown in colour.
type limit struct {
	from   float64
	colour string
}

// above shows values of at least warn in orange, and of at least bad in red.
func above(warn, bad float64) []limit { return []limit{{warn, "orange"}, {bad, "red"}} }

// bad shows values of at least from in red.
func bad(from float64) []limit { return []limit{{from, "red"}} }

// below shows values below bad in red, and below good in orange.
func below(bad, good float64) []limit {
	return []limit{{math.Inf(-1), "red"}, {bad, "orange"}, {good, "green"}}
}
