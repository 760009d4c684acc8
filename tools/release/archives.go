package main

import (
	"bytes"
	"context"
	"path"
	"path/filepath"
	"strings"

	"granary.dev/granary/tools/release/components"
)

// archives builds a .tar.gz for each platform. granary runs wherever it is unpacked.
func archives(ctx context.Context, r *release) error {
	for _, platform := range r.platforms {
		name := "granary_" + r.version + "_" + strings.ReplaceAll(platform, "/", "_")
		files, err := r.programs(ctx, "granary", platform, name)
		if err != nil {
			return err
		}
		texts, err := r.texts(ctx, name)
		if err != nil {
			return err
		}
		completion, err := r.completion(ctx, map[string]string{
			"bash": path.Join(name, "completion/granary.bash"),
			"zsh":  path.Join(name, "completion/_granary"),
			"fish": path.Join(name, "completion/granary.fish"),
		})
		if err != nil {
			return err
		}
		files = append(append(files, texts...), completion...)
		if err := writeArchive(filepath.Join(r.out, name+".tar.gz"), files, r.time); err != nil {
			return err
		}
	}
	return nil
}

// programs builds the programs of an image for a platform, and returns them as files in the folder to.
func (r *release) programs(ctx context.Context, image, platform, to string) ([]file, error) {
	var files []file
	for _, p := range components.Programs() {
		if p.Image != image {
			continue
		}
		built, err := r.program(ctx, p, platform)
		if err != nil {
			return nil, err
		}
		files = append(files, copiedFile(path.Join(to, p.Name), built, 0o755))
	}
	return files, nil
}

// texts returns the README, the changelog, and the licences of Granary and its components, as files in the
// folder to.
func (r *release) texts(ctx context.Context, to string) ([]file, error) {
	if err := r.readComponents(ctx); err != nil {
		return nil, err
	}
	files := []file{generatedFile(path.Join(to, "licences.txt"), r.licences)}
	for _, name := range []string{"README.md", "LICENSE", "NOTICE", "CHANGELOG.md"} {
		files = append(files, copiedFile(path.Join(to, name), filepath.Join(r.source, name), 0o644))
	}
	return files, nil
}

// readComponents lists the third-party components of the programs, on the first call.
func (r *release) readComponents(ctx context.Context) error {
	if r.components != nil {
		return nil
	}
	all, err := components.Of(ctx, r.source)
	if err != nil {
		return err
	}
	var texts bytes.Buffer
	if err := components.WriteTexts(&texts, all); err != nil {
		return err
	}
	r.components, r.licences = all, texts.Bytes()
	return nil
}

// completion generates the shell completion scripts. to maps each shell to its path in the package.
func (r *release) completion(ctx context.Context, to map[string]string) ([]file, error) {
	program, err := r.own(ctx)
	if err != nil {
		return nil, err
	}
	var files []file
	for shell, name := range to {
		text, err := command(ctx, r.work, nil, program, "completion", shell)
		if err != nil {
			return nil, err
		}
		files = append(files, generatedFile(name, []byte(text)))
	}
	return files, nil
}
