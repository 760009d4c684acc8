package main

import (
	"fmt"
	"math"
	"strings"
)

// object is a JSON object in Grafana's dashboard model.
type object = map[string]any

const (
	width = 24 // columns of Grafana's grid
	// schema is Grafana 10's. Later versions migrate it on import.
	schema = 39
	tag    = "granary"
)

// source is the selected Prometheus data source.
var source = object{"type": "prometheus", "uid": "${datasource}"}

// alerts selects the firing alerts.
const alerts = `ALERTS{job="$job", alertname=~"Granary.+", alertstate="firing"}`

func (b board) grafana(books []book) (object, error) {
	panels, err := b.panels(books)
	if err != nil {
		return nil, err
	}
	d := object{
		"uid":           "granary-" + b.file,
		"title":         b.title,
		"description":   b.about,
		"tags":          []string{tag},
		"schemaVersion": schema,
		"editable":      true,
		"graphTooltip":  1,
		"refresh":       "30s",
		"time":          object{"from": "now-" + b.since, "to": "now"},
		"timezone":      "browser",
		"panels":        panels,
		"templating":    object{"list": b.variables()},
		"links": []object{{
			"type":        "dashboards",
			"title":       "Granary",
			"tags":        []string{tag},
			"icon":        "external link",
			"tooltip":     "",
			"asDropdown":  false,
			"includeVars": true,
			"keepTime":    true,
			"targetBlank": false,
		}},
		"annotations": object{"list": []object{}},
	}
	if b.hasQueries() {
		d["annotations"] = object{"list": []object{{
			"name":        "Alerts",
			"datasource":  source,
			"enable":      true,
			"iconColor":   "red",
			"expr":        alerts,
			"titleFormat": "{{alertname}}",
			"textFormat":  "{{instance}}",
			"step":        "30s",
		}}}
	}
	return d, nil
}

// hasQueries reports whether the dashboard queries Prometheus.
func (b board) hasQueries() bool { return len(b.rows) > 0 && len(b.rows[0].panels[0].queries) > 0 }

func (b board) variables() []object {
	if !b.hasQueries() {
		return []object{}
	}
	all := []object{{
		"type":    "datasource",
		"name":    "datasource",
		"label":   "Prometheus",
		"query":   "prometheus",
		"refresh": 1,
	},
		labelValues("job", "Job", "granary_build_info")}
	if b.tenants {
		all = append(all, labelValues("tenant", "Tenant", `granary_tenant_requests_total{job="$job"}`))
	}
	return all
}

// labelValues returns a dashboard variable whose options are the values of a label.
func labelValues(label, title, series string) object {
	q := fmt.Sprintf("label_values(%s, %s)", series, label)
	return object{"type": "query", "name": label, "label": title, "datasource": source, "definition": q,
		"query": object{"query": q, "refId": label}, "refresh": 2, "sort": 1}
}

func (b board) panels(books []book) ([]object, error) {
	var all []object
	add := func(p object, x, y, w, h int) {
		p["id"], p["gridPos"] = len(all)+1, object{"x": x, "y": y, "w": w, "h": h}
		all = append(all, p)
	}
	y := 0
	for _, r := range b.rows {
		if r.title != "" {
			add(object{"type": "row", "title": r.title, "collapsed": false, "panels": []object{}}, 0, y, width, 1)
			y++
		}
		x := 0
		for i, p := range r.panels {
			w := p.width
			if n := len(r.panels); w == 0 {
				w = (i+1)*width/n - i*width/n
			}
			o, err := p.grafana(books)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", p.title, err)
			}
			add(o, x, y, w, r.height)
			x += w
		}
		if x != width {
			return nil, fmt.Errorf("%s: its panels are %d wide, not %d", r.title, x, width)
		}
		y += r.height
	}
	return all, nil
}

