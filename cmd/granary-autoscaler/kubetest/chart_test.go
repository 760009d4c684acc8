package kubetest

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"granary.dev/granary/tools/kube"
)

// The autoscaler runs with the arguments and the service account that the chart gives it. Only its addresses and
// files are replaced, and the test decides the plan.
func TestHelmUpgradesAndRollsBackWhatTheAutoscalerScaled_G3_H3(t *testing.T) {
	c := kube.Start(t)
	run := func(program string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(
			t.Context(),
			filepath.Join(os.Getenv("GRANARY_KUBE_PROGRAMS"), program),
			append(args, "--kubeconfig", c.Kubeconfig, "--namespace", namespace)...)
		cmd.Stderr = t.Output()
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s %v: %v", program, args, err)
		}
		return string(out)
	}
	const chart = "../../../deploy/helm/granary"
	run(
		"helm",
		"install",
		"granary",
		chart,
		"--create-namespace",
		"--set",
		"image.tag=old,autoscaler.enabled=true,autoscaler.caSecret=ca,tls.secretName=api",
		"--set",
		"namespace.create=false,postgres.enabled=false,postgres.existingSecret=database,qdrant.enabled=false,redis.enabled=false",
	)

	g, ca := &granary{}, filepath.Join(t.TempDir(), "ca.crt")
	server := httptest.NewTLSServer(g)
	defer server.Close()
	if err := os.WriteFile(
		ca,
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
		0o600,
	); err != nil {
		t.Fatal(err)
	}
	args := run("kubectl", "get", "deployment", account, "-o", "jsonpath={.spec.template.spec.containers[0].args[*]}")
	if !strings.Contains(args, "--server=https://granary:80 ") {
		t.Fatalf("the autoscaler's arguments are %s", args)
	}
	args = strings.NewReplacer("https://granary:80", server.URL, "/etc/granary/ca/ca.crt", ca).Replace(args)
	start := starter(t, c, "system:serviceaccount:"+namespace+":"+account, strings.Fields(args)...)
	scale := func(gateways, hosts int) { // stops the autoscaler again, so that it cannot repair what Helm does
		g.want(gateways, hosts)
		scaler := start()
		kube.Await(t, "the plan is carried out", func(ctx context.Context) bool {
			return replicas(ctx, c, gateway) == gateways && replicas(ctx, c, host) == hosts
		})
		_ = scaler.Process.Signal(syscall.SIGTERM)
		_ = scaler.Wait()
	}
	expect := func(gateways, hosts int, tag string) {
		t.Helper()
		got := run("kubectl", "get", "deployment/granary-gateway", "statefulset/granary-host", "-o",
			"jsonpath={.items[*].spec.replicas} {.items[*].spec.template.spec.containers[0].image}")
		if want := fmt.Sprintf("%d %d granary:%s granary:%[3]s", gateways, hosts, tag); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	scale(4, 6)
	run("helm", "upgrade", "granary", chart, "--reset-then-reuse-values", "--set", "image.tag=new")
	expect(4, 6, "new")
	scale(8, 12)
	run("helm", "rollback", "granary")
	expect(8, 12, "old")
}
