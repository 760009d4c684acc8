package main

import "math"

// board is a dashboard as we write it.
type board struct {
	file, title, about string

	since   string // time range at first
	tenants bool   // whether one of the tenants in metrics.tenants is chosen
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
	about   string // what it means, and from when on it is bad
	runbook string // file in docs/runbooks, without its ending; may be empty
	as      drawing
	width   int // of [width]; 0: an equal share of the row
	unit    unit
	most    float64 // end of the scale; 0: as the values have it
	limits  []limit
	says    []string // what the values 0, 1, … mean
	queries []query
	text    string // of a panel without queries, in Markdown
}

// query asks Prometheus. $job is the scrape job, $tenant the tenant chosen, $__rate_interval a
// time that has several scrapes.
type query struct{ expr, legend string }

// drawing is how a panel shows its values.
type drawing string

const (
	lines  drawing = ""       // over time
	layers drawing = "layers" // over time, one upon the other
	tile   drawing = "tile"   // the value of this moment
	names  drawing = "names"  // the names of what there is at this moment
	states drawing = "states" // over time, a colour for each value
	words  drawing = "words"  // text
)

// unit is Grafana's id of one.
type unit string

const (
	number    unit = "short"
	share     unit = "percentunit" // 0 to 1, shown as percent
	percent   unit = "percent"     // 0 to 100
	seconds   unit = "s"
	minutes   unit = "m"
	bytes_    unit = "bytes"
	calls     unit = "reqps" // a second
	perMinute unit = "cpm"
)

// limit is a value from which on a colour is shown.
type limit struct {
	from   float64
	colour string
}

// above shows values from warn on in orange and from bad on in red.
func above(warn, bad float64) []limit { return []limit{{warn, "orange"}, {bad, "red"}} }

// bad shows values from there on in red.
func bad(from float64) []limit { return []limit{{from, "red"}} }

// below shows values below bad in red, and below good in orange.
func below(bad, good float64) []limit {
	return []limit{{math.Inf(-1), "red"}, {bad, "orange"}, {good, "green"}}
}
