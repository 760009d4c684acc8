package chart

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/tools/kube"
)

// H4: while a client adds documents, a release goes through what its first month may bring. Nobody operates Granary.
func TestAReleaseSurvivesItsFirstMonth_H4(t *testing.T) {
	r := installRelease(t)
	r.startNodes()
	r.awaitNodes()
	r.await("enterprise", "tenant", "get")
	r.await("", "kb", "create", "farm")
	r.await("granite", "kb", "get", "farm", "--json")
	r.await("", "sync", "farm", r.around.website.URL, "--every", "1m", "--wait")
	stopWriting := r.keepWriting()
	r.expectService()

	t.Log("all secrets rotate, and no node restarts")
	r.rotateSecrets()
	r.expectService()

	t.Log("a host that is replaced while the hub is down holds up the rollout, and the others serve")
	r.around.isHubDown.Store(true)
	r.stop(r.nodes[1])
	r.nodes[1] = r.run("granary-host-1") // it has only the new CA and gossip key
	r.awaitMetric(r.nodes[1], "granary_models_missing 1")
	r.expectService()
	if r.probe(t.Context(), r.nodes[1], true) == http.StatusOK {
		t.Error("a host is ready without its model")
	}

	t.Log("everything stops, and starts with empty disks and a moved database before the hub is back")
	r.stop(r.nodes...)
	r.around.movePostgres()
	r.storeSecrets()
	r.around.news.Store("threshing")
	r.startNodes()
	r.await("about oats", "search", "farm", "oats", "--mode", "keyword")

	r.around.isHubDown.Store(false)
	r.awaitNodes()
	r.awaitMetric(r.nodes[0], "granary_cluster_paused 0")
	r.expectService()
	r.await("busy with threshing", "search", "farm", "threshing", "--mode", "keyword")

	acknowledged := stopWriting()
	t.Logf("semantic search finds each of %d acknowledged documents", len(acknowledged))
	for _, name := range acknowledged {
		r.awaitVector(name)
	}

	t.Log("another release with the same keys, on a copy of the database, is paused")
	r.awaitMetric(r.startCopy(), "granary_cluster_paused 1")
	r.awaitMetric(r.nodes[0], "granary_cluster_paused 0")
}

// liveRelease is an installed chart, with two hosts and a gateway.
type liveRelease struct {
	*kubelet
	shell  *shell
	around *surroundings
	nodes  []*process
	server atomic.Value // the URL of the current gateway
}

func installRelease(t *testing.T) *liveRelease {
	c := kube.Start(t)
	r := &liveRelease{shell: newShell(t, c), around: startSurroundings(t, "first-password")}
	r.kubelet = &kubelet{T: t, api: c, program: filepath.Join(r.shell.path, "granary")}

	createKeys, _, _ := strings.Cut(documented(t, "Install for production")[1], "\n")
	r.shell.do(createKeys)
	r.shell.do("granary token issue --key-file keys/signing.key --tenant acme --role admin > token")
	r.storeSecrets()
	r.shell.do("helm install granary deploy/helm/granary -n granary -f " + valuesFile(t, r.around.values()))
	return r
}

// storeSecret sets keys of a Secret, and keeps its others.
func (r *liveRelease) storeSecret(name string, keys kube.Object) {
	r.Helper()
	check(r, r.api.Apply(r.Context(), kube.Object{
		"apiVersion": "v1",
		"kind":       "Secret",
		"metadata":   kube.Object{"name": name, "namespace": namespace},
		"stringData": keys,
	}))
}

// storeSecrets stores the current credentials of the surroundings.
func (r *liveRelease) storeSecrets() {
	password := r.around.currentPassword()
	r.storeSecret("database", kube.Object{"uri": r.around.databaseURL(r.around.postgres)})
	r.storeSecret("bucket", kube.Object{"access-key-id": password, "secret-access-key": password})
	r.storeSecret(
		"granary-keys",
		kube.Object{"redis-password": password, "qdrant-api-key": password, "llm-key": password},
	)
	r.storeSecret("company", kube.Object{"ca.crt": r.around.privateCA()})
}

// rotateSecrets changes the services first, so that the nodes have wrong credentials for a while.
func (r *liveRelease) rotateSecrets() {
	r.around.changePassword("second-password")
	r.storeSecrets()

	r.shell.do("granary cert dev --out renewed --nodes node")
	renewed := func(name string) string { return r.shell.do("cat renewed/" + name) }
	r.storeSecret("granary-keys", kube.Object{"gossip.key": renewed("gossip.key")})
	r.storeSecret("granary-nodes", kube.Object{
		"ca.crt":  renewed("ca.pem"),
		"tls.crt": renewed("node.pem"),
		"tls.key": renewed("node-key.pem"),
	})

	for _, p := range r.nodes {
		r.refresh(p)
	}
}

