package main

import (
	"context"
	"path"
	"path/filepath"
	"regexp"
)

// compose packs the Docker Compose files with their dashboards and alerts, pinned to the image of this release.
func compose(_ context.Context, r *release) error {
	name := "granary_" + r.version + "_compose"
	var files []file
	for from, to := range map[string]string{"deploy/compose": "compose", "deploy/prometheus": "prometheus", "deploy/grafana": "grafana"} {
		some, err := filesBelow(filepath.Join(r.source, from), path.Join(name, to))
		if err != nil {
			return err
		}
		files = append(files, some...)
	}
	for i, f := range files {
		var err error
		if base := path.Base(f.name); base == "compose.yaml" || base == "setup.sh" {
			files[i], err = rewrittenFile(f, "GRANARY_IMAGE:-granary}", "GRANARY_IMAGE:-granary:"+tagOf(r.version)+"}")
			if err != nil {
				return err
			}
		}
	}

	// upgrade.sh compares with this copy, to see whether the operator has edited the file that it would replace.
	for _, f := range files {
		if path.Base(f.name) == "compose.yaml" {
			files = append(files, generatedFile(path.Join(path.Dir(f.name), ".compose.yaml.released"), f.text))
			break
		}
	}
	return writeArchive(filepath.Join(r.out, name+".tar.gz"), files, r.time)
}

// versions matches the lines of Chart.yaml that set the versions of the chart and its image.
var versions = regexp.MustCompile(`(?m)^(version|appVersion): .*$`)

// chart packs the Helm chart as `helm package` does, with the version of this release.
func chart(_ context.Context, r *release) error {
	files, err := filesBelow(filepath.Join(r.source, "deploy/helm/granary"), "granary")
	if err != nil {
		return err
	}
	for i, f := range files {
		if f.name != "granary/Chart.yaml" {
			continue
		}
		if f, err = rewrittenFile(f); err != nil {
			return err
		}
		f.text = versions.ReplaceAll(f.text, []byte(`$1: "`+tagOf(r.version)+`"`))
		files[i] = f
	}
	return writeArchive(filepath.Join(r.out, "granary-chart_"+r.version+".tgz"), files, r.time)
}
