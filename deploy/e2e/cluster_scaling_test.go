//go:build unix

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/internal/testkit/testsize"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// scalingPlan requests the recommended number of processing nodes, given that four have run for an hour.
func scalingPlan(ctx context.Context, c granaryv1connect.ClusterServiceClient) (*v1.ScalingDecision, error) {
	processing := v1.ScalingGroup_SCALING_GROUP_PROCESSING
	r, err := c.GetScalingPlan(ctx, &v1.GetScalingPlanRequest{Sizes: []*v1.ScalingSize{{
		Group:        processing,
		Instances:    4,
		UnchangedFor: durationpb.New(time.Hour),
	}}})
	for _, d := range r.GetDecisions() {
		if d.GetGroup() == processing {
			return d, err
		}
	}
	return nil, err
}

// G1, G3: a cluster under load with one node too many recommends removing it. The node is drained and
// stopped, as granary-autoscaler and Kubernetes do, and no request fails.
func TestClusterShrinksByItsPlanWithoutAFailedRequest_G1_G3(t *testing.T) {
	testsize.Long(t)
	runInParallel(t)
	c := newCluster(t, clusterOptions{nodes: 4, seed: seedOf(t), config: behindBalancer})
	stalls := watchStalls(t)
	front := newBalancer(c)
	defer front.end()
	tr := startTraffic(t, c, 2, 250*time.Millisecond, func(w *worker) { w.front = front })
	token, err := os.ReadFile(filepath.Join(c.members[0].data, "dev-operator-token"))
	if err != nil {
		t.Fatal(err)
	}
	operator := granaryv1connect.NewClusterServiceClient(connect.NewClient(connecthttp.NewTransport(
		&http.Client{
			Timeout:   15 * time.Second,
			Transport: bearer(strings.TrimSpace(string(token))),
		},
		"http://"+c.members[0].api,
	)))
	retryUntil(t, "the plan has three nodes", 2*time.Minute, func(ctx context.Context) error {
		d, err := scalingPlan(ctx, operator)
		if err != nil || d.GetTargetInstances() != 3 {
			sleep(ctx, time.Second) // nodes report their load four times a minute
			return fmt.Errorf("%v, %w", d, err)
		}
		return nil
	})
	last := c.members[3]
	retryUntil(t, "it is drained", time.Minute, func(ctx context.Context) error {
		_, err := operator.DrainNode(ctx, &v1.DrainNodeRequest{Name: last.name})
		return err
	})
	retryUntil(t, "it has left", time.Minute, func(ctx context.Context) error {
		r, err := operator.ListNodes(ctx, &v1.ListNodesRequest{})
		for _, n := range r.GetNodes() {
			if n.GetName() == "nodes/"+last.name && n.GetState() == v1.NodeState_NODE_STATE_LEFT {
				return nil
			}
		}
		return fmt.Errorf("%v, %w", r, err)
	})
	if _, err := last.stop(); err != nil {
		t.Fatal(err)
	}
	sleep(t.Context(), time.Second) // the others go on
	stalled := stalls()
	tr.finish()
	var failures []string
	for _, o := range tr.history.ops {
		if o.fate == outcomeUnknown {
			failures = append(failures, fmt.Sprintf("%s %s failed after %d tries: %s",
				o.action, o.id, o.tries, o.reason))
		}
	}
	t.Logf("%d requests, %d failed", len(tr.history.ops), len(failures))
	failUnlessStalled(t, stalled, failures)
}
