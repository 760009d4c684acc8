package kube

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"time"
)

type pods struct{ Items []pod }

type pod struct {
	Metadata struct {
		Name, Namespace string
		Labels          map[string]string
	}
	Spec struct {
		Containers []struct{ Name string }
	}
}

// PlayNodes simulates kubelets until the test ends: it marks each pod as running and ready, though nothing runs
// in it. What controllers derive from that, such as readyReplicas, is real.
func (c *Cluster) PlayNodes(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	all.Go(func() {
		for ctx.Err() == nil {
			c.playNodes(ctx)
			select {
			case <-ctx.Done():
			case <-time.After(100 * time.Millisecond):
			}
		}
	})
	t.Cleanup(func() {
		cancel()
		all.Wait()
	})
}

// playNodes marks the pending pods as ready. It leaves failures, such as a concurrently deleted pod, to the next
// round.
func (c *Cluster) playNodes(ctx context.Context) {
	var waiting pods
	if c.Do(ctx, http.MethodGet, "/api/v1/pods?fieldSelector=status.phase%3DPending", nil, &waiting) != nil {
		return
	}
	since := time.Now().Add(-time.Hour).UTC().Format(time.RFC3339)
	condition := func(kind string) Object {
		return Object{"type": kind, "status": "True", "lastTransitionTime": since}
	}
	for _, p := range waiting.Items {
		var containers []Object
		for _, one := range p.Spec.Containers {
			containers = append(containers, Object{
				"name":         one.Name,
				"ready":        true,
				"restartCount": 0,
				"image":        "",
				"imageID":      "",
				"state":        Object{"running": Object{"startedAt": since}},
			})
		}
		_ = c.Patch(
			ctx,
			"/api/v1/namespaces/"+p.Metadata.Namespace+"/pods/"+p.Metadata.Name+"/status",
			Object{"status": Object{
				"phase":             "Running",
				"startTime":         since,
				"containerStatuses": containers,
				"conditions": []Object{
					condition("PodScheduled"),
					condition("Initialized"),
					condition("ContainersReady"),
					condition("Ready"),
				},
			}},
			nil,
		)
	}
}
