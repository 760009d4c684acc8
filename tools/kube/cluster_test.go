package kube_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/tools/kube"
)

const (
	apps        = "/apis/apps/v1/namespaces/default/deployments/web"
	autoscaling = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers/web"
)

// web returns a Deployment whose pods each request one core and 1 GiB.
func web(replicas int) kube.Object {
	labels := kube.Object{"app": "web"}
	return kube.Object{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": kube.Object{"name": "web"},
		"spec": kube.Object{
			"replicas": replicas,
			"selector": kube.Object{"matchLabels": labels},
			"template": kube.Object{
				"metadata": kube.Object{"labels": labels},
				"spec": kube.Object{"containers": []kube.Object{{"name": "web", "image": "example/web:1",
					"resources": kube.Object{"requests": kube.Object{"cpu": "1", "memory": "1Gi"}}}}}},
		}}
}

// ready returns the number of ready pods of the Deployment, or -1 on an error.
func ready(ctx context.Context, c *kube.Cluster) int {
	var d struct{ Status struct{ ReadyReplicas int } }
	if c.Do(ctx, http.MethodGet, apps, nil, &d) != nil {
		return -1
	}
	return d.Status.ReadyReplicas
}

// The control plane is complete: it validates objects, its controllers create pods, the scale subresource and an
// autoscaler change their number, and RBAC restricts an account to its role.
func TestControlPlane(t *testing.T) {
	c := kube.Start(t)
	c.PlayNodes(t)
	ctx := t.Context()

	wrong := web(1)
	wrong["spec"].(kube.Object)["replcas"] = 3
	if err := c.Apply(ctx, wrong); err == nil || !strings.Contains(err.Error(), "replcas") {
		t.Fatalf("an unknown field: %v", err)
	}
	if err := c.Apply(ctx, web(2)); err != nil {
		t.Fatal(err)
	}
	kube.Await(t, "two pods are ready", func(ctx context.Context) bool { return ready(ctx, c) == 2 })
	if err := c.Patch(ctx, apps+"/scale", kube.Object{"spec": kube.Object{"replicas": 3}}, nil); err != nil {
		t.Fatal(err)
	}
	kube.Await(t, "three pods are ready", func(ctx context.Context) bool { return ready(ctx, c) == 3 })
	var refused *kube.StatusError
	if err := c.As(
		"system:serviceaccount:default:stranger",
	).Do(
		ctx,
		http.MethodGet,
		apps,
		nil,
		nil,
	); !errors.As(err, &refused) ||
		refused.Reason != "Forbidden" {
		t.Errorf("an account without a role: %v", err)
	}

	c.ServeMetrics(t, kube.Metrics{
		Usage:  func(string) (int64, int64) { return 100, 1 << 20 },
		Custom: func(string, string) int64 { return 200_000 }, // 200 per second
	})
	metric := kube.Object{
		"type": "Pods",
		"pods": kube.Object{
			"metric": kube.Object{"name": "requests"},
			"target": kube.Object{"type": "AverageValue", "averageValue": "100"},
		},
	}
	cpu := kube.Object{
		"type":     "Resource",
		"resource": kube.Object{"name": "cpu", "target": kube.Object{"type": "Utilization", "averageUtilization": 70}},
	}
	if err := c.Apply(ctx, kube.Object{
		"apiVersion": "autoscaling/v2",
		"kind":       "HorizontalPodAutoscaler",
		"metadata":   kube.Object{"name": "web"},
		"spec": kube.Object{
			"minReplicas":    1,
			"maxReplicas":    5,
			"scaleTargetRef": kube.Object{"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
			"metrics":        []kube.Object{metric, cpu},
		},
	}); err != nil {
		t.Fatal(err)
	}
	kube.Await(t, "the autoscaler has made five of three", func(ctx context.Context) bool { return ready(ctx, c) == 5 })
	var hpa struct {
		Status struct{ CurrentMetrics []struct{ Type string } }
	}
	if err := c.Do(ctx, http.MethodGet, autoscaling, nil, &hpa); err != nil || len(hpa.Status.CurrentMetrics) != 2 {
		t.Errorf("the autoscaler reads %+v, %v", hpa, err)
	}
}
