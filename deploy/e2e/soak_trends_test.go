//go:build unix

package e2e

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	// A run is divided into periods. Each is represented by the median of its samples, which hides a fault.
	trendPeriods     = 6
	samplesPerPeriod = 9

	// A steady figure may grow by this factor, plus a slack of its own, from the second period to the last.
	steadyGrowth = 1.25
	rowSlack     = 30
	chunkSlack   = 200 // the model's documents have 1 to 20 chunks each

	// nodeWarmUp is how long a node takes to fill its caches, and to start unloading idle grains.
	nodeWarmUp = 10 * time.Minute
)

// tableBounds says what limits each table that grows under a steady data set. All others must not grow.
// docs/guides/sizing.md tells operators the same.
var tableBounds = map[string]string{
	"events":            "until its knowledge base or tenant is deleted",
	"snapshots":         "as events for a journal's index, and otherwise as owner",
	"receipts":          "until the tenant is erased",
	"owner":             "one row for each name that was ever used",
	"idempotency":       "72 hours",
	"accesses":          "until compaction",
	"access_blocks":     "audit.keep",
	"audit_checkpoints": "audit.keep",
	"audit_streams":     "audit.keep",
	"node_lease":        "7 days",
	"node_heartbeat":    "7 days",
	"usage_lives":       "one row for each day and start of a node",
	"usage_batches":     "one row for each start of a node",
	"usage_days":        "a few rows for each tenant and day",
	"usage_meters":      "a few rows for each tenant, day and meter",
	"usage_storage":     "a few rows for each tenant and day",
	"usage_users":       "64 days",
}

// nodeGauges are the metrics whose trend is reported. Those with a slack must be steady.
var nodeGauges = []struct {
	name, metric string
	unit, slack  float64
}{
	{"resident MB", "process_resident_memory_bytes", 1e6, 50},
	{"heap MB", "go_memstats_heap_alloc_bytes", 1e6, 20},
	{"goroutines", "go_goroutines", 1, 30},
	{"open files", "process_open_fds", 1, 20},
	{"grains", "granary_activations", 1, 0},
	{"CPU seconds since its start", "process_cpu_seconds_total", 1, 0},
	{"steps for others since its start", "granary_processing_steps_served_total", 1, 0},
}

// trend has the samples of one figure in each period.
type trend struct {
	samples [trendPeriods][]float64
	slack   float64 // 0: it may grow
	bound   string
}

func (t *trend) median(period int) float64 {
	sorted := slices.Sorted(slices.Values(t.samples[period]))
	if len(sorted) == 0 {
		return 0
	}
	return sorted[len(sorted)/2]
}

// leaks reports whether a figure that must be steady has grown. The first period is the warm-up.
func (t *trend) leaks() bool {
	return t.slack > 0 && t.median(trendPeriods-1) > t.median(1)*steadyGrowth+t.slack
}

// trends samples the nodes' metrics and the sizes of the tables.
type trends struct {
	soak   *soak
	period int
	byName map[string]*trend
}

func (s *soak) newTrends() *trends { return &trends{soak: s, byName: make(map[string]*trend)} }

func (t *trends) run(running context.Context) {
	began, period := time.Now(), *soakDuration/trendPeriods
	repeat(running, period/samplesPerPeriod, func(int) {
		t.period = min(int(time.Since(began)/period), trendPeriods-1)

		// A fault may cost a sample. The report fails if the last period has none.
		for i, m := range t.soak.cluster.members {
			_ = t.sampleNode(running, m, m.metrics, i == 0 && period >= nodeWarmUp)
		}
		for _, m := range t.soak.workers.members {
			_ = t.sampleNode(running, m, m.api, false)
		}
		_ = t.sampleTables(running)
	})
}

func (t *trends) record(name string, value float64) *trend {
	if t.byName[name] == nil {
		t.byName[name] = &trend{}
	}

	figure := t.byName[name]
	figure.samples[t.period] = append(figure.samples[t.period], value)
	return figure
}

