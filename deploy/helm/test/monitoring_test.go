package chart

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"sigs.k8s.io/yaml"

	"granary.dev/granary/internal/testkit/porttest"
	"granary.dev/granary/tools/kube"
)

// A real Prometheus scrapes with the chart's relabelings and rules, and with the labels that the operator gives a target.
func TestAlertsMatchUnderTheOperatorsLabels_H1(t *testing.T) {
	program, err := exec.LookPath(filepath.Join(repository, "build/prometheus"))
	if err != nil {
		program = tool(t, "prometheus")
	}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, `granary_breaker_failed_checks{service="vector_store",operation="search"} 9`)
	}))
	defer node.Close()

	all := render(t, "monitoring: {serviceMonitor: true, alerts: true}")
	rules := find[monitoring.PrometheusRule](t, all, "PrometheusRule", "granary").Spec
	rulesText, err := yaml.Marshal(rules)
	check(t, err)

	var relabelings []string
	monitor := find[monitoring.ServiceMonitor](t, all, "ServiceMonitor", "granary")
	for _, r := range monitor.Spec.Endpoints[0].MetricRelabelConfigs {
		relabelings = append(relabelings, fmt.Sprintf("{action: %s, source_labels: %s, regex: %q, target_label: %s}",
			r.Action, r.SourceLabels, r.Regex, r.TargetLabel))
	}
	config := valuesFile(t, fmt.Sprintf(`
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [%s]
scrape_configs:
  - job_name: granary
    static_configs: [{targets: ["%s"], labels: {service: granary-nodes, namespace: granary, pod: granary-host-0}}]
    metric_relabel_configs: [%s]
`, valuesFile(t, string(rulesText)), node.Listener.Addr(), strings.Join(relabelings, ", ")))

	address := porttest.Addr(t)
	server := exec.CommandContext(t.Context(), program,
		"--config.file", config, "--storage.tsdb.path", t.TempDir(), "--web.listen-address", address)
	server.Stderr = t.Output()
	check(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // the end of the context has killed it

	kube.Await(t, "the alert about the vector store is pending", func(ctx context.Context) bool {
		return strings.Contains(download(ctx, "http://"+address+"/api/v1/alerts"), "GranaryVectorStoreAway")
	})
}

// download returns the body at a URL, or "" if there is none yet.
func download(ctx context.Context, url string) string {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return ""
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()

	body, _ := io.ReadAll(response.Body)
	return string(body)
}
