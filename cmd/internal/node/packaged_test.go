package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
)

const packaging = "../../../deploy"

// L4: the settings that packages bring are good as they are.
func TestPackagedSettingsAreGood_L4(t *testing.T) {
	for _, name := range []string{"deb/granary.yaml", "image/granary.yaml"} {
		c, err := ReadFile(filepath.Join(packaging, name))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Complete(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// H2: the nodes of the Compose file understand their settings and flags, and what it lends to
// containers is there, but for what setup.sh makes.
func TestComposeFile_H2(t *testing.T) {
	keys := t.TempDir()
	for _, name := range []string{"gossip.key", "qdrant-key", "redis-password"} {
		if err := os.WriteFile(
			filepath.Join(keys, name),
			[]byte("MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=\n"),
			0o600,
		); err != nil {
			t.Fatal(err)
		}
	}
	dir := filepath.Join(packaging, "compose")
	settings, err := os.ReadFile(filepath.Join(dir, "granary.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "granary.yaml")
	if err := os.WriteFile(
		file,
		[]byte(strings.ReplaceAll(string(settings), "/etc/granary/keys", keys)),
		0o600,
	); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(dir, "compose.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var compose struct {
		Services map[string]struct {
			Command []string `yaml:"command"`
			Volumes []string `yaml:"volumes"`
			Ports   []string `yaml:"ports"`
		} `yaml:"services"`
	}
	if err := yaml.Unmarshal(text, &compose); err != nil {
		t.Fatal(err)
	}
	nodes := 0
	for name, s := range compose.Services {
		for _, p := range s.Ports {
			if !strings.HasPrefix(p, "127.0.0.1:") {
				t.Errorf("%s is open to others on %s", name, p)
			}
		}
		for _, v := range s.Volumes {
			from, _, _ := strings.Cut(v, ":")
			isMadeBySetup := strings.HasPrefix(from, "./secrets") || strings.HasPrefix(from, "./data") ||
				from == "./backups"
			if !strings.HasPrefix(from, ".") || isMadeBySetup {
				continue
			}
			if _, err := os.Stat(filepath.Join(dir, from)); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		if len(s.Command) == 0 || s.Command[0] != "serve" {
			continue
		}
		nodes++
		cmd := ServeCommand()
		if err := cmd.ParseFlags(s.Command[1:]); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		value := func(flag string) string { return cmd.Flags().Lookup(flag).Value.String() }
		if got := value("node"); got != name {
			t.Errorf("%s calls itself %q", name, got)
		}
		if _, err := mergeConfig(
			cmd,
			file,
			Config{Node: name, Cluster: ClusterConfig{CertFile: value("cluster-cert"), KeyFile: value("cluster-key")}},
		); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if nodes != 3 {
		t.Errorf("%d nodes, want 3", nodes)
	}
}
