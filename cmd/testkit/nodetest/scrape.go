package nodetest

import (
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Scrape is the result of one scrape of a node's metrics.
type Scrape struct {
	Text   string
	values map[string]float64
}

// MetricsAddr returns the address of the metrics listener.
func (s *Server) MetricsAddr() string { return s.node.MetricsAddr().String() }

// Metrics scrapes the node.
func (s *Server) Metrics(t testing.TB) Scrape {
	t.Helper()
	r, err := http.Get("http://" + s.MetricsAddr() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	body, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != http.StatusOK {
		t.Fatalf("metrics: %d, %v", r.StatusCode, err)
	}
	out := Scrape{Text: string(body), values: make(map[string]float64)}
	for line := range strings.Lines(out.Text) {
		if i := strings.LastIndexByte(line, ' '); !strings.HasPrefix(line, "#") && i > 0 {
			v, err := strconv.ParseFloat(strings.TrimSpace(line[i:]), 64)
			if err != nil {
				t.Fatalf("metrics: %q", line)
			}
			out.values[line[:i]] = v
		}
	}
	return out
}

// Series returns the number of series.
func (s Scrape) Series() int { return len(s.values) }

// Has reports whether a series has this name, with any labels.
func (s Scrape) Has(name string) bool {
	for series := range s.values {
		if n, _, _ := strings.Cut(series, "{"); n == name {
			return true
		}
	}
	return false
}

var labelName = regexp.MustCompile(`([a-z_]+)="`)

// Families maps each metric with this prefix to its sorted label names, without a histogram's "le".
func (s Scrape) Families(prefix string) map[string]string {
	out := make(map[string]string)
	family := ""
	for line := range strings.Lines(s.Text) {
		if rest, ok := strings.CutPrefix(line, "# TYPE "); ok {
			family, _, _ = strings.Cut(rest, " ")
		}
		if strings.HasPrefix(line, "#") || !strings.HasPrefix(family, prefix) {
			continue
		}
		var labels []string
		for _, m := range labelName.FindAllStringSubmatch(line, -1) {
			if m[1] != "le" {
				labels = append(labels, m[1])
			}
		}
		slices.Sort(labels)
		out[family] = strings.Join(labels, " ")
	}
	return out
}

// Sum adds the series of a name that have all of these labels, such as `cause="keys"`.
func (s Scrape) Sum(name string, labels ...string) float64 {
	sum := 0.0
next:
	for series, v := range s.values {
		n, rest, _ := strings.Cut(series, "{")
		if n != name {
			continue
		}
		for _, l := range labels {
			if !strings.Contains(rest, l) {
				continue next
			}
		}
		sum += v
	}
	return sum
}
