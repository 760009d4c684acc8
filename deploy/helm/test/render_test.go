// Package chart tries the Helm chart: its manifests against their types and a real Kubernetes API
// server, and its containers as processes on this machine.
package chart

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"granary.dev/granary/tools/kube"
)

const (
	repository = "../../.."
	chart      = "../granary"
	namespace  = "granary"
)

// These installations have values that the chart of an earlier release rejects.
const (
	inACompany  = "in a company's cluster"
	withSlack   = "with the Slack bot"
	onALaptop   = "with a standalone database and a volume for backups"
	withBackups = "with backups in a bucket"
)

// installations are values that people may install with, by what they are for.
var installations = map[string]string{
	"the defaults": "",
	inACompany: `
image: {tag: "1.0", variant: complete}
ingress: {enabled: true}
trustedProxies: [10.244.0.0/16]
privateCA: {configMapName: company, key: bundle.pem}
serviceAccount: {annotations: {eks.amazonaws.com/role-arn: granary}}
podSecurityContext: {runAsUser: 1000}
extraVolumes: [{name: backups, persistentVolumeClaim: {claimName: backups}}]
extraVolumeMounts: [{name: backups, mountPath: /mnt/backup}]
bucket: {url: "https://s3.example.com", name: granary, credentials: aws}
config: {encryption: {kms_uri: "aws-kms://key"}}
postgres: {enabled: false, existingSecret: database}
networkPolicies: {database: {to: [{ipBlock: {cidr: 10.1.2.0/24}}], port: 6432}}
`,
	onALaptop: `
postgres: {standalone: true}
backup: {volume: {enabled: true, storageClass: slow}}
config: {backup: {every: 6h}}
`,
	withBackups: `
backup: {bucket: {url: "https://s3.example.com", name: backups, prefix: granary, existingSecret: backup-key}}
`,
	"a small cluster": `
gateway: {autoscaling: {enabled: false}, replicas: 1}
hosts: {replicas: 1}
workers: {enabled: true, replicas: 1}
postgres: {instances: 1, storage: {size: 5Gi, storageClass: fast-ssd}}
qdrant: {enabled: false}
redis: {enabled: false}
`,
	"with Granary's own autoscaler": `
autoscaler: {enabled: true, hosts: 2-9}
networkPolicies: {clients: [{podSelector: {matchLabels: {app: web}}}]}
`,
	withSlack: `
slack: {enabled: true, publicURL: "https://granary.example.com", channels: {C024BE91L: [handbook, faq]}}
networkPolicies: {clients: [{podSelector: {matchLabels: {app: web}}}]}
`,
	"restored from a backup with backups of its own": `
postgres:
  barmanCloud:
    configuration: {destinationPath: "s3://backups/granary", s3Credentials: {inheritFromIAMRole: true}}
    serverName: second
    instanceSidecarConfiguration: {resources: {limits: {memory: 512Mi}}}
  recovery: {serverName: granary-postgres, target: {targetTime: "2026-12-01T08:00:00Z"}}
`,
	"a database of one's own and everything in front": `
image: {repository: registry.example.com/granary, digest: "sha256:0123456789012345678901234567890123456789012345678901234567890123"}
imagePullSecrets: [{name: registry}]
tls: {secretName: granary-tls}
bucket: {url: "https://s3.example.com", name: granary, existingSecret: granary-bucket}
config: {tier: professional, fetch: {allow_networks: [10.20.0.0/16]}}
gateway:
  persistence: {enabled: true, storageClass: fast}
  autoscaling: {memory: 0, requestsPerSecond: 0, behavior: {scaleDown: {stabilizationWindowSeconds: 600}}}
  env: [{name: GRANARY_EMBEDDING_API_KEY, valueFrom: {secretKeyRef: {name: models, key: embedding}}}]
  podAnnotations: {example.com/team: search}
  nodeSelector: {kubernetes.io/arch: amd64}
  tolerations: [{key: dedicated, operator: Exists}]
  affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}}
service: {type: LoadBalancer, port: 443, annotations: {example.com/internal: "true"}}
ingress: {enabled: true, className: nginx, host: granary.example.com}
httpRoute: {enabled: true, parentRefs: [{name: public, namespace: gateways}], hostnames: [granary.example.com]}
postgres: {enabled: false, existingSecret: database}
networkPolicies:
  clients: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: ingress}}}]
  scrapers: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
  extraEgress: [{to: [{ipBlock: {cidr: 10.1.2.3/32}}], ports: [{port: 5432}]}]
monitoring: {serviceMonitor: true, alerts: true, dashboards: true, labels: {release: prometheus}}
`,
}

// manifest is one object that the chart makes.
type manifest struct {
	version, kind, name string
	text                []byte
	object              kube.Object
}

var between = regexp.MustCompile(`(?m)^---\s*$`)

// render makes the manifests as `helm template` does.
func render(t testing.TB, values string) []manifest {
	t.Helper()
	return renderChart(t, chart, values)
}

// renderChart is render for the chart in a folder.
func renderChart(t testing.TB, chart, values string) []manifest {
	t.Helper()
	var all []manifest
	for _, text := range between.Split(run(t, "helm", "template", "granary", chart, "--namespace", namespace, "--values", valuesFile(t, values)), -1) {
		m := manifest{text: []byte(text)}
		if err := yaml.Unmarshal(m.text, &m.object); err != nil {
			t.Fatalf("%v in\n%s", err, text)
		}
		if m.object == nil {
			continue // comments only
		}
		m.version, _ = m.object["apiVersion"].(string)
		m.kind, _ = m.object["kind"].(string)
		m.name, _ = m.object["metadata"].(kube.Object)["name"].(string)
		all = append(all, m)
	}
	if len(all) < 5 {
		t.Fatalf("the chart makes %d objects", len(all))
	}
	return all
}

func valuesFile(t testing.TB, values string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(file, []byte(values), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// tool finds a program where those of the control plane are, or in PATH.
func tool(t testing.TB, name string) string {
	t.Helper()
	if dir := os.Getenv(kube.EnvPrograms); dir != "" {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return path
		}
	}
	path, err := exec.LookPath(name)
	if errors.Is(err, exec.ErrNotFound) && os.Getenv(kube.EnvRequire) == "" {
		t.Skipf("there is no %s; `make test-kubernetes` builds it", name)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// run gives what a program prints.
func run(t testing.TB, name string, args ...string) string {
	t.Helper()
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(t.Context(), tool(t, name), args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, fmt.Sprint(&errs))
	}
	return out.String()
}

func check(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
