package kube

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Metrics supplies the pod metrics that metrics-server and the Prometheus adapter would report. Its functions
// are called concurrently.
type Metrics struct {
	// Usage returns the CPU in millicores and the memory in bytes of each container of a pod.
	Usage func(pod string) (milliCPU, bytes int64)
	// Custom returns a pod's value of the named metric, in thousandths.
	Custom func(pod, metric string) int64
}

const (
	resourceMetrics = "metrics.k8s.io/v1beta1"
	customMetrics   = "custom.metrics.k8s.io/v1beta2"
)

// ServeMetrics serves the metrics.k8s.io and custom.metrics.k8s.io APIs until the test ends. Only one test per
// cluster can do so at a time.
func (c *Cluster) ServeMetrics(t testing.TB, m Metrics) {
	t.Helper()
	s := httptest.NewTLSServer(m.handler(c))
	t.Cleanup(s.Close)
	at, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	port, err := strconv.Atoi(at.Port())
	if err != nil {
		t.Fatal(err)
	}
	// The API server proxies these APIs to a Service. An ExternalName Service can point to the test process.
	service := Object{"name": "metrics", "namespace": "kube-system"}
	objects := []Object{{"apiVersion": "v1", "kind": "Service", "metadata": service,
		"spec": Object{"type": "ExternalName", "externalName": at.Hostname(), "ports": []Object{{"port": port}}}}}
	for _, api := range []string{resourceMetrics, customMetrics} {
		group, version, _ := strings.Cut(api, "/")
		objects = append(objects, Object{"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
			"metadata": Object{"name": version + "." + group},
			"spec": Object{
				"group":                 group,
				"version":               version,
				"groupPriorityMinimum":  100,
				"versionPriority":       100,
				"insecureSkipTLSVerify": true,
				"service":               Object{"name": "metrics", "namespace": "kube-system", "port": port},
			}})
	}
	for _, o := range objects {
		if err := c.Apply(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
}

// handler implements the parts of both APIs that HorizontalPodAutoscalers use.
func (m Metrics) handler(c *Cluster) http.Handler {
	mux := http.NewServeMux()
	say := func(w http.ResponseWriter, o Object) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(o) // the client may have disconnected
	}
	for api, resource := range map[string]string{resourceMetrics: "pods", customMetrics: "pods/any"} {
		mux.HandleFunc("GET /apis/"+api, func(w http.ResponseWriter, _ *http.Request) {
			say(w, Object{"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": api,
				"resources": []Object{{
					"name":       resource,
					"namespaced": true,
					"kind":       "PodMetrics",
					"verbs":      []string{"get", "list"},
				}}})
		})
	}
	each := func(one func(r *http.Request, p pod) Object, api, kind string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			var asked pods
			selector := "?labelSelector=" + url.QueryEscape(r.URL.Query().Get("labelSelector"))
			if err := c.Do(
				r.Context(),
				http.MethodGet,
				"/api/v1/namespaces/"+r.PathValue("namespace")+"/pods"+selector,
				nil,
				&asked,
			); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			items := []Object{} // never null
			for _, p := range asked.Items {
				items = append(items, one(r, p))
			}
			say(w, Object{"kind": kind, "apiVersion": api, "metadata": Object{}, "items": items})
		}
	}
	mux.HandleFunc(
		"GET /apis/"+resourceMetrics+"/namespaces/{namespace}/pods",
		each(m.usage, resourceMetrics, "PodMetricsList"),
	)
	mux.HandleFunc(
		"GET /apis/"+customMetrics+"/namespaces/{namespace}/pods/*/{metric}",
		each(m.custom, customMetrics, "MetricValueList"),
	)
	return mux
}

func (m Metrics) usage(_ *http.Request, p pod) Object {
	cpu, memory := m.Usage(p.Metadata.Name)
	var containers []Object
	for _, one := range p.Spec.Containers {
		containers = append(containers, Object{
			"name":  one.Name,
			"usage": Object{"cpu": fmt.Sprintf("%dm", cpu), "memory": strconv.FormatInt(memory, 10)},
		})
	}
	return Object{
		"metadata":   Object{"name": p.Metadata.Name, "namespace": p.Metadata.Namespace, "labels": p.Metadata.Labels},
		"timestamp":  now(),
		"window":     "30s",
		"containers": containers,
	}
}

func (m Metrics) custom(r *http.Request, p pod) Object {
	metric := r.PathValue("metric")
	return Object{
		"describedObject": Object{
			"kind":       "Pod",
			"apiVersion": "v1",
			"name":       p.Metadata.Name,
			"namespace":  p.Metadata.Namespace,
		},
		"metric":    Object{"name": metric},
		"timestamp": now(),
		"value":     fmt.Sprintf("%dm", m.Custom(p.Metadata.Name, metric)),
	}
}

func now() string { return time.Now().UTC().Format(time.RFC3339) }
