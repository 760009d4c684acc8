package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"granary.dev/granary/tools/release/components"
)

// packages builds all packages of this checkout, with stub scripts instead of the programs.
func packages(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	r := &release{
		source:    root,
		work:      t.TempDir(),
		out:       t.TempDir(),
		platforms: components.Platforms(),
		log:       io.Discard,
		version:   "1.2.3-4-abc",
		commit:    "abc",
		time:      time.Date(2026, 12, 24, 18, 0, 0, 0, time.UTC),
		components: []component{{
			Name:     "example.com/part",
			Version:  "v1.0.0",
			Kind:     "module",
			Licences: []string{"MIT"},
			Programs: []string{"granary"},
		}},
		licences: []byte("texts\n"),
	}
	for _, platform := range r.platforms {
		dir := filepath.Join(r.work, "programs", strings.ReplaceAll(platform, "/", "-"))
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		for _, p := range components.Programs() {
			if err := os.WriteFile(
				filepath.Join(dir, p.Name),
				[]byte("#!/bin/sh\necho completion for $2\n"),
				0o755,
			); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, p := range parts() {
		if err := p.make(t.Context(), r); err != nil {
			t.Fatalf("%s: %v", p.name, err)
		}
	}
	if err := r.sums(); err != nil {
		t.Fatal(err)
	}
	return r.out
}

// L4: the packages of a commit are reproducible.
func TestPackagesAreTheSameInAnyFolder_L4(t *testing.T) {
	var sums [2]string
	for i := range sums {
		text, err := os.ReadFile(filepath.Join(packages(t), "SHA256SUMS"))
		if err != nil {
			t.Fatal(err)
		}
		sums[i] = string(text)
	}
	if sums[0] != sums[1] {
		t.Errorf("first\n%s\nthen\n%s", sums[0], sums[1])
	}
	if n := strings.Count(sums[0], "\n"); n != 4+2+6+4 { // archives, debs, images, and the rest
		t.Errorf("%d packages:\n%s", n, sums[0])
	}
}

// contents returns the files in a .tar.gz, by name.
func contents(t *testing.T, name string) map[string]string {
	t.Helper()
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }() // read-only
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for in := tar.NewReader(z); ; {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(in)
		if err != nil {
			t.Fatal(err)
		}
		files[h.Name] = string(text)
	}
}

// L4, H1, H2: the chart and the Compose files refer to the image of the same release.
func TestPackagesNameEachOther_L4(t *testing.T) {
	out := packages(t)
	chart := contents(t, filepath.Join(out, "granary-chart_1.2.3-4-abc.tgz"))
	for _, want := range []string{"version: \"1.2.3-4-abc\"\n", "appVersion: \"1.2.3-4-abc\"\n"} {
		if !strings.Contains("\n"+chart["granary/Chart.yaml"], "\n"+want) {
			t.Errorf("the chart has no line %q:\n%s", want, chart["granary/Chart.yaml"])
		}
	}
	compose := contents(t, filepath.Join(out, "granary_1.2.3-4-abc_compose.tar.gz"))
	if text := compose["granary_1.2.3-4-abc_compose/compose/compose.yaml"]; !strings.Contains(
		text,
		"${GRANARY_IMAGE:-granary:1.2.3-4-abc}",
	) {
		t.Errorf("the Compose file names another image:\n%s", text)
	}
	for name, program := range map[string]string{"granary": "/usr/bin/granary", "granary-autoscaler": "/usr/bin/granary-autoscaler"} {
		image, err := tarball.ImageFromPath(filepath.Join(out, name+"_1.2.3-4-abc_image_arm64.tar"), nil)
		if err != nil {
			t.Fatal(err)
		}
		config, err := image.ConfigFile()
		if err != nil {
			t.Fatal(err)
		}
		if config.Architecture != "arm64" || config.Config.User != "65532:65532" ||
			!slices.Equal(config.Config.Entrypoint, []string{program}) {
			t.Errorf("%s: %+v", name, config)
		}
	}
}

func TestDebianVersionsAreInOrder(t *testing.T) {
	for version, want := range map[string]string{
		"1.2.3":                             "1.2.3",
		"0.0.0-20261224185358-d2ce55a313d6": "0.0.0~20261224185358.d2ce55a313d6",
		"1.2.4-rc.1":                        "1.2.4~rc.1",
	} {
		if got := debVersion(version); got != want {
			t.Errorf("%s: %s, want %s", version, got, want)
		}
	}
}
