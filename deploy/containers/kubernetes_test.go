package containers

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// operator is a reader of the Kubernetes guides.
type operator struct{ *reader }

func newOperator(t *testing.T) operator {
	t.Helper()
	r := newReader(t, "kubernetes")
	r.atEnd(`
		kubectl get pods --all-namespaces
		kubectl get events -n granary --field-selector type=Warning | tail -n 20
		kubectl logs -n granary -l app.kubernetes.io/name=granary --prefix --tail 200 | grep -v '"INFO"' | cut -c 1-400`,
		`kubectl delete namespace granary database --ignore-not-found`)

	r.run("mkdir -p deploy/helm; tar -xzf granary-chart_" + r.current.version + ".tgz -C deploy/helm")
	return operator{r}
}

// useService points the CLI at the Service, which outlives the pods that a forwarded port ends with. It starts the load.
func (o operator) useService(tokenFile string) *load {
	o.Helper()
	url := "http://" + o.run("kubectl get service/granary -n granary -o jsonpath={.spec.clusterIP}")
	o.write("exports", "export GRANARY_SERVER="+url+" GRANARY_TOKEN=$(cat "+tokenFile+")")
	o.run("granary doc add handbook examples/handbook --create --wait")
	return o.startLoad(url, tokenFile)
}

// settle waits until all pods are ready, and those that were replaced are gone. Helm does not wait for the latter.
func (o operator) settle() {
	o.Helper()
	o.await(`
		for workload in $(kubectl get deployments,statefulsets -n granary -o name); do
			kubectl rollout status -n granary $workload --timeout 10s
		done
		[ -z "$(kubectl get pods -n granary --no-headers | grep -v '1/1 *Running')" ]`)
}

func (o operator) change(commands string) {
	o.Helper()
	o.run(commands)
	o.settle()
}

func (o operator) configure(values string) {
	o.Helper()
	o.write("values.yaml", values)
	o.change(o.block("kubernetes", "Configure", 0))
}

func (o operator) podOf(component string) string {
	o.Helper()
	return o.run("kubectl get pods -n granary -l app.kubernetes.io/component=" + component +
		" --sort-by .metadata.creationTimestamp -o jsonpath={.items[0].metadata.name}")
}

// stallUpgrade upgrades with a mistyped setting, and replaces pods of the previous revision meanwhile.
func (o operator) stallUpgrade() {
	o.Helper()
	o.write("values.yaml", "{config: {teir: starter}, image: {tag: "+o.current.tag+"}}")
	o.expectFailure("UPGRADE FAILED", strings.Replace(o.block("kubernetes", "Configure", 0), "15m", "45s", 1))
	o.await("kubectl logs -n granary granary-host-1 | grep teir")

	// The other gateway of the previous revision serves until this one is back.
	o.run("kubectl delete pod -n granary " + o.podOf("gateway"))
	o.await("kubectl wait -n granary deployment/granary-gateway --for jsonpath={.status.readyReplicas}=2 --timeout 5s")
}

func (o operator) rollBack() {
	o.Helper()
	o.change(o.block("kubernetes", "Upgrade", 1))
}

// newestBackup returns its name, as the guide's last command of "Back up" prints it.
func (o operator) newestBackup(listing string) string {
	o.Helper()
	newest := ""
	for _, name := range regexp.MustCompile(`(?m)^granary-\S+\.backup\b`).FindAllString(listing, -1) {
		newest = max(newest, name)
	}
	if newest == "" {
		o.Fatalf("no backup is listed:\n%s", listing)
	}
	return newest
}

func (o operator) expectNoBackupWarning() {
	o.Helper()
	report, _ := o.try("granary doctor --token-file keys/operator-token")
	if !strings.Contains(report, "backup") ||
		regexp.MustCompile(`(?mi)^(warning|error)\s.*backup`).MatchString(report) {
		o.Errorf("doctor says:\n%s", report)
	}
}

