package metrics

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"

	"granary.dev/granary/cmd/internal/otlp"
	"granary.dev/granary/gateway/report"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/bucket"
	"granary.dev/granary/storage/qdrant"
)

var update = flag.Bool("update", false, "regenerate the tables of docs/reference/metrics.md")

const metricsPage = "../../../docs/reference/metrics.md"

// generatedTable matches a table of the page. Its marker lists prefixes of metric names, without "granary_".
var generatedTable = regexp.MustCompile(`(?s)<!-- metrics: ([a-z_ ]+) -->\n.*?<!-- end -->`)

// F1: the reference lists every metric with its labels, type and help text.
func TestF1_ReferenceTablesMatchTheHelpTexts(t *testing.T) {
	page, err := os.ReadFile(metricsPage)
	if err != nil {
		t.Fatal(err)
	}
	unlisted := gatherAll(t)
	want := generatedTable.ReplaceAllStringFunc(string(page), func(table string) string {
		prefixes := generatedTable.FindStringSubmatch(table)[1]
		var rows strings.Builder
		for prefix := range strings.FieldsSeq(prefixes) {
			unlisted = slices.DeleteFunc(unlisted, func(f *dto.MetricFamily) bool {
				matches := strings.HasPrefix(f.GetName(), "granary_"+prefix)
				if matches {
					rows.WriteString(formatRow(f))
				}
				return matches
			})
		}
		return fmt.Sprintf(
			"<!-- metrics: %s -->\n\n| Metric | Labels | Type | Description |\n|---|---|---|---|\n%s\n<!-- end -->",
			prefixes,
			rows.String(),
		)
	})
	for _, f := range unlisted {
		t.Errorf("%s is in no table of %s: add its prefix to a marker", f.GetName(), metricsPage)
	}
	if *update {
		if err := os.WriteFile(metricsPage, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	} else if want != string(page) {
		t.Errorf("%s is out of date: run make generate", metricsPage)
	}
}

// gatherAll returns Granary's own metrics, sorted by name.
func gatherAll(t *testing.T) []*dto.MetricFamily {
	t.Helper()
	r := fullRegistry(t)
	err := errors.Join(
		r.Disk(nil),
		r.Recovery(func() bool { return false }, func() int64 { return 0 }),
		r.Files("api", func() bool { return false }),
		r.Certificate("api", time.Now),
		r.MissingModels(func() int { return 0 }),
		r.DatabaseWritable(func() bool { return true }),
		r.Bucket(func() bucket.Stats { return bucket.Stats{} }),
		r.VectorStore(func() qdrant.Status { return qdrant.Status{} }),
		r.Backups(time.Hour, func() backup.Status { return backup.Status{} }),
		r.Tracing(func() otlp.Stats { return otlp.Stats{} }),
		r.Usage(func() report.Recent { return report.Recent{} }),
	)
	if err != nil {
		t.Fatal(err)
	}
	families, err := r.reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool {
		return !strings.HasPrefix(f.GetName(), "granary_")
	})
}

func formatRow(f *dto.MetricFamily) string {
	pairs := f.GetMetric()[0].GetLabel()
	labels := make([]string, len(pairs))
	for i, pair := range pairs {
		labels[i] = "`" + pair.GetName() + "`"
	}
	return fmt.Sprintf("| `%s` | %s | %s | %s |\n",
		f.GetName(), strings.Join(labels, ", "), strings.ToLower(f.GetType().String()), f.GetHelp())
}
