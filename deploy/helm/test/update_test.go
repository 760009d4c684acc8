package chart

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPostgresUpdatesBySwitchoverWithASupportedImage_H1(t *testing.T) {
	const (
		standard   = "postgresql:18.7-standard-trixie"
		switchover = "primaryUpdateMethod: switchover"
		shortWait  = "smartShutdownTimeout: 5"
	)
	for values, want := range map[string][]string{
		"{}": {standard, switchover, shortWait},
		// What `helm upgrade --reuse-values` passes from a chart without these values.
		"{imageName: 'old:18', primaryUpdateMethod: null, smartShutdownTimeout: null}": {"imageName: old:18", switchover, shortWait},
		"{primaryUpdateMethod: restart, smartShutdownTimeout: 0}":                      {"primaryUpdateMethod: restart", "smartShutdownTimeout: 0"},
		// Only the system image can run the built-in backups.
		"{backup: {barmanObjectStore: {destinationPath: 's3://backups'}}}": {"postgresql:18.7-system-trixie"},
	} {
		out := run(t, "helm", "template", "granary", chart, "--show-only", "templates/postgres.yaml",
			"--values", valuesFile(t, "postgres: "+values))
		for _, line := range want {
			if !strings.Contains(out, line+"\n") {
				t.Errorf("with %s, the cluster lacks %q", values, line)
			}
		}
	}
}

func TestPostgresRestartsOnlyIfImageAndParametersChangeTogether_H1(t *testing.T) {
	// `helm template` cannot look up the installed cluster, so a small chart takes it from its values.
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "templates"), 0o700); err != nil {
		t.Fatal(err)
	}
	helpers, err := os.ReadFile(filepath.Join(chart, "templates/_helpers.tpl"))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"Chart.yaml":             "{apiVersion: v2, name: granary, version: 0.1.0}",
		"templates/_helpers.tpl": string(helpers),
		"templates/method.yaml":  `method: {{ include "granary.primaryUpdateMethod" (list .Values "new" (dict "a" "2")) }}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	for installed, want := range map[string]string{
		`{}`: "switchover",
		`spec: {imageName: new, postgresql: {parameters: {a: "1"}}}`:                   "switchover",
		`spec: {imageName: old, postgresql: {parameters: {a: "2", operators: "own"}}}`: "switchover",
		`spec: {imageName: old, postgresql: {parameters: {a: "1"}}}`:                   "restart",
		`spec: {imageName: old, postgresql: {parameters: {}}}`:                         "restart",
	} {
		out := run(t, "helm", "template", "granary", dir, "--values", valuesFile(t, installed))
		if !strings.Contains(out, "method: "+want) {
			t.Errorf("from %s: want %s, got %s", installed, want, out)
		}
	}
}
