package chart

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/testkit/testbinary"
	"granary.dev/granary/storage/pgtest"
	"granary.dev/granary/storage/qdranttest"
	"granary.dev/granary/storage/redistest"
	"granary.dev/granary/tools/kube"
)

// documented are the commands below a heading of the manual's page, by blocks.
func documented(t *testing.T, heading string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, "docs/guides/kubernetes.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var blocks []string
	for _, b := range regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```$").FindAllStringSubmatch(section, -1) {
		// No pod ever becomes ready here, because only the test runs their containers.
		blocks = append(blocks, strings.ReplaceAll(b[1], " --wait --timeout 15m", ""))
	}
	return blocks
}

// shell runs commands in a copy of the reader's folder, with what the page asks for in PATH.
type shell struct {
	*testing.T
	dir, path, kubeconfig string
}

func newShell(t *testing.T, c *kube.Cluster) *shell {
	t.Helper()
	s := &shell{T: t, dir: t.TempDir(), path: openFolder(t), kubeconfig: c.Kubeconfig}
	root, err := filepath.Abs(repository)
	if err != nil {
		t.Fatal(err)
	}

	// Pods run as another user, who may not be able to enter the checkout.
	program := filepath.Join(s.path, "granary")
	if built := os.Getenv(testbinary.Variable); built != "" {
		run(t, "install", built, program)
	} else {
		run(t, "go", "-C", root, "build", "-o", program, "./cmd/granary")
	}

	for link, to := range map[string]string{
		filepath.Join(s.path, "kubectl"): tool(t, "kubectl"),
		filepath.Join(s.path, "helm"):    tool(t, "helm"),
		filepath.Join(s.dir, "deploy"):   filepath.Join(root, "deploy"),
		filepath.Join(s.dir, "examples"): filepath.Join(root, "examples"),
	} {
		if err := os.Symlink(to, link); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// do runs commands, and fails when one of them does.
func (s *shell) do(commands string) string {
	s.Helper()
	cmd := exec.CommandContext(s.Context(), "bash", "-e", "-o", "pipefail", "-c", commands)
	cmd.Dir = s.dir
	cmd.Env = append(
		os.Environ(),
		"PATH="+s.path+":"+os.Getenv("PATH"),
		"KUBECONFIG="+s.kubeconfig,
		"HOME="+s.dir,
		"XDG_CONFIG_HOME="+s.dir,
	)
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.Fatalf("%s\n%v\n%s", commands, err, out)
	}
	return string(out)
}

// database does what CloudNativePG does for the Cluster that the API has, with a PostgreSQL of
// this machine: a database whose owner may make no roles, the statements after it, a secret.
func (k *kubelet) database() {
	k.Helper()
	ctx := k.Context()
	var cluster struct {
		Spec struct {
			Bootstrap struct {
				InitDB struct {
					Database, Owner        string
					PostInitApplicationSQL []string
				}
			}
		}
	}
	if err := k.api.Do(
		ctx,
		http.MethodGet,
		"/apis/postgresql.cnpg.io/v1/namespaces/"+namespace+"/clusters/granary-postgres",
		nil,
		&cluster,
	); err != nil {
		k.Fatal(err)
	}
	want := cluster.Spec.Bootstrap.InitDB
	server, err := pgtest.Start(ctx, pgtest.Options{TCP: true})
	pgtest.SkipWithout(k, err)
	k.Cleanup(func() {
		if err := server.Stop(); err != nil {
			k.Error(err)
		}
	})
	at, err := url.Parse(server.URL("postgres"))
	if err != nil {
		k.Fatal(err)
	}
	as := func(user, password, database string) string {
		at.User, at.Path = url.UserPassword(user, password), "/"+database
		return at.String()
	}
	password := rand.Text()
	if err := server.Do(ctx, "postgres", "CREATE ROLE operator SUPERUSER LOGIN PASSWORD '"+password+"'"); err != nil {
		k.Fatal(err)
	}
	sql := func(database string, statements ...string) {
		k.Helper()
		db, err := pgx.Connect(ctx, as("operator", password, database))
		if err != nil {
			k.Fatal(err)
		}
		for _, s := range statements {
			_, failed := db.Exec(ctx, s)
			err = errors.Join(err, failed)
		}
		if err := errors.Join(err, db.Close(ctx)); err != nil {
			k.Fatal(err)
		}
	}
	// The server of the tests has a superuser of that name.
	sql("postgres", "ALTER ROLE granary RENAME TO first", fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD '%s'",
		want.Owner, password),
		fmt.Sprintf("CREATE DATABASE %s OWNER %s", want.Database, want.Owner))
	sql(want.Database, want.PostInitApplicationSQL...)
	address := strings.Replace(as(want.Owner, password, want.Database), "postgres://", "postgresql://", 1)
	if err := k.api.Apply(ctx, kube.Object{
		"apiVersion": "v1",
		"kind":       "Secret",
		"metadata":   kube.Object{"name": "granary-postgres-app", "namespace": namespace},
		"stringData": kube.Object{"uri": address},
	}); err != nil {
		k.Fatal(err)
	}
}

// H1, L4: the commands of the manual's page install a cluster in which the README's example works.
// The API server is real, and so are the pods that its controllers make; their containers run as
// processes of this machine, with the arguments, files, environment and probes that the API has.
func TestTheDocumentedCommandsInstallACluster_H1_L4(t *testing.T) {
	c := kube.Start(t)
	define(t, c)
	s := newShell(t, c)
	install := documented(t, "Install for production")
	if len(install) != 2 {
		t.Fatalf("%d blocks of commands below Install for production", len(install))
	}
	s.do(install[1]) // the first one is about the operator, which is not here

	k := &kubelet{T: t, api: c, program: filepath.Join(s.path, "granary")}
	k.database()
	keys := k.secret("granary-keys")
	redis := redistest.Start(t, redistest.Options{Password: string(keys["redis-password"])})
	qdrant := qdranttest.New(t, string(keys["qdrant-api-key"]))
	k.services = map[string]string{
		"granary-nodes:7946":  "127.0.10.1:7946",
		"granary-redis:6379":  redis.Addr(),
		"granary-qdrant:6334": qdrant.Addr(),
	}
	hosts := []*process{k.run("granary-host-0"), k.run("granary-host-1")}
	gateway := k.run(k.gateway())
	for _, p := range append(hosts, gateway) {
		k.awaitReady(p)
	}

	_, example, _ := strings.Cut(documented(t, "Try it")[0], "&\n") // after kubectl port-forward
	out := s.do("export GRANARY_SERVER=http://" + gateway.address("api") + "\n" + example)
	if !strings.Contains(out, "Unused days") {
		t.Errorf("the search does not find the passage:\n%s", out)
	}
	if qdrant.Points() == 0 {
		t.Error("no vector is in Qdrant")
	}
	if nodes := s.do(
		"granary cluster nodes --server http://" + gateway.address("api") + " --token-file keys/operator-token",
	); !strings.Contains(
		nodes,
		"granary-host-1",
	) {
		t.Errorf("the cluster has the nodes\n%s", nodes)
	}
	k.changes(s)
}

// changes runs the commands that the page gives for upgrades and for scaling.
func (k *kubelet) changes(s *shell) {
	k.Helper()
	const (
		hosts = "/apis/apps/v1/namespaces/" + namespace + "/statefulsets/granary-host"
		hpa   = "/apis/autoscaling/v2/namespaces/" + namespace + "/horizontalpodautoscalers/granary-gateway"
	)
	now := func() (replicas int, image string) {
		k.Helper()
		var d struct {
			Spec struct {
				Replicas int
				Template struct {
					Spec struct{ Containers []container }
				}
			}
		}
		if err := k.api.Do(k.Context(), http.MethodGet, hosts, nil, &d); err != nil {
			k.Fatal(err)
		}
		return d.Spec.Replicas, d.Spec.Template.Spec.Containers[0].Image
	}
	upgrade, scale := documented(k.T, "Upgrade"), documented(k.T, "Scale")
	s.do(upgrade[0])
	if _, image := now(); image != "granary:NEW" {
		k.Errorf("after the upgrade the image is %s", image)
	}
	s.do(scale[0])
	if replicas, image := now(); replicas != 8 || image != "granary:NEW" {
		k.Errorf("%d hosts of %s", replicas, image)
	}
	s.do(scale[1])
	if err := k.api.Do(k.Context(), http.MethodGet, hpa, nil, nil); !kube.NotFound(err) {
		k.Errorf("two autoscalers of one deployment: %v", err)
	}
	// It may scale and nothing else, and what it decided outlives the next upgrade.
	scaler := k.api.As("system:serviceaccount:" + namespace + ":granary-autoscaler")
	var o kube.Object
	if err := scaler.Do(k.Context(), http.MethodGet, hosts+"/scale", nil, &o); err != nil {
		k.Fatal(err)
	}
	o["spec"] = kube.Object{"replicas": 6}
	if err := scaler.Do(k.Context(), http.MethodPut, hosts+"/scale", o, nil); err != nil {
		k.Fatal(err)
	}
	if err := scaler.Do(
		k.Context(),
		http.MethodGet,
		"/api/v1/namespaces/"+namespace+"/secrets/granary-keys",
		nil,
		nil,
	); err == nil {
		k.Error("the autoscaler may read the keys")
	}
	s.do(upgrade[0])
	if replicas, _ := now(); replicas != 6 {
		k.Errorf("an upgrade made %d hosts of the 6 that the autoscaler wanted", replicas)
	}
}

// gateway is the name of a pod that serves the API.
func (k *kubelet) gateway() (name string) {
	k.Helper()
	kube.Await(k, "there is a gateway", func(ctx context.Context) bool {
		var pods struct{ Items []pod }
		selector := url.QueryEscape("app.kubernetes.io/component=gateway")
		if err := k.api.Do(
			ctx,
			http.MethodGet,
			"/api/v1/namespaces/"+namespace+"/pods?labelSelector="+selector,
			nil,
			&pods,
		); err != nil ||
			len(pods.Items) == 0 {
			return false
		}
		name = pods.Items[0].Metadata.Name
		return true
	})
	return name
}
