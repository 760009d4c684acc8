package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"granary.dev/granary/tools/release/components"
)

// release holds the state of packaging one commit.
type release struct {
	source    string // a clone of the commit
	work      string // temporary folder, with the clone and the programs
	out       string
	platforms []string
	log       io.Writer

	version string // without the v
	commit  string
	time    time.Time // the commit's time, used for all timestamps in packages

	components []component
	licences   []byte // the licence texts of all components
}

type component = components.Component

// open clones the commit, and builds granary for this machine to read its version.
func open(ctx context.Context, root, out string, platforms []string, log io.Writer) (r *release, err error) {
	for _, p := range platforms {
		if system, processor, ok := strings.Cut(p, "/"); !ok || system == "" || processor == "" {
			return nil, fmt.Errorf("-platforms: %q is not SYSTEM/PROCESSOR", p)
		}
	}
	r = &release{platforms: platforms, log: log}
	if r.out, err = filepath.Abs(out); err != nil {
		return nil, err
	}
	if r.work, err = os.MkdirTemp("", "granary-release-"); err != nil {
		return nil, err
	}
	if err := errors.Join(r.clone(ctx, root), os.RemoveAll(r.out), os.MkdirAll(r.out, 0o755)); err != nil {
		return nil, errors.Join(err, r.close())
	}
	program, err := r.own(ctx)
	if err != nil {
		return nil, errors.Join(err, r.close())
	}
	if r.version, err = versionOf(ctx, program); err != nil {
		return nil, errors.Join(err, r.close())
	}
	r.logf("version %s, commit %s of %s", r.version, r.commit, r.time.Format(time.DateTime))
	return r, nil
}

// versionOf asks the program for its version, so that its packages have the same. It omits the v.
func versionOf(ctx context.Context, program string) (string, error) {
	out, err := command(ctx, filepath.Dir(program), nil, program, "version", "--json")
	if err != nil {
		return "", err
	}

	var build struct {
		Version  string `json:"version"`
		Revision string `json:"revision"`
	}
	if err := json.Unmarshal([]byte(out), &build); err != nil {
		return "", err
	}
	if build.Revision == "" {
		return "", fmt.Errorf("the program calls itself %q, and does not know its commit", build.Version)
	}
	return strings.TrimPrefix(build.Version, "v"), nil
}

func (r *release) close() error { return os.RemoveAll(r.work) }

func (r *release) logf(format string, args ...any) {
	_, _ = fmt.Fprintf(r.log, "release: "+format+"\n", args...) // progress only
}

// clone clones the commit that is checked out at root.
func (r *release) clone(ctx context.Context, root string) error {
	commit, err := command(ctx, root, nil, "git", "rev-parse", "HEAD")
	if err != nil {
		return err
	}
	r.commit = strings.TrimSpace(commit)
	when, err := command(ctx, root, nil, "git", "log", "-1", "--format=%cI", r.commit)
	if err != nil {
		return err
	}
	if r.time, err = time.Parse(time.RFC3339, strings.TrimSpace(when)); err != nil {
		return err
	}
	r.time = r.time.UTC()
	if changed, err := command(ctx, root, nil, "git", "status", "--porcelain"); err != nil {
		return err
	} else if changed != "" {
		r.logf("what is not committed is in no package")
	}
	r.source = filepath.Join(r.work, "source")
	if _, err := command(
		ctx,
		root,
		nil,
		"git",
		"clone",
		"--quiet",
		"--shared",
		"--no-checkout",
		".",
		r.source,
	); err != nil {
		return err
	}
	_, err = command(ctx, r.source, nil, "git", "checkout", "--quiet", "--detach", r.commit)
	return err
}

// own builds granary for this machine, and returns its path.
func (r *release) own(ctx context.Context) (string, error) {
	return r.program(ctx, components.Programs()[0], runtime.GOOS+"/"+runtime.GOARCH)
}

// program builds a program for a platform, unless it is already built. It strips symbols and debug information,
// which stack traces do not need.
func (r *release) program(ctx context.Context, p components.Program, platform string) (string, error) {
	system, processor, _ := strings.Cut(platform, "/")
	to := filepath.Join(r.work, "programs", system+"-"+processor, p.Name)
	if _, err := os.Stat(to); err == nil {
		return to, nil
	}
	r.logf("building %s for %s", p.Name, platform)
	env := []string{
		"GOOS=" + system,
		"GOARCH=" + processor,
		"CGO_ENABLED=0",
		"GOAMD64=v1",
		"GOARM64=v8.0",
		"GOFLAGS=-mod=readonly",
		"GOEXPERIMENT=",
		"GOWORK=off",
	}
	_, err := command(
		ctx,
		filepath.Join(r.source, p.Folder),
		env,
		"go",
		"build",
		"-trimpath",
		"-buildvcs=true",
		"-tags",
		components.Tags,
		"-ldflags=-s -w -buildid=",
		"-o",
		to,
		p.Main,
	)
	return to, err
}

// command runs a program and returns its standard output.
func command(ctx context.Context, dir string, env []string, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, stderr.String())
	}
	return stdout.String(), nil
}
