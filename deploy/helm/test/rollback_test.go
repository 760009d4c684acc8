package chart

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"granary.dev/granary/tools/kube"
)

// release runs helm and kubectl on an installation in a namespace of its own.
type release struct {
	*testing.T
	cluster   *kube.Cluster
	namespace string
}

func (r release) run(program string, args ...string) string {
	r.Helper()
	return run(r.T, program, append(args, "--kubeconfig", r.cluster.Kubeconfig, "--namespace", r.namespace)...)
}

func (r release) upgrade(args ...string) {
	r.Helper()
	r.run(
		"helm",
		append([]string{
			"upgrade",
			"--install",
			"--create-namespace",
			"granary",
			chart,
			"--reset-then-reuse-values",
			"--set",
			"namespace.create=false,postgres.enabled=false,postgres.existingSecret=database,qdrant.enabled=false,redis.enabled=false",
		}, args...)...)
}

func (r release) want(workload string, replicas int, tag string) {
	r.Helper()
	got := r.run("kubectl", "get", workload, "-o",
		"jsonpath={.spec.replicas} {.spec.template.spec.containers[0].image}")
	if want := fmt.Sprint(replicas, " granary:", tag); got != want {
		r.Errorf("%s is %q, want %q", workload, got, want)
	}
}

// scaleUpgradeAndRollBack changes counts as both autoscalers do, through the scale subresource.
func (r release) scaleUpgradeAndRollBack(workload string) {
	r.Helper()
	r.run("kubectl", "scale", workload, "--replicas=6")
	r.upgrade("--set", "image.tag=new")
	r.want(workload, 6, "new")
	r.run("kubectl", "scale", workload, "--replicas=12")
	r.run("helm", "rollback", "granary")
	r.want(workload, 12, "old")
}

func TestARollbackRestoresTheImageAndKeepsTheCounts_H3(t *testing.T) {
	const gateways, hosts = "deployment/granary-gateway", "statefulset/granary-host"
	cluster := kube.Start(t)
	t.Run("HPA", func(t *testing.T) {
		r := release{t, cluster, "hpa"}
		for i, tag := range []string{"old", "new"} {
			count := fmt.Sprint(4 * (i + 1))
			r.upgrade("--set", "image.tag="+tag+",gateway.autoscaling.minReplicas="+count)
			// the real controller scales
			r.run("kubectl", "wait", gateways, "--timeout=2m", "--for=jsonpath={.spec.replicas}="+count)
		}
		r.run("helm", "rollback", "granary")
		r.want(gateways, 8, "old")
	})
	t.Run("ClientSideApply", func(t *testing.T) {
		r, flags := release{t, cluster, "client-side"}, []string{"--set", "image.tag=old,autoscaler.enabled=true"}
		if !strings.HasPrefix(run(t, "helm", "version", "--short"), "v3") {
			flags = append(flags, "--server-side=false")
		}
		r.upgrade(flags...)
		r.scaleUpgradeAndRollBack(hosts)
	})
	t.Run("AutoscalerEnabledLater", func(t *testing.T) {
		r := release{t, cluster, "later"}
		r.upgrade("--set", "image.tag=old")
		r.upgrade("--set", "autoscaler.enabled=true")
		r.want(hosts, 5, "old")
		if strings.HasPrefix(run(t, "helm", "version", "--short"), "v3") {
			return // it cannot hand a field over
		}
		handOver := exec.CommandContext(
			t.Context(),
			tool(t, "kubectl"),
			"apply",
			"--server-side",
			"--field-manager=autoscaler",
			"-f",
			"-",
			"--kubeconfig",
			cluster.Kubeconfig,
			"--namespace",
			r.namespace,
		)
		handOver.Stdin = strings.NewReader(r.run(
			"kubectl",
			"get",
			hosts,
			"-o",
			`go-template={"apiVersion": "apps/v1", "kind": "{{.kind}}", "metadata": {"name": "{{.metadata.name}}"}, "spec": {"replicas": {{.spec.replicas}} }}`,
		))
		if out, err := handOver.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		r.upgrade()
		r.want(hosts, 5, "old")
		r.scaleUpgradeAndRollBack(hosts)
	})
}
