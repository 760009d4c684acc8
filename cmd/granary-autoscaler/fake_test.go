package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// testEnv fakes the Kubernetes API and a Granary cluster, and records the changes made to them.
type testEnv struct {
	mu       sync.Mutex
	objects  map[string]map[string]any // Kubernetes objects, by path
	version  int
	plan     []decision
	nodes    map[string]string // states, by name
	done     []string
	asked    []size
	broken   bool // Granary responds with an error
	conflict bool // the next Kubernetes write fails with a conflict
}

func (w *testEnv) note(format string, args ...any) {
	w.done = append(w.done, fmt.Sprintf(format, args...))
}

// history returns the changes so far.
func (w *testEnv) history() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Join(w.done, ", ")
}

func (w *testEnv) set(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func replicasOf(o map[string]any) int {
	spec, _ := o["spec"].(map[string]any)
	switch n := spec["replicas"].(type) {
	case float64:
		return int(n)
	case int:
		return n
	}
	return 0
}

func scaleOf(name string, n int) map[string]any {
	return map[string]any{
		"apiVersion": "autoscaling/v1",
		"kind":       "Scale",
		"metadata":   map[string]any{"name": name, "namespace": "g", "resourceVersion": "1"},
		"spec":       map[string]any{"replicas": n},
	}
}

const apps = "/apis/apps/v1/namespaces/g/"

func newTestEnv(t *testing.T) (*testEnv, config) {
	t.Helper()
	w := &testEnv{
		objects: map[string]map[string]any{
			apps + "deployments/gateway/scale": scaleOf("gateway", 3),
			apps + "statefulsets/host/scale":   scaleOf("host", 5),
		},
		nodes: map[string]string{"host-4": live, "host-3": live},
	}
	kube, granary := httptest.NewServer(http.HandlerFunc(w.kubernetes)), httptest.NewServer(http.HandlerFunc(w.granary))
	t.Cleanup(kube.Close)
	t.Cleanup(granary.Close)
	dir := t.TempDir()
	token, kubeconfig := filepath.Join(dir, "token"), filepath.Join(dir, "kubeconfig")
	for path, text := range map[string]string{
		token: "SECRET\n",
		kubeconfig: fmt.Sprintf(`{"apiVersion":"v1","kind":"Config","current-context":"c",
		"clusters":[{"name":"c","cluster":{"server":%q}}],"users":[{"name":"c","user":{}}],"contexts":[{"name":"c","context":{"cluster":"c","user":"c"}}]}`, kube.URL),
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c, err := parse(
		[]string{
			"--server",
			granary.URL,
			"--token-file",
			token,
			"--kubeconfig",
			kubeconfig,
			"--namespace",
			"g",
			"--dry-run=false",
			"--listen",
			"127.0.0.1:0",
			"--api",
			"deployment/gateway,2-40",
			"--processing",
			"statefulset/host",
		},
		os.Getenv,
		t.Output(),
	)
	if err != nil {
		t.Fatal(err)
	}
	return w, c
}

func (w *testEnv) kubernetes(out http.ResponseWriter, r *http.Request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fail := func(code int, reason string) {
		out.Header().Set("Content-Type", "application/json")
		out.WriteHeader(code)
		_ = json.NewEncoder(out).Encode(map[string]any{
			"apiVersion": "v1",
			"kind":       "Status",
			"status":     "Failure",
			"code":       code,
			"reason":     reason,
			"message":    reason,
		})
	}
	path, o := r.URL.Path, w.objects[r.URL.Path]
	if r.Method != http.MethodGet {
		var sent map[string]any
		if err := json.NewDecoder(r.Body).Decode(&sent); err != nil {
			fail(http.StatusBadRequest, "BadRequest")
			return
		}
		meta := sent["metadata"].(map[string]any)
		if r.Method == http.MethodPost {
			path += "/" + meta["name"].(string)
			if w.objects[path] != nil {
				fail(http.StatusConflict, "AlreadyExists")
				return
			}
		} else if was := o["metadata"].(map[string]any)["resourceVersion"]; was != meta["resourceVersion"] || w.conflict {
			w.conflict = false
			fail(http.StatusConflict, "Conflict")
			return
		}
		if strings.HasSuffix(path, "/scale") {
			w.note("%s %d→%d", meta["name"], replicasOf(o), replicasOf(sent))
		}
		w.version++
		meta["resourceVersion"] = strconv.Itoa(w.version)
		w.objects[path], o = sent, sent
	}
	if o == nil {
		fail(http.StatusNotFound, "NotFound")
		return
	}
	out.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(out).Encode(o)
}

func (w *testEnv) granary(out http.ResponseWriter, r *http.Request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if r.Header.Get("Authorization") != "Bearer SECRET" || w.broken {
		out.WriteHeader(http.StatusServiceUnavailable)
		_, _ = out.Write([]byte(`{"code":"unavailable","message":"the store is away"}`))
		return
	}
	answer := map[string]any{}
	switch r.URL.Path {
	case "/granary.v1.ClusterService/GetScalingPlan":
		var sent struct{ Sizes []size }
		_ = json.NewDecoder(r.Body).Decode(&sent)
		w.asked = sent.Sizes
		answer["decisions"] = w.plan
	case "/granary.v1.ClusterService/ListNodes":
		var nodes []map[string]string
		for name, state := range w.nodes {
			if state == draining { // it will have left by the next poll
				w.nodes[name] = left
			}
			nodes = append(nodes, map[string]string{
				"name":   "nodes/" + name,
				"state":  state,
				"gossip": "GOSSIP_STATE_ALIVE",
			})
		}
		answer["nodes"] = nodes
	case "/granary.v1.ClusterService/DrainNode":
		var sent struct{ Name string }
		_ = json.NewDecoder(r.Body).Decode(&sent)
		w.nodes[sent.Name] = draining
		w.note("drain %s", sent.Name)
	}
	_ = json.NewEncoder(out).Encode(answer)
}
