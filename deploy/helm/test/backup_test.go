package chart

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// namesWith lists the objects, as KIND/NAME without a configuration's hash, whose manifest has a text.
func namesWith(all []manifest, text string) (names []string) {
	for _, m := range all {
		if strings.Contains(string(m.text), text) {
			names = append(names, m.kind+"/"+configHash.ReplaceAllString(m.name, "-config"))
		}
	}
	return names
}

func TestOnlyOnePodGetsTheBackups_O4(t *testing.T) {
	for text, want := range map[[2]string]string{
		{onALaptop, "claimName: granary-backup"}: "Deployment/granary-backup",
		{onALaptop, "every: 6h"}:                 "ConfigMap/granary-config",
		{withBackups, "backup-key"}:              "Deployment/granary-backup",
		{withBackups, "s3://backups/granary"}:    "ConfigMap/granary-config",
	} {
		if got := namesWith(render(t, installations[text[0]]), text[1]); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: %q is in %q", text[0], text[1], got)
		}
	}
}

func TestNoNodeRunsDuringARestore_O4(t *testing.T) {
	all := render(t, "{backup: {restoring: true, volume: {enabled: true}}, workers: {enabled: true}}")
	if nodes, idle := namesWith(all, "- serve"), namesWith(all, "- idle"); len(nodes) > 0 || len(idle) != 1 {
		t.Errorf("%q serve, and %q idle", nodes, idle)
	}
}

func TestValuesThatWouldMisplaceBackupsAreRefused_O4(t *testing.T) {
	for values, want := range map[string]string{
		"backup: {volume: {enabled: true}, bucket: {name: b}}":                     "only one of",
		"backup: {bucket: {url: 'https://s3.example.com'}}":                        "backup.bucket.name is required",
		"backup: {bucket: {name: b}}":                                              "backup.bucket.url is required",
		"backup: {restoring: true}":                                                "needs backup.volume",
		"{backup: {volume: {enabled: true}}, config: {backup: {directory: /mnt}}}": "replace config.backup.directory",
	} {
		helm := exec.CommandContext(
			t.Context(),
			tool(t, "helm"),
			"template",
			"granary",
			chart,
			"-f",
			valuesFile(t, values),
		)
		if out, err := helm.CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v: %.300s", values, err, out)
		}
	}
}