func (p panel) grafana(books []book) (object, error) {
	o := object{"title": p.title, "description": p.about}
	if p.runbook != "" {
		at, err := find(books, p.runbook)
		if err != nil {
			return nil, err
		}
		o["links"] = []object{at.link()}
	}
	if p.as == textPanel {
		o["type"], o["options"] = "text", object{"mode": "markdown", "content": p.text}
		return o, nil
	}
	o["datasource"], o["targets"] = source, p.targets()
	defaults := object{
		"unit":       p.unit,
		"thresholds": p.thresholds(),
		"color":      object{"mode": "palette-classic"},
		"mappings":   p.mappings(),
	}
	if p.axisMax != 0 {
		defaults["max"] = p.axisMax
	}
	overrides := []object{}
	switch p.as {
	case tile, names:
		defaults["color"] = object{"mode": "thresholds"}
		o["type"], o["options"] = "stat", object{
			"colorMode":              "background",
			"graphMode":              "none",
			"justifyMode":            "auto",
			"orientation":            "auto",
			"reduceOptions":          object{"calcs": []string{"lastNotNull"}, "fields": "", "values": false},
			"textMode":               "value",
			"wideLayout":             true,
			"showPercentChange":      false,
			"percentChangeColorMode": "standard",
		}
		if p.as == names {
			o["options"].(object)["textMode"] = "name"
			overrides = linked(books)
		}
	case states:
		defaults["color"] = object{"mode": "thresholds"}
		defaults["custom"] = object{"fillOpacity": 80, "lineWidth": 0}
		o["type"], o["options"] = "state-timeline", object{
			"showValue":   "never",
			"rowHeight":   .8,
			"mergeValues": true,
			"alignValue":  "left",
			"legend":      legend,
			"tooltip":     object{"mode": "single", "sort": "none"},
		}
	default:
		defaults["min"] = 0
		defaults["custom"] = p.strokes()
		overrides = p.coloured()
		o["type"], o["options"] = "timeseries", object{
			"legend":  legend,
			"tooltip": object{"mode": "multi", "sort": "desc"},
		}
	}
	o["fieldConfig"] = object{"defaults": defaults, "overrides": overrides}
	return o, nil
}

var legend = object{"displayMode": "list", "placement": "bottom", "showLegend": true, "calcs": []string{}}

// strokes returns the line style of a time series panel.
func (p panel) strokes() object {
	s := object{
		"drawStyle":       "line",
		"lineWidth":       1,
		"fillOpacity":     5,
		"showPoints":      "never",
		"thresholdsStyle": object{"mode": "off"},
	}
	if len(p.limits) > 0 {
		s["thresholdsStyle"] = object{"mode": "dashed"}
	}
	if p.as == stacked {
		s["fillOpacity"], s["stacking"] = 40, object{"mode": "normal", "group": "A"}
	}
	return s
}

func (p panel) targets() []object {
	var all []object
	for i, q := range p.queries {
		// A tile uses an instant query. A range query would show the last value of a stale series.
		now := p.as == tile || p.as == names
		all = append(all, object{
			"refId":        string(rune('A' + i)),
			"datasource":   source,
			"editorMode":   "code",
			"expr":         strings.TrimSpace(q.expr),
			"legendFormat": q.legend,
			"instant":      now,
			"range":        !now,
		})
	}
	return all
}

func (p panel) thresholds() object {
	steps := []object{{"color": "green", "value": nil}}
	for _, l := range p.limits {
		if math.IsInf(l.from, -1) {
			steps[0]["color"] = l.colour
			continue
		}
		steps = append(steps, object{"color": l.colour, "value": l.from})
	}
	return object{"mode": "absolute", "steps": steps}
}

// mappings returns the labels that replace numeric values.
func (p panel) mappings() []object {
	all := []object{}
	if len(p.valueLabels) > 0 {
		options := make(object)
		for i, text := range p.valueLabels {
			options[fmt.Sprint(i)] = object{"text": text, "index": i}
		}
		all = append(all, object{"type": "value", "options": options})
	}
	if p.as == tile { // an average or ratio without samples is NaN
		all = append(all, object{"type": "special", "options": object{"match": "nan",
			"result": object{"text": "no data", "color": "#808080", "index": len(p.valueLabels)}}})
	}
	return all
}

// colours maps a legend to its colour in all panels.
var colours = map[string]string{
	"ok":             "green",
	"ready":          "green",
	"good":           "green",
	"rejected":       "orange",
	"retrying":       "orange",
	"low confidence": "orange",
	"failed":         "red",
	"no hits":        "red",
	"running":        "green",
	"waiting":        "blue",
}

func (p panel) coloured() []object {
	all := []object{}
	for _, q := range p.queries {
		if c := colours[q.legend]; c != "" {
			all = append(all, object{"matcher": object{"id": "byName", "options": q.legend},
				"properties": []object{{"id": "color", "value": object{"mode": "fixed", "fixedColor": c}}}})
		}
	}
	return all
}

// linked returns the overrides that link each alert name to its runbook.
func linked(books []book) []object {
	var all []object
	for _, b := range books {
		for _, a := range b.alerts {
			all = append(all, object{
				"matcher":    object{"id": "byName", "options": a},
				"properties": []object{{"id": "links", "value": []object{b.link()}}},
			})
		}
	}
	return all
}
