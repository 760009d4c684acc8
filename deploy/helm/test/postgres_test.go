package chart

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	cnpg "github.com/cloudnative-pg/cloudnative-pg/api/v1"
	networking "k8s.io/api/networking/v1"
	"sigs.k8s.io/yaml"
)

const (
	database     = "granary-postgres"
	barmanPlugin = "barman-cloud.cloudnative-pg.io"
	bucket       = `{destinationPath: "s3://backups/granary"}`
)

// find decodes the manifest with the given kind and name.
func find[T any](t *testing.T, all []manifest, kind, name string) (object T) {
	t.Helper()
	i := slices.IndexFunc(all, func(m manifest) bool { return m.kind == kind && m.name == name })
	if i < 0 {
		t.Fatalf("the chart renders no %s %s", kind, name)
	}
	if err := yaml.UnmarshalStrict(all[i].text, &object); err != nil {
		t.Fatal(err)
	}
	return object
}

func TestOnlyInstancesAndTheOperatorReachTheStatusPort_H1(t *testing.T) {
	var allowed []string
	for _, rule := range find[networking.NetworkPolicy](t, render(t, ""), "NetworkPolicy", database).Spec.Ingress {
		if !slices.ContainsFunc(rule.Ports, func(p networking.NetworkPolicyPort) bool {
			return p.Port.IntValue() == 8000
		}) {
			continue
		}
		if len(rule.From) == 0 {
			t.Error("port 8000 is open to all sources")
		}
		for _, peer := range rule.From {
			allowed = append(allowed, fmt.Sprint(peer.PodSelector.MatchLabels))
		}
	}
	want := []string{"map[cnpg.io/cluster:granary-postgres]", "map[app.kubernetes.io/name:cloudnative-pg]"}
	if !slices.Equal(allowed, want) {
		t.Errorf("port 8000 allows %q, want %q", allowed, want)
	}
}

func TestFailoverKeepsAcknowledgedCommits_H1(t *testing.T) {
	for values, quorum := range map[string]bool{
		"":                                  true,
		"postgres: {instances: 2}":          true,
		"postgres: {failoverQuorum: false}": false,
		// What `helm upgrade --reuse-values` passes from a chart without these values.
		"postgres: {failoverQuorum: null, barmanCloud: null, recovery: null}": true,
	} {
		got := find[cnpg.Cluster](t, render(t, values), "Cluster", database).Spec.PostgresConfiguration.Synchronous
		if got == nil || got.Number != 1 || got.DataDurability == cnpg.DataDurabilityLevelPreferred ||
			got.FailoverQuorum != quorum {
			t.Errorf("%q: synchronous replication is %+v", values, got)
		}
	}
	single := find[cnpg.Cluster](t, render(t, "postgres: {instances: 1}"), "Cluster", database)
	if single.Spec.PostgresConfiguration.Synchronous != nil {
		t.Error("a single instance waits for a standby")
	}
}