func (t *trends) sampleNode(ctx context.Context, m *member, address string, mustBeSteady bool) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		return err
	}
	res, err := m.probe.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	metrics, err := io.ReadAll(res.Body)
	if err != nil {
		return err
	}

	for _, gauge := range nodeGauges {
		_, rest, _ := strings.Cut(string(metrics), "\n"+gauge.metric+" ")
		text, _, _ := strings.Cut(rest, "\n")
		value, err := strconv.ParseFloat(text, 64)
		if err != nil { // not every role and system has every metric
			continue
		}

		figure := t.record(m.name+": "+gauge.name, value/gauge.unit)
		if mustBeSteady {
			figure.slack = gauge.slack
		}
	}
	return nil
}

func (t *trends) sampleTables(ctx context.Context) error {
	pool, err := t.soak.cluster.connect(ctx)
	if err != nil {
		return err
	}
	defer pool.Close()

	list, err := pool.Query(ctx, "SELECT tablename FROM pg_tables WHERE schemaname = 'public'")
	if err != nil {
		return err
	}
	tables, err := pgx.CollectRows(list, pgx.RowTo[string])
	if err != nil {
		return err
	}

	var total float64
	for _, table := range tables {
		var rows, size float64
		query := "SELECT count(*), pg_total_relation_size($1::text::regclass) FROM " + pgx.Identifier{table}.Sanitize()
		if err := pool.QueryRow(ctx, query, table).Scan(&rows, &size); err != nil {
			return err
		}

		// Only rows are judged, because the size on disk also depends on when vacuum runs.
		figure := t.record("table "+table+": rows", rows)
		if figure.bound = tableBounds[table]; figure.bound == "" {
			figure.slack = rowSlack
		}
		if table == "chunks" || table == "vectors" {
			figure.slack = chunkSlack
		}
		t.record("table "+table+": kB", size/1000)
		total += size
	}
	t.record("all tables: kB", total/1000)
	return nil
}

// report logs the trends, except those of tables that have not changed, and fails the test for each leak.
func (t *trends) report() {
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	for _, name := range slices.Sorted(maps.Keys(t.byName)) {
		figure := t.byName[name]
		var medians []string
		for period := range trendPeriods {
			medians = append(medians, fmt.Sprintf("%.0f", figure.median(period)))
		}

		if figure.leaks() {
			t.soak.t.Errorf("%s grows without a stated bound: %v", name, medians)
		}
		if !strings.HasPrefix(name, "table ") || slices.Min(medians) != slices.Max(medians) {
			_, _ = fmt.Fprintf(table, "%s\t%s\t%s\n", name, strings.Join(medians, "\t"), figure.bound)
		}
	}
	must(t.soak.t, table.Flush())
	t.soak.t.Logf(
		"medians of each %v; n1 is never restarted, and n4 is the worker:\n%s",
		*soakDuration/trendPeriods,
		&out,
	)

	for _, name := range []string{"n1: goroutines", "all tables: kB"} {
		if figure := t.byName[name]; figure == nil || figure.median(trendPeriods-1) == 0 {
			t.soak.t.Errorf("%s has no sample in the last period", name)
		}
	}
}

// The soak must tell a leak from a warm-up and from the peak of a fault, or it proves nothing.
func TestTrendDetectsOnlyLastingGrowth_E5(t *testing.T) {
	for name, c := range map[string]struct {
		samples [trendPeriods][]float64
		leaks   bool
	}{
		"leak":    {[trendPeriods][]float64{{100}, {120}, {140}, {160}, {180}, {200}}, true},
		"warm-up": {[trendPeriods][]float64{{10}, {100}, {110}, {110}, {110}, {110}}, false},
		"peak":    {[trendPeriods][]float64{{100}, {100}, {100}, {100}, {100}, {100, 900, 100}}, false},
	} {
		figure := trend{samples: c.samples, slack: 30}
		if figure.leaks() != c.leaks {
			t.Errorf("%s: leaks() = %t", name, !c.leaks)
		}
	}
}