// expectSmallGateways compares what an autoscaler would see with its target, 80 % of the default request of 512 MiB.
func (o operator) expectSmallGateways() {
	o.Helper()
	sizes := strings.Fields(o.run(`kubectl get --raw /api/v1/nodes/machine/proxy/stats/summary |
		jq '.pods[] | select(.podRef.name | startswith("granary-gateway")) | .containers[].memory.workingSetBytes'`))
	if len(sizes) == 0 {
		o.Error("the kubelet reports no gateway's memory")
	}

	for _, size := range sizes {
		bytes, err := strconv.Atoi(size)
		o.check(err)
		percent := 100 * bytes / (512 << 20)
		o.Logf("a gateway uses %d %% of its default memory request", percent)
		if percent > 50 {
			o.Error("that leaves little room below the target")
		}
	}
}

func TestTheKubernetesGuide_H1_H3_H4_H5_O4(t *testing.T) {
	o := newOperator(t)
	o.expectFailure("lacks the CloudNativePG operator", "helm install granary deploy/helm/granary -n granary")

	o.firstSearch(o.block("kubernetes", "Try it", 0))
	o.run(o.block("kubernetes", "Try it", 1))
	load := o.useService("keys/token")

	load.planned("add a PDF and a Word file", o.addOfficeFiles)
	load.planned("use a mirror of the hub, and add a gateway", func() {
		mirror := o.block("kubernetes", "Provide the embedding model", 0)
		mirror = strings.Replace(mirror, "https://models.example.com", o.startHub(), 1)
		o.configure(strings.Replace(mirror, "gateway: {", "gateway: {replicas: 2, ", 1))
		o.await("kubectl exec -n granary granary-host-0 -- granary model list | grep granite")
	})
	load.planned("delete pods", func() {
		for _, pod := range []string{o.podOf("gateway"), "granary-host-0", "granary-host-1"} {
			o.change("kubectl delete pod -n granary " + pod)
		}
	})
	load.planned("scale", func() {
		for _, n := range []string{"3", "2"} {
			o.change(strings.Replace(o.block("kubernetes", "Scale", 0), "replicas=8", "replicas="+n, 1))
		}
	})
	load.planned("restart the database", func() { o.change("kubectl delete pod -n granary granary-postgres-0") })
	o.expectSmallGateways()

	var backup string
	var backedUp []string
	load.planned("set up backups", func() {
		o.write("backup.yaml", o.block("kubernetes-backup", "Back up", 0))
		backedUp = load.acknowledged()
		backup = o.newestBackup(o.run(o.block("kubernetes-backup", "Back up", 2)))
		o.expectNoBackupWarning()
	})
	load.planned("stall an upgrade, and roll it back", func() {
		o.stallUpgrade()
		o.rollBack()
	})
	load.planned("restore one knowledge base", func() {
		restore := o.block("kubernetes-backup", "Restore one tenant or knowledge base", 0)
		o.run(strings.Replace(restore, "NAME", backup, 1))
		o.expect("vacation.md", "granary search handbook-old vacation")
	})
	o.expectDocuments(load.acknowledged())
	load.stop()

	// The ledger keeps a later erasure from being undone.
	erased, backedUp := backedUp[0], backedUp[1:]
	o.run("granary doc delete handbook " + erased)
	o.run(o.block("kubernetes-backup", "Restore", 0))

	// The database comes back empty beside running nodes, as after the loss of its disk.
	emptyDatabase := o.block("kubernetes-backup", "Restore", 2)
	o.run(emptyDatabase)
	o.expect(backup, o.block("kubernetes-backup", "Restore", 1))
	o.run(emptyDatabase)
	o.change(strings.Replace(o.block("kubernetes-backup", "Restore", 3), "NAME", backup, 1))
	ledger := "/var/backups/granary/backups/latest.ledger"
	o.run(strings.Replace(o.block("kubernetes-backup", "Restore", 4), "LEDGER", ledger, 1))
	o.expect("resumed", o.block("kubernetes-backup", "Restore", 5))
	o.await("! granary doc get handbook " + erased)

	o.expectDocuments(backedUp)
	o.findOfficeFiles()
	o.run("granary backup run --token-file keys/operator-token")
}

