package main

import (
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // the format
	"github.com/goreleaser/nfpm/v2/files"
)

// debs builds a Debian package for each Linux architecture.
func debs(ctx context.Context, r *release) error {
	format, err := nfpm.Get("deb")
	if err != nil {
		return err
	}
	for _, processor := range r.linux() {
		contents, err := r.debFiles(ctx, "linux/"+processor)
		if err != nil {
			return err
		}
		info := r.debInfo(processor)
		if info.Contents, err = r.stageForNfpm(contents); err != nil {
			return err
		}
		if err := nfpm.PrepareForPackager(info, "deb"); err != nil {
			return err
		}
		name := filepath.Join(r.out, "granary_"+r.version+"_"+processor+".deb")
		if err := create(name, func(w io.Writer) error { return format.Package(info, w) }); err != nil {
			return err
		}
	}
	return nil
}

// linux returns the architectures of the Linux platforms. Go, Debian and container images use the same names for
// them.
func (r *release) linux() []string {
	var all []string
	for _, p := range r.platforms {
		if processor, ok := strings.CutPrefix(p, "linux/"); ok {
			all = append(all, processor)
		}
	}
	return all
}

func (r *release) debInfo(processor string) *nfpm.Info {
	script := func(name string) string { return filepath.Join(r.source, "deploy/deb", name) }
	return nfpm.WithDefaults(&nfpm.Info{
		Name:          "granary",
		Arch:          processor,
		Platform:      "linux",
		VersionSchema: "none",
		Version:       debVersion(r.version),
		Section:       "database",
		Priority:      "optional",
		Maintainer:    "The Granary Authors",
		License:       "Apache-2.0",
		MTime:         r.time,
		Description: "knowledge-base server with search by meaning and by words\n" +
			"Documents go in, answers come out, each with the place that it is from.\n" +
			"Store, embedding model and parsers are built in, and nothing leaves the machine.",
		Overridables: nfpm.Overridables{
			Depends:    []string{"adduser", "init-system-helpers (>= 1.54)"},
			Recommends: []string{"ca-certificates", "tesseract-ocr"},
			Suggests:   []string{"ffmpeg"},
			Scripts: nfpm.Scripts{
				PostInstall: script("postinst"),
				PreRemove:   script("prerm"),
				PostRemove:  script("postrm"),
			},
		},
	})
}

// debVersion converts a version to Debian's format. A tilde makes a pre-release sort before its release, whereas
// a hyphen would start the Debian revision.
func debVersion(version string) string {
	number, rest, ok := strings.Cut(version, "-")
	if !ok {
		return version
	}
	return number + "~" + strings.ReplaceAll(rest, "-", ".")
}

func (r *release) debFiles(ctx context.Context, platform string) ([]file, error) {
	all, err := r.programs(ctx, "granary", platform, "usr/bin")
	if err != nil {
		return nil, err
	}
	texts, err := r.texts(ctx, "usr/share/doc/granary")
	if err != nil {
		return nil, err
	}
	completion, err := r.completion(ctx, map[string]string{"bash": "usr/share/bash-completion/completions/granary",
		"zsh": "usr/share/zsh/vendor-completions/_granary", "fish": "usr/share/fish/vendor_completions.d/granary.fish"})
	if err != nil {
		return nil, err
	}
	all = append(append(all, texts...), completion...)
	return append(
		all,
		generatedFile("usr/share/doc/granary/copyright", []byte(copyright)),
		copiedFile(
			"usr/lib/systemd/system/granary.service",
			filepath.Join(r.source, "deploy/deb/granary.service"),
			0o644,
		),
		copiedFile("etc/granary/granary.yaml", filepath.Join(r.source, "deploy/deb/granary.yaml"), 0o644),
	), nil
}

const copyright = `Granary is under the Apache License 2.0, which is in the file LICENSE beside this one.
What else is in its programs is listed in licences.txt, with the texts of all licences.
`

// stageForNfpm converts files for nfpm, which reads all content from disk. Files in /etc are marked as configuration,
// so that an upgrade keeps an operator's changes.
func (r *release) stageForNfpm(all []file) (files.Contents, error) {
	dir, err := os.MkdirTemp(r.work, "deb-")
	if err != nil {
		return nil, err
	}
	var contents files.Contents
	for _, f := range sortWithParents(all) {
		if f.mode.IsDir() {
			continue
		}
		if f.from == "" {
			f.from = filepath.Join(dir, strings.ReplaceAll(f.name, "/", "-"))
			if err := os.WriteFile(f.from, f.text, 0o600); err != nil {
				return nil, err
			}
		}
		c := &files.Content{
			Source:      f.from,
			Destination: "/" + f.name,
			FileInfo:    &files.ContentFileInfo{Mode: f.mode & fs.ModePerm, MTime: r.time},
		}
		if strings.HasPrefix(f.name, "etc/") {
			c.Type = files.TypeConfig
		}
		contents = append(contents, c)
	}
	return contents, nil
}
