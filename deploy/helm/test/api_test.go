package chart

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"granary.dev/granary/tools/kube"
)

// define makes the kinds that operators bring, as their own modules define them.
func define(t *testing.T, c *kube.Cluster) {
	t.Helper()
	for pattern, module := range map[string]string{
		"config/crd/bases/postgresql.cnpg.io_clusters.yaml":             "github.com/cloudnative-pg/cloudnative-pg",
		"config/crd/bases/postgresql.cnpg.io_scheduledbackups.yaml":     "github.com/cloudnative-pg/cloudnative-pg",
		"config/crd/standard/gateway.networking.k8s.io_httproutes.yaml": "sigs.k8s.io/gateway-api",
	} {
		text, err := os.ReadFile(
			filepath.Join(strings.TrimSpace(run(t, "go", "list", "-m", "-f", "{{.Dir}}", module)), pattern),
		)
		if err != nil {
			t.Fatal(err)
		}
		for _, part := range between.Split(string(text), -1) {
			var o kube.Object
			if err := yaml.Unmarshal([]byte(part), &o); err != nil {
				t.Fatal(err)
			}
			if o == nil {
				continue
			}
			if err := c.Apply(t.Context(), o); err != nil {
				t.Fatal(err)
			}
			path, err := c.PathOf(t.Context(), o)
			if err != nil {
				t.Fatal(err)
			}
			kube.Await(t, path+" is served", func(ctx context.Context) bool {
				var d struct {
					Status struct {
						Conditions []struct{ Type, Status string }
					}
				}
				if c.Do(ctx, http.MethodGet, path, nil, &d) != nil {
					return false
				}
				for _, s := range d.Status.Conditions {
					if s.Type == "Established" && s.Status == "True" {
						return true
					}
				}
				return false
			})
		}
	}
}

// give gives all manifests to the API, except those of the Prometheus Operator and the Barman Cloud
// plugin, whose CRDs are in no module that the tests use. The test of types covers them.
func give(t *testing.T, to func(context.Context, kube.Object) error, all []manifest) {
	t.Helper()
	for _, m := range all {
		if m.version == "monitoring.coreos.com/v1" || m.version == "barmancloud.cnpg.io/v1" {
			continue
		}
		if err := to(t.Context(), m.object); err != nil {
			t.Errorf("%s %s: %v", m.kind, m.name, err)
		}
	}
}

// H1: a real API server takes what the chart makes, and does with it what it is for: there are
// as many pods as the defaults say, the autoscaler follows the load, and hosts can be scaled.
func TestKubernetesTakesTheChart_H1(t *testing.T) {
	c := kube.Start(t)
	define(t, c)
	give(t, c.Apply, render(t, ""))
	for name, values := range installations {
		t.Run(name, func(t *testing.T) { give(t, c.Check, render(t, values)) })
	}
	c.PlayNodes(t)
	load := make(chan int64, 1)
	load <- 50
	c.ServeMetrics(t, kube.Metrics{
		Usage: func(string) (int64, int64) { return 100, 100 << 20 },
		Custom: func(_, metric string) int64 {
			if metric != "kb_requests_per_second" {
				return 0
			}
			now := <-load
			load <- now
			return now * 1000
		},
	})
	replicas := func(kind, name string) func(int) func(context.Context) bool {
		return func(n int) func(context.Context) bool {
			return func(ctx context.Context) bool {
				var o struct{ Status struct{ ReadyReplicas int } }
				err := c.Do(ctx, http.MethodGet, "/apis/apps/v1/namespaces/"+namespace+"/"+kind+"/"+name, nil, &o)
				return err == nil && o.Status.ReadyReplicas == n
			}
		}
	}
	gateways, hosts := replicas("deployments", "granary-gateway"), replicas("statefulsets", "granary-host")
	kube.Await(t, "there are 3 gateways", gateways(3))
	kube.Await(t, "there are 5 hosts", hosts(5))
	kube.Await(t, "there are 3 nodes of Qdrant", replicas("statefulsets", "granary-qdrant")(3))
	<-load
	load <- 200
	kube.Await(t, "twice the load brings more gateways", func(ctx context.Context) bool {
		return gateways(6)(ctx) || gateways(12)(ctx) || gateways(50)(ctx)
	})
	scale := kube.Object{"spec": kube.Object{"replicas": 7}}
	if err := c.Patch(
		t.Context(),
		"/apis/apps/v1/namespaces/"+namespace+"/statefulsets/granary-host/scale",
		scale,
		nil,
	); err != nil {
		t.Fatal(err)
	}
	kube.Await(t, "there are 7 hosts", hosts(7))
}
