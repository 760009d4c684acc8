package node_test

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/qdranttest"
)

// dashboardQuery is a dashboard's query, with its panel and unit.
type dashboardQuery struct{ panel, expr, unit string }

// dashboards returns the queries of all dashboards, including those of variables and annotations.
func dashboards(t *testing.T) []dashboardQuery {
	t.Helper()
	files, err := filepath.Glob(repository + "/deploy/grafana/*.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("%v, %v", files, err)
	}
	fill := strings.NewReplacer("$__rate_interval", "1m", "$job", "granary", "$tenant", "dev")
	var all []dashboardQuery
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var d struct {
			Title  string
			Panels []struct {
				Title       string
				Targets     []struct{ Expr string }
				FieldConfig struct{ Defaults struct{ Unit string } }
			}
			Templating struct {
				List []struct{ Name, Definition string }
			}
			Annotations struct{ List []struct{ Name, Expr string } }
		}
		if err := json.Unmarshal(text, &d); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		add := func(panel, expr, unit string) {
			all = append(all, dashboardQuery{d.Title + ", " + panel, fill.Replace(expr), unit})
		}
		for _, p := range d.Panels {
			for _, q := range p.Targets {
				add(p.Title, q.Expr, p.FieldConfig.Defaults.Unit)
			}
		}
		for _, a := range d.Annotations.List {
			add(a.Name, a.Expr, "")
		}
		for _, v := range d.Templating.List {
			if m := labelValues.FindStringSubmatch(v.Definition); m != nil {
				add("variable "+v.Name, fmt.Sprintf("group by (%s) (%s)", m[2], m[1]), "")
			}
		}
	}
	return all
}

var labelValues = regexp.MustCompile(`^label_values\((.*), (\w+)\)$`)

// wrongUnit returns why values do not fit the query's unit, or "".
func (q dashboardQuery) wrongUnit(values []float64) string {
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(q.expr, p) })
	}
	least, most := slices.Min(values), slices.Max(values)
	switch q.unit {
	case "": // the values are not displayed
	case "percentunit":
		if least < 0 || most > 1.5 { // CPU usage is an estimate
			return "a share is between 0 and 1"
		}
	case "percent":
		if !has("_percent") || least < 0 || most > 100 {
			return "percents are between 0 and 100, and their series say so"
		}
	case "s":
		if !has("_seconds") {
			return "no series of it has seconds"
		}
	case "reqps", "cpm":
		if !has("rate(") || has("_seconds_sum", "_seconds_bucket", "_bytes") || has("* 60") != (q.unit == "cpm") {
			return "it is no number of events in that time"
		}
	case "short":
		if has("rate(", "_seconds", "_bytes", "_ratio", "_percent") {
			return "it is no plain number"
		}
	default:
		return "this test does not know the unit"
	}
	return ""
}

// answered reports whether Prometheus has values for the query, and checks them against the unit.
func (q dashboardQuery) answered(t *testing.T, p prometheus) bool {
	values, err := p.ask(q.expr)
	if err != nil {
		t.Errorf("%s: %v\n%s", q.panel, err, q.expr)
		return true
	}
	// Usage figures are read from the store once a minute. Until then, their averages are NaN.
	if len(values) == 0 || slices.ContainsFunc(values, math.IsNaN) && !strings.Contains(q.expr, "granary_usage_") {
		return false
	}
	if wrong := q.wrongUnit(values); wrong != "" {
		t.Errorf("%s: %v in %q: %s\n%s", q.panel, values, q.unit, wrong, q.expr)
	}
	return true
}

// loadedNode starts a node with external services. It returns its metrics address, and a function that
// causes ingestion, searches and errors.
func loadedNode(t *testing.T) (addr string, work func()) {
	t.Helper()
	addr = nodetest.FreeAddr(t)
	m := nodetest.StartCluster(t, pg.Database(t), 1, func(c *node.Config) {
		c.Metrics.Listen, c.Metrics.Tenants = addr, []string{"dev"}
		c.Embedding = node.EmbedderConfig{Provider: "openai", URL: embeddingService(t).URL + "/v1", Model: "m", Dims: 3}
		withQdrant(qdranttest.New(t, "").Addr())(c)
	}).Nodes[0]
	times := 0
	return addr, func() {
		times++
		kb := fmt.Sprintf("farm%d", times)
		m.CreateKB(t, kb)
		m.Settle(t, m.AddText(t, kb, "silo", farm["silo"]).GetName())
		for range 2 {
			find(t, m, kb, "How do I store cereals?")
		}
		if _, err := m.KBs.GetKnowledgeBase(
			t.Context(),
			&granaryv1.GetKnowledgeBaseRequest{Name: "knowledgeBases/nowhere"},
		); err == nil {
			t.Fatal("found")
		}
	}
}

// F5: in a real Prometheus, every dashboard query returns values for a busy node, in its panel's unit. F4:
// Prometheus evaluates all alert rules.
func TestF5_DashboardQueriesReturnValues_F4(t *testing.T) {
	t.Parallel()
	prometheusTool(t, "prometheus") // skips before a node is started, if it is missing
	addr, work := loadedNode(t)
	// A fake second node, which makes an alert fire.
	full := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		_, _ = io.WriteString(w, "granary_disk_full 1\n")
	}))
	defer full.Close()
	p := startPrometheus(t, addr, full.Listener.Addr().String())
	// Rates need series that grow between two scrapes.
	work()
	nodetest.Await(t, "the first work is scraped", func() bool {
		v, err := p.ask(`granary_api_errors_total{reason="KNOWLEDGE_BASE_NOT_FOUND"}`)
		return err == nil && len(v) > 0
	})
	work()

	queries := dashboards(t)
	if len(queries) < 70 {
		t.Errorf("only %d queries", len(queries))
	}
	defer func() {
		for _, q := range queries {
			t.Errorf("%s gives no series, or no numbers:\n%s", q.panel, q.expr)
		}
	}()
	nodetest.Await(t, "every query gives a series", func() bool {
		queries = slices.DeleteFunc(queries, func(q dashboardQuery) bool { return q.answered(t, p) })
		return len(queries) == 0
	})

	var rules struct {
		Groups []struct {
			Rules []struct{ Name, Health, LastError string }
		}
	}
	if err := p.get("rules", &rules); err != nil {
		t.Fatal(err)
	}
	for _, g := range rules.Groups {
		for _, r := range g.Rules {
			if r.Health != "ok" {
				t.Errorf("%s is %s: %s", r.Name, r.Health, r.LastError)
			}
		}
	}
}