func TestTheDocumentedValuesScheduleBackups_H1(t *testing.T) {
	guide, err := os.ReadFile(filepath.Join(repository, "docs/guides/kubernetes-backup.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, values, _ := strings.Cut(string(guide), "\n## Back up PostgreSQL\n")
	_, values, _ = strings.Cut(values, "```yaml\n")
	values, _, _ = strings.Cut(values, "```")
	all := render(t, values)

	plugins := find[cnpg.Cluster](t, all, "Cluster", database).Spec.Plugins
	if len(plugins) != 1 || plugins[0].Name != barmanPlugin || plugins[0].IsWALArchiver == nil ||
		!*plugins[0].IsWALArchiver {
		t.Fatalf("the plugins are %+v", plugins)
	}
	store := find[objectStore](t, all, "ObjectStore", plugins[0].Parameters["barmanObjectName"])
	if store.Spec.Configuration.DestinationPath != "s3://backups/granary" || store.Spec.RetentionPolicy != "30d" {
		t.Errorf("the object store is %+v", store.Spec)
	}
	if store.Metadata.Annotations["helm.sh/resource-policy"] != "keep" {
		t.Error("uninstalling removes the object store of a database that keeps running")
	}
	backup := find[cnpg.ScheduledBackup](t, all, "ScheduledBackup", database)
	if s := backup.Spec; s.Cluster.Name != database || s.Schedule != "0 0 2 * * *" || !backup.IsImmediate() ||
		s.Method != cnpg.BackupMethodPlugin || s.PluginConfiguration.Name != barmanPlugin {
		t.Errorf("the scheduled backup is %+v", s)
	}
}

func TestRecoveryReadsOneArchiveAndWritesAnother_H1(t *testing.T) {
	cluster := find[cnpg.Cluster](
		t,
		render(t, installations["restored from a backup with backups of its own"]),
		"Cluster",
		database,
	)
	recovery := cluster.Spec.Bootstrap.Recovery
	if recovery == nil || cluster.Spec.Bootstrap.InitDB != nil {
		t.Fatalf("bootstrap is %+v", cluster.Spec.Bootstrap)
	}
	if recovery.RecoveryTarget.TargetTime != "2026-12-01T08:00:00Z" {
		t.Errorf("the recovery target is %+v", recovery.RecoveryTarget)
	}
	if !cluster.ShouldCreateApplicationSecret() || cluster.GetApplicationDatabaseName() != "granary" ||
		cluster.GetApplicationDatabaseOwner() != "granary" {
		t.Error("the operator would not create the Secret that the nodes connect with")
	}
	source, ok := cluster.ExternalCluster(recovery.Source)
	want := map[string]string{"barmanObjectName": database, "serverName": "granary-postgres"}
	if !ok || source.PluginConfiguration.Name != barmanPlugin ||
		!maps.Equal(source.PluginConfiguration.Parameters, want) {
		t.Errorf("the recovery source is %+v", source.PluginConfiguration)
	}
	if got := cluster.Spec.Plugins[0].Parameters["serverName"]; got != "second" {
		t.Errorf("the restored database archives into %q", got)
	}
}

func TestTheBackupSectionIsPassedThroughWithoutThePlugin_H1(t *testing.T) {
	all := render(t, "postgres: {backup: {barmanObjectStore: "+bucket+"}}")
	spec := find[cnpg.Cluster](t, all, "Cluster", database).Spec
	if spec.Backup.BarmanObjectStore.DestinationPath != "s3://backups/granary" || len(spec.Plugins) != 0 {
		t.Errorf("backup is %+v and the plugins are %+v", spec.Backup, spec.Plugins)
	}
	if slices.ContainsFunc(all, func(m manifest) bool {
		return m.kind == "ObjectStore" || m.kind == "ScheduledBackup"
	}) {
		t.Error("the chart needs the plugin although barmanCloud is not set")
	}
}

func TestUnusableBackupValuesAreRejected_H1(t *testing.T) {
	const backups = "barmanCloud: {configuration: " + bucket + "}, "
	for values, want := range map[string]string{
		backups + "backup: {barmanObjectStore: " + bucket + "}": "barmanObjectStore to null",
		backups + "recovery: {serverName: granary-postgres}":    "to an unused name",
		backups + "recovery: {target: {targetLSN: 0/1}}":        "needs postgres.recovery.serverName",
		"recovery: {serverName: old}":                           "needs postgres.barmanCloud.configuration",
		"barmanCloud: {configuration: {serverName: old}}":       "move it to postgres.barmanCloud.serverName",
		"barmanCloud: {schedule: '0 2 * * *'}":                  "schedule", // would run every hour
		"barmanCloud: {retentionPolicy: 30 days}":               "retentionPolicy",
	} {
		file := valuesFile(t, "postgres: {"+values+"}")
		out, err := exec.CommandContext(
			t.Context(),
			tool(t, "helm"),
			"template",
			"granary",
			chart,
			"--values",
			file,
		).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: want an error with %q, got %v: %.300s", values, want, err, out)
		}
	}
}

func TestInstallNotesWarnAboutTheDatabase_H1(t *testing.T) {
	// `helm template` omits the notes, so a copy of the chart renders them as a manifest.
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "templates"), os.DirFS(filepath.Join(chart, "templates"))); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"Chart.yaml":           "{apiVersion: v2, name: granary, version: 0.1.0, appVersion: 0.1.0}",
		"templates/notes.yaml": `notes: {{ include "granary/templates/NOTES.txt" . | toJson }}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const two, none, deprecated = "2 PostgreSQL instances", "has no backups", "is removing"
	for values, want := range map[string]string{
		"": none,
		"barmanCloud: {configuration: " + bucket + "}":               "",
		"instances: 2, barmanCloud: {configuration: " + bucket + "}": two,
		"backup: {barmanObjectStore: " + bucket + "}":                deprecated,
		"enabled: false, instances: 2":                               "",
	} {
		notes := run(t, "helm", "template", "granary", dir, "--show-only", "templates/notes.yaml",
			"--values", filepath.Join(chart, "values.yaml"), "--values", valuesFile(t, "postgres: {"+values+"}"))
		for _, warning := range []string{two, none, deprecated} {
			if strings.Contains(notes, warning) != (warning == want) {
				t.Errorf("%q: want the warning %q, got %s", values, want, notes)
			}
		}
	}
}
