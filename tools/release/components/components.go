// Package components lists the third-party components of the released programs with their licences: the linked
// Go modules, and the embedded models and libraries.
package components

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Program is an executable that is part of a release.
type Program struct {
	Name   string
	Folder string // its module's directory, relative to the repository
	Main   string // its main package, relative to Folder
	Image  string // its container image; archives and Debian packages have the programs of "granary"
}

// Programs returns the programs of a release, granary first.
func Programs() []Program {
	return []Program{
		{"granary", ".", "./cmd/granary", "granary"},
		{"granary-kms", "cmd/granary-kms", ".", "granary"},
		{"granary-autoscaler", "cmd/granary-autoscaler", ".", "granary-autoscaler"},
	}
}

// Platforms returns the GOOS/GOARCH pairs that a release has archives for.
func Platforms() []string {
	return []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64"}
}

// Tags are the build tags of released programs. grpcnotrace omits gRPC's debug pages, whose templates would stop
// the linker from removing unused methods.
const Tags = "grpcnotrace"

// Component is a third-party part of a program.
type Component struct {
	Name     string   `json:"name"`
	Version  string   `json:"version,omitempty"`
	Kind     string   `json:"kind"`     // module, model, library or data
	Licences []string `json:"licences"` // SPDX identifiers
	Programs []string `json:"programs"`
	Texts    []string `json:"-"` // full texts of licences and notices
}

// ErrUnknownLicence means that a component's licence could not be identified.
var ErrUnknownLicence = errors.New("licence not known")

// Of lists the components of all programs in the repository at root, sorted by name. If the error is
// ErrUnknownLicence for a Go module, the list is still complete.
func Of(ctx context.Context, root string) ([]Component, error) {
	found := map[string]*module{}
	for _, p := range Programs() {
		for _, platform := range Platforms() {
			if err := listModules(ctx, found, root, p, platform); err != nil {
				return nil, err
			}
		}
	}
	all, err := others(ctx, root)
	if err != nil {
		return nil, err
	}
	var unknown []error
	for _, m := range found {
		c, err := m.component()
		if err != nil {
			return nil, err
		}
		if len(c.Licences) == 0 {
			unknown = append(unknown, fmt.Errorf("%w: %s %s", ErrUnknownLicence, c.Name, c.Version))
		}
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b Component) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Version, b.Version))
	})
	return all, errors.Join(unknown...)
}

// module is a Go module, and the folders of its packages that are linked.
type module struct {
	path, version, dir string
	folders            map[string]bool
	programs           map[string]bool
}

// listed is one package in the output of "go list -json".
type listed struct {
	Dir      string
	Standard bool
	Module   *struct {
		Path, Version, Dir string
		Main               bool
		Replace            *struct{ Path, Version, Dir string }
	}
}

func listModules(ctx context.Context, found map[string]*module, root string, p Program, platform string) error {
	system, processor, _ := strings.Cut(platform, "/")
	cmd := exec.CommandContext(ctx, "go", "list", "-deps", "-tags", Tags, "-json=Dir,Standard,Module", p.Main)
	cmd.Dir = filepath.Join(root, p.Folder)
	cmd.Env = append(os.Environ(), "GOOS="+system, "GOARCH="+processor, "CGO_ENABLED=0", "GOFLAGS=-mod=readonly")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("list the modules of %s for %s: %w\n%s", p.Name, platform, err, stderr.String())
	}
	for in := json.NewDecoder(strings.NewReader(string(out))); ; {
		var l listed
		if err := in.Decode(&l); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("list the modules of %s: %w", p.Name, err)
		}
		if l.Standard || l.Module == nil || l.Module.Main {
			continue
		}
		path, version, dir := l.Module.Path, l.Module.Version, l.Module.Dir
		if r := l.Module.Replace; r != nil {
			path, version, dir = r.Path, r.Version, r.Dir
		}
		m := found[path+"@"+version]
		if m == nil {
			m = &module{path: path, version: version, dir: dir, folders: map[string]bool{}, programs: map[string]bool{}}
			found[path+"@"+version] = m
		}
		m.folders[l.Dir], m.programs[p.Name] = true, true
	}
}

// component reads the licence files in the folders of the linked packages, and in their parents.
func (m *module) component() (Component, error) {
	c := Component{Name: m.path, Version: m.version, Kind: "module", Programs: sorted(m.programs)}
	folders := map[string]bool{m.dir: true}
	for f := range m.folders {
		for ; len(f) > len(m.dir); f = filepath.Dir(f) {
			folders[f] = true
		}
	}
	ids := map[string]bool{}
	for _, f := range sorted(folders) {
		texts, err := licenceFiles(f)
		if err != nil {
			return c, err
		}
		for _, t := range texts {
			if !slices.Contains(c.Texts, t.text) {
				c.Texts = append(c.Texts, t.text)
			}
			for _, id := range t.licences() {
				ids[id] = true
			}
		}
	}
	c.Licences = sorted(ids)
	return c, nil
}

func sorted(set map[string]bool) []string {
	list := make([]string, 0, len(set))
	for s := range set {
		list = append(list, s)
	}
	slices.Sort(list)
	return list
}