// releasedKeys are the commands with which the guide of 0.8.0 made the namespace and the Secrets.
const releasedKeys = `
	helm template granary old/granary -n granary -s templates/namespace.yaml | kubectl apply -f -
	mkdir keys
	granary master-key new keys/master.key
	granary token issue --key-file keys/signing.key --operator --ttl 8h >keys/operator-token
	granary token issue --key-file keys/signing.key --tenant acme --role admin >token
	openssl genpkey -algorithm ed25519 -out keys/audit.key
	openssl genpkey -algorithm ed25519 -out keys/receipts.key
	granary cert dev --out keys --nodes node
	kubectl create secret generic granary-keys -n granary --from-file=keys/{master,signing,audit,receipts,gossip}.key \
		--from-literal={redis-password,qdrant-api-key}="$(openssl rand -hex 32)"
	kubectl create secret generic granary-nodes -n granary \
		--from-file=ca.crt=keys/ca.pem --from-file=tls.crt=keys/node.pem --from-file=tls.key=keys/node-key.pem`

// ownDatabase runs PostgreSQL outside the release, and claims a volume for the release's backups.
const ownDatabase = `
	kubectl create namespace database
	kubectl create secret generic granary-keys -n database --from-literal=postgres-{,admin-}password=PASSWORD
	helm template granary deploy/helm/granary -n database -f deploy/helm/granary/values-laptop.yaml \
		-s templates/postgres-standalone.yaml | kubectl apply -f -
	kubectl create -n granary -f - <<<'{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "mine"},
		"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}'
`

const releasedValues = `
gateway: {autoscaling: {enabled: false}, replicas: 2, resources: {requests: {cpu: 100m}}}
hosts: {replicas: 2, resources: {requests: {cpu: 100m}}}
pullModel: false
postgres: {enabled: false, existingSecret: granary-database}
qdrant: {enabled: false}
extraVolumes: [{name: backups, persistentVolumeClaim: {claimName: mine}}]
extraVolumeMounts: [{name: backups, mountPath: /mnt/backup}]
config: {tier: unlimited, backup: {directory: /mnt/backup}}
`

func TestTheChartIsUpgradedFromTheLastRelease_H3_H5_O4(t *testing.T) {
	o := newOperator(t)
	o.write("old.yaml", releasedValues)
	o.run("mkdir old; tar -xzf granary-chart_" + o.released.version + ".tgz -C old" + releasedKeys + ownDatabase)
	o.run(strings.Replace(o.block("kubernetes", "Use your own database", 0), "HOST", "granary-postgres.database", 1))
	o.change("helm install granary old/granary -n granary -f old.yaml --wait --timeout 15m")

	load := o.useService("token")
	o.addOfficeFiles()
	backup := o.newestBackup(o.run(`granary backup run --token-file keys/operator-token | grep -o 'granary-.*'`))

	upgrade := o.current.fill("NEW", o.block("kubernetes", "Upgrade", 0))
	expectImage := func(want release) {
		t.Helper()
		images := "kubectl get pods -n granary -l granary.dev/node -o jsonpath={..containers[*].image}"
		o.expect(strings.Repeat(" granary:"+want.tag, 4)[1:], images)
		o.findOfficeFiles()
	}

	load.plannedWithOldGateways("stall the upgrade, and roll it back", func() {
		o.stallUpgrade()
		o.rollBack()
		expectImage(o.released)
	})
	load.plannedWithOldGateways("upgrade", func() { o.change(upgrade); expectImage(o.current) })
	load.planned("roll back", func() { o.rollBack(); expectImage(o.released) })
	load.plannedWithOldGateways("upgrade again", func() { o.change(upgrade); expectImage(o.current) })
	o.expect(backup, "kubectl exec -n granary granary-host-0 -- granary backup list /mnt/backup")

	load.planned("move the backups to a bucket", func() {
		store := os.Getenv("NODE_IP") + ":9000"
		o.run(`
			mkdir -p s3/backups
			rclone serve s3 s3 --addr ` + store + ` --auth-key backup-id,backup-secret >rclone.log 2>&1 &
			kubectl create secret generic granary-backup -n granary \
				--from-literal={access-key-id=backup-id,secret-access-key=backup-secret}`)

		values := o.block("kubernetes-backup", "Back up", 1) + "config: {backup: {directory: ''}}"
		o.write("backup.yaml", strings.Replace(values, "https://s3.eu-central-1.amazonaws.com", "http://"+store, 1))
		o.run("test -s s3/backups/granary/" + o.newestBackup(o.run(o.block("kubernetes-backup", "Back up", 2))))
		o.settle()
		o.expectNoBackupWarning()
	})
	o.expectDocuments(load.acknowledged())
}