// resolveServices points the Services of a release at the surroundings, and at the next pod.
func (r *liveRelease) resolveServices(name string) {
	r.services = map[string]string{
		name + "-nodes:7946":  r.nextIP() + ":7946",
		name + "-redis:6379":  r.around.redis.Addr(),
		name + "-qdrant:6334": r.around.qdrant.Addr(),
	}
}

// startNodes starts all nodes, with empty disks and new addresses.
func (r *liveRelease) startNodes() {
	r.resolveServices("granary")
	r.nodes = []*process{r.run("granary-host-0"), r.run("granary-host-1"), r.run(r.gateway())}
	r.server.Store("http://" + r.nodes[2].address("api"))
}

func (r *liveRelease) awaitNodes() {
	r.Helper()
	for _, p := range r.nodes {
		r.awaitReady(p)
	}
}

// startCopy starts a host of a second release on a promoted base backup.
func (r *liveRelease) startCopy() *process {
	database, err := r.around.postgres.Standby(r.Context())
	check(r, err)
	r.Cleanup(func() { check(r, database.Stop()) })
	check(r, database.Promote(r.Context()))

	r.storeSecret("copy", kube.Object{"uri": r.around.databaseURL(database)})
	r.shell.do("helm install granary2 deploy/helm/granary -n granary --set postgres.existingSecret=copy -f " +
		valuesFile(r, r.around.values()))
	r.resolveServices("granary2")
	return r.run("granary2-host-0")
}

// command returns a command of the CLI, for the tenant's admin.
func (r *liveRelease) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, r.program, append(args, "--token-file", "token")...)
	cmd.Dir = r.shell.dir
	cmd.Env = []string{"HOME=" + cmd.Dir, fmt.Sprint("GRANARY_SERVER=", r.server.Load())}
	return cmd
}

// await repeats a command until it succeeds and prints want. Interim vectors do not count, because they are
// those of the built-in model.
func (r *liveRelease) await(want string, args ...string) {
	r.Helper()
	for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(time.Second) { // polling other processes
		var notes strings.Builder
		cmd := r.command(r.Context(), args...)
		cmd.Stderr = &notes

		out, err := cmd.Output()
		if err == nil && strings.Contains(string(out), want) && !strings.Contains(string(out), "interimCount") {
			return
		}
		if time.Now().After(deadline) {
			r.Fatalf("%q prints no %q: %v\n%s%s", args, want, err, out, &notes)
		}
	}
}

func (r *liveRelease) awaitMetric(p *process, line string) {
	r.Helper()
	kube.Await(r, p.pod+" reports "+line, func(ctx context.Context) bool {
		return strings.Contains(download(ctx, "http://"+p.address("metrics")+"/metrics"), "\n"+line+"\n")
	})
}

// awaitVector searches for a document with a word that it does not have, so that no keyword search can find it.
func (r *liveRelease) awaitVector(name string) {
	r.Helper()
	r.await(
		"The text of "+name,
		"search",
		"farm",
		"zebra",
		"--mode",
		"vector",
		"--filter",
		`name = "`+name+`.md"`,
		"--json",
	)
}

func (r *liveRelease) addDocument(ctx context.Context, name string) error {
	cmd := r.command(ctx, "doc", "add", "farm", "-", "--id", name, "--name", name+".md")
	cmd.Stdin = strings.NewReader("The text of " + name + " is about oats.")
	return cmd.Run()
}

// keepWriting adds a document every few seconds. The function that it returns ends that, and lists the acknowledged ones.
func (r *liveRelease) keepWriting() (stop func() []string) {
	ctx, cancel := context.WithCancel(r.Context())
	var acknowledged []string
	var writer sync.WaitGroup
	r.Cleanup(writer.Wait)

	writer.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if name := fmt.Sprint("note-", i); r.addDocument(ctx, name) == nil {
				acknowledged = append(acknowledged, name)
			}
			time.Sleep(3 * time.Second)
		}
	})
	return func() []string {
		cancel()
		writer.Wait()
		return acknowledged
	}
}

// expectService waits for new work that needs the database, the model, Qdrant, the LLM, Redis and the bucket.
func (r *liveRelease) expectService() {
	r.Helper()
	backups := r.around.backups.Load()

	name := "probe-" + strings.ToLower(rand.Text())
	kube.Await(r, "a document is accepted", func(ctx context.Context) bool { return r.addDocument(ctx, name) == nil })
	r.awaitVector(name)
	r.await(llmAnswer, "ask", "farm", "What is the text of "+name+" about?")

	redis := r.around.redis.Client()
	defer redis.Close()
	check(r, redis.FlushAll(r.Context()).Err())
	kube.Await(r, "the nodes write to Redis", func(ctx context.Context) bool {
		return r.command(ctx, "search", "farm", "oats", rand.Text()).Run() == nil && redis.DBSize(ctx).Val() > 0
	})

	kube.Await(
		r,
		"a scheduled backup is complete",
		func(context.Context) bool { return r.around.backups.Load() > backups },
	)
}
