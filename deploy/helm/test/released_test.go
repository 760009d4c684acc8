package chart

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"sigs.k8s.io/yaml"
)

// changedInAnyRelease matches the fields that follow the version, the alerts and the dashboards.
const changedInAnyRelease = `helm.sh/chart$|kubernetes.io/version$|checksum/config$|^/PrometheusRule|-dashboard-`

// changedAfter080 matches the fields that differ on purpose from all releases up to 0.8.0.
const changedAfter080 = `|/volumes/config/configMap/name$|^/ConfigMap/granary/(immutable|metadata/(name|annotations/.*))$` +
	`|/env/GRANARY_BACKUP_EXTERNAL/` +
	// An empty pod of Qdrant joins the others, and a repair asks for its peers.
	`|/containers/qdrant/(command|args|startupProbe|env/(SELF|PODS|QDRANT__STORAGE__COLLECTION__SHARD_NUMBER))/` +
	`|^/NetworkPolicy/granary-(qdrant|nodes)/spec/(ingress|egress)/\d+/ports/[12]/port$`

// configHash is the end of the name of a ConfigMap with the nodes' configuration.
var configHash = regexp.MustCompile(`-config-[0-9a-f]{10}$`)

// releasedChart is the chart of a release.
type releasedChart struct {
	commit string
	// changed matches the fields that differ on purpose from what it rendered. All others must be equal.
	changed *regexp.Regexp
	// lacks names the installations with values that it did not have.
	lacks []string
}

func TestReleasedValuesKeepTheirMeaning_H1(t *testing.T) {
	t.Run("0.6.0", releasedChart{
		commit: "604a1138",
		changed: regexp.MustCompile(changedInAnyRelease + changedAfter080 +
			// Secrets became files.
			`|/env/GRANARY_(REDIS_PASSWORD|QDRANT_API_KEY|STORE_FILE)/|/(password|api_key)_file$` +
			`|/items/(redis-password|qdrant-api-key)/|/volume(s|Mounts)/store/` +
			`|/env/(KUBERNETES_CA|GRANARY_INSTALLATION)/|/metricRelabelings/`),
		lacks: []string{inACompany, withSlack},
	}.compare)

	t.Run("0.7.0", releasedChart{
		commit:  "bc0ef38d",
		changed: regexp.MustCompile(changedInAnyRelease + changedAfter080),
		lacks:   []string{withSlack},
	}.compare)

	t.Run("0.8.0", releasedChart{
		commit:  "4a5a6428",
		changed: regexp.MustCompile(changedInAnyRelease + changedAfter080),
	}.compare)
}

func (r releasedChart) compare(t *testing.T) {
	dir := t.TempDir()
	archive := filepath.Join(dir, "released.tar")
	export := exec.CommandContext(
		t.Context(),
		"git",
		"-C",
		repository,
		"archive",
		"-o",
		archive,
		r.commit,
		"deploy",
	)
	if out, err := export.CombinedOutput(); err != nil {
		t.Skipf("the checkout lacks the release: %s", out)
	}
	run(t, "tar", "-xf", archive, "-C", dir)
	released := filepath.Join(dir, "deploy/helm/granary")
	run(t, "cp", filepath.Join(chart, "Chart.yaml"), released) // for the same default image

	// `helm upgrade --reuse-values` renders today's templates with the release's defaults.
	reused := filepath.Join(dir, "reused")
	run(t, "cp", "-RL", chart, reused)
	defaults, err := os.ReadFile(filepath.Join(released, "values.yaml"))
	check(t, err, os.WriteFile(filepath.Join(reused, "values.yaml"), defaults, 0o600))

	files := map[string]string{"a copy of all defaults": string(defaults)}
	for name, values := range installations {
		if !slices.Contains(r.lacks, name) && name != onALaptop && name != withBackups {
			files[name] = values
		}
	}

	for name, values := range files {
		before := renderFields(t, released, values)
		for _, today := range []string{chart, reused} {
			after := renderFields(t, today, values)
			for _, side := range []fields{before, after} {
				for path := range side {
					if before[path] != after[path] && !r.changed.MatchString(path) {
						t.Errorf("%s: %s was %v, and is %v", name, path, before[path], after[path])
					}
				}
			}
		}
	}
}

// fields are the scalar values of manifests, by their paths.
type fields map[string]any

func renderFields(t *testing.T, chart, values string) fields {
	t.Helper()
	all := fields{}
	for _, m := range renderChart(t, chart, values) {
		all.add(t, "/"+m.kind+"/"+configHash.ReplaceAllString(m.name, ""), m.object)
	}
	return all
}

// add walks a value, including the server's configuration. Items with a name or key may change their order.
func (f fields) add(t *testing.T, path string, value any) {
	if text, isText := value.(string); isText && filepath.Base(path) == "granary.yaml" {
		var config map[string]any
		check(t, yaml.Unmarshal([]byte(text), &config))
		value = config
	}

	switch v := value.(type) {
	case map[string]any:
		for key, child := range v {
			f.add(t, path+"/"+key, child)
		}
	case []any:
		for i, child := range v {
			item, _ := child.(map[string]any)
			f.add(t, fmt.Sprint(path, "/", cmp.Or[any](item["name"], item["key"], i)), child)
		}
	default:
		f[path] = v
	}
}
