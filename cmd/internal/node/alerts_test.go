package node_test

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/s3/s3test"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/qdranttest"
)

const (
	repository = "../../.."
	alertsFile = repository + "/deploy/prometheus/alerts.yaml"
	alertTests = repository + "/deploy/prometheus/alerts_test.yaml"
)

// alert is a rule in the alerts file.
type alert struct {
	Alert, Expr, For    string
	Labels, Annotations map[string]string
}

func readYAML(t *testing.T, path string, into any) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err == nil {
		err = yaml.UnmarshalWithOptions(text, into, yaml.Strict())
	}
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
}

func alerts(t *testing.T) []alert {
	t.Helper()
	var file struct {
		Groups []struct {
			Name  string
			Rules []alert
		}
	}
	readYAML(t, alertsFile, &file)
	var all []alert
	for _, g := range file.Groups {
		all = append(all, g.Rules...)
	}
	if len(all) < 10 {
		t.Fatalf("only %d alerts", len(all))
	}
	return all
}

// F4: each alert has a severity and a runbook with symptom, impact, diagnosis and fix;
// each runbook belongs to an alert.
func TestF4_EachAlertHasARunbook(t *testing.T) {
	used := make(map[string]bool)
	for _, a := range alerts(t) {
		if s := a.Labels["severity"]; s != "critical" && s != "warning" {
			t.Errorf("%s: severity %q", a.Alert, s)
		}
		if a.Annotations["summary"] == "" {
			t.Errorf("%s has no summary", a.Alert)
		}
		book := a.Annotations["runbook_url"]
		text, err := os.ReadFile(filepath.Join(repository, book))
		if err != nil {
			t.Errorf("%s: %v", a.Alert, err)
			continue
		}
		used[filepath.Base(book)] = true
		for _, part := range []string{a.Alert, "## Symptom", "## Impact", "## Diagnosis", "## Fix"} {
			if !strings.Contains(string(text), part) {
				t.Errorf("%s: %s says nothing of %q", a.Alert, book, part)
			}
		}
	}
	books, err := filepath.Glob(filepath.Join(repository, "docs/runbooks/*.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range books {
		target := strings.Replace(filepath.Base(b), "-away", "-unavailable", 1) // of a runbook's former name
		if !used[filepath.Base(b)] && !used[target] {
			t.Errorf("%s is of no alert", b)
		}
	}
}

var metricName = regexp.MustCompile(`\b(?:granary|go|process)_[a-z0-9_]+`)

// scrapeAllMetrics scrapes a node of a cluster on which every series has a value.
func scrapeAllMetrics(t *testing.T) nodetest.Scrape {
	t.Helper()
	bucket := bucketSettings(t, s3test.Start(t))
	qdrant := qdranttest.New(t, "")
	n := nodetest.StartCluster(t, pg.Database(t), 1, func(cfg *node.Config) {
		cfg.Bucket, cfg.Qdrant.URL = bucket, "http://"+qdrant.Addr()
		cfg.Metrics.Tenants, cfg.Backup.Directory = []string{"dev"}, t.TempDir()
		withClusterTLS(createDevCertificates(t, "n1"))(cfg)
	}).Nodes[0]
	n.CreateKB(t, "handbook")
	if _, err := n.KBs.GetKnowledgeBase(
		t.Context(),
		&granaryv1.GetKnowledgeBaseRequest{Name: "knowledgeBases/nowhere"},
	); err == nil {
		t.Fatal("found")
	}
	return n.Metrics(t)
}

// F4: every metric that alerts, runbooks and other docs name is exported by a node.
func TestF4_AlertsAndDocsNameMetricsOfANode(t *testing.T) {
	t.Parallel()
	shown := scrapeAllMetrics(t)
	named := make(map[string]string)
	for _, a := range alerts(t) {
		for _, name := range metricName.FindAllString(a.Expr, -1) {
			named[name] = a.Alert
		}
	}
	if len(named) < 12 {
		t.Fatalf("only %d metrics: %v", len(named), named)
	}
	for _, pages := range []string{"README.md", "docs/*.md", "docs/*/*.md"} {
		docs, err := filepath.Glob(filepath.Join(repository, pages))
		if err != nil || len(docs) == 0 {
			t.Fatalf("%s: %v", pages, err)
		}
		for _, doc := range docs {
			text, err := os.ReadFile(doc)
			if err != nil {
				t.Fatal(err)
			}
			for _, name := range metricName.FindAllString(string(text), -1) {
				family := strings.HasSuffix(name, "_") // a prefix of several metrics
				role := name == "granary_system" || name == "granary_tenant"
				autoscaler := strings.HasPrefix(name, "granary_autoscaler_") // covered by its own tests
				client := name == "granary_client"                           // the Python package
				if !family && !role && !autoscaler && !client {
					named[name] = filepath.Base(doc)
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(named)) {
		if label := name + `="`; !shown.Has(name) && !shown.Has(name+"_bucket") &&
			!strings.Contains(shown.Text, label) {
			t.Errorf("%s is of %s, and no node shows it", name, named[name])
		}
	}
}

// documented matches a row of the metrics table: a name and its labels.
var documented = regexp.MustCompile("(?m)^\\| `(granary_[a-z0-9_]+)` \\|([^|]*)\\|")

// F1: docs/reference/metrics.md lists exactly the series and labels that a node exports.
func TestF1_DocsListAllMetrics(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join(repository, "docs/reference/metrics.md"))
	if err != nil {
		t.Fatal(err)
	}
	listed := make(map[string]string)
	for _, row := range documented.FindAllStringSubmatch(string(text), -1) {
		labels := strings.FieldsFunc(row[2], func(r rune) bool { return strings.ContainsRune("`, ", r) })
		slices.Sort(labels)
		listed[row[1]] = strings.Join(labels, " ")
	}
	shown := scrapeAllMetrics(t).Families("granary_")
	for _, name := range slices.Sorted(maps.Keys(shown)) {
		if labels, ok := listed[name]; !ok || labels != shown[name] {
			t.Errorf("a node shows %s with the labels %q; listed: %v, %q", name, shown[name], ok, labels)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(listed)) {
		if _, ok := shown[name]; !ok {
			t.Errorf("%s is listed, and no node shows it", name)
		}
	}
}

// prometheusTool finds a Prometheus program in build/, where make test-integration installs it, or in PATH.
func prometheusTool(t *testing.T, program string) string {
	t.Helper()
	path, err := exec.LookPath(filepath.Join(repository, "build", program))
	if errors.Is(err, fs.ErrNotExist) {
		path, err = exec.LookPath(program)
	}
	switch {
	case err == nil:
		return path
	case os.Getenv("GRANARY_TEST_REQUIRE_PROMETHEUS") != "":
		t.Fatalf("no %s: %v", program, err)
	}
	t.Skipf("no %s here; it is in the Debian package prometheus", program)
	return ""
}

// F4: Prometheus evaluates the rules, and each alert fires only for its causes (alerts_test.yaml).
func TestF4_AlertsAreRaisedByTheirCausesOnly(t *testing.T) {
	t.Parallel()
	var file struct {
		RuleFiles          []string `yaml:"rule_files"`
		EvaluationInterval string   `yaml:"evaluation_interval"`
		Tests              []struct {
			Name, Interval string
			InputSeries    []map[string]string `yaml:"input_series"`
			AlertRuleTest  []struct {
				EvalTime  string `yaml:"eval_time"`
				Alertname string
				ExpAlerts []any `yaml:"exp_alerts"`
			} `yaml:"alert_rule_test"`
		}
	}
	readYAML(t, alertTests, &file)
	raised, silent := make(map[string]bool), make(map[string]bool)
	for _, test := range file.Tests {
		for _, a := range test.AlertRuleTest {
			raised[a.Alertname] = raised[a.Alertname] || len(a.ExpAlerts) > 0
			silent[a.Alertname] = silent[a.Alertname] || len(a.ExpAlerts) == 0
		}
	}
	for _, a := range alerts(t) {
		if !raised[a.Alert] || !silent[a.Alert] {
			t.Errorf("nothing in %s raises %s, or nothing leaves it silent", alertTests, a.Alert)
		}
	}
	tool := prometheusTool(t, "promtool")
	for _, args := range [][]string{{"check", "rules", alertsFile}, {"test", "rules", alertTests}} {
		if out, err := exec.CommandContext(t.Context(), tool, args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}

// F4: promtool finds no problem in a node's metrics.
func TestF4_PromtoolReadsANodesMetrics(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "handbook")
	cmd := exec.CommandContext(t.Context(), prometheusTool(t, "promtool"), "check", "metrics")
	cmd.Stdin = strings.NewReader(s.Metrics(t).Text)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
