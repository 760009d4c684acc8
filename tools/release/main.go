// Command release builds the packages of a commit: archives for Linux and macOS, Debian packages, container
// images, and a software bill of materials. CONTRIBUTING.md explains how to use it.
//
// It builds from a clone of the commit, so that uncommitted files cannot get into a package, and the packages of
// a commit are byte-for-byte reproducible.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"granary.dev/granary/tools/release/components"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// part is a kind of package.
type part struct {
	name string
	make func(context.Context, *release) error
}

func parts() []part {
	return []part{
		{"archives", archives},
		{"debs", debs},
		{"images", images},
		{"compose", compose},
		{"chart", chart},
		{"sbom", sbom},
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("release", flag.ContinueOnError)
	root := flags.String("root", "../..", "the repository")
	folder := flags.String("out", "",
		"folder for the packages, emptied first (default build/release of the repository)")
	only := flags.String("only", "", "make these parts, separated by commas: "+names())
	platforms := flags.String("platforms", strings.Join(components.Platforms(), ","),
		"for these systems and processors")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *folder == "" {
		*folder = filepath.Join(*root, "build", "release")
	}
	chosen, err := choose(*only)
	if err != nil {
		return err
	}
	r, err := open(ctx, *root, *folder, strings.Split(*platforms, ","), out)
	if err != nil {
		return err
	}
	for _, p := range chosen {
		r.logf("making %s", p.name)
		if err := p.make(ctx, r); err != nil {
			return errors.Join(fmt.Errorf("%s: %w", p.name, err), r.close())
		}
	}
	return errors.Join(r.sums(), r.close())
}

func names() string {
	var all []string
	for _, p := range parts() {
		all = append(all, p.name)
	}
	return strings.Join(all, ",")
}

func choose(only string) ([]part, error) {
	if only == "" {
		return parts(), nil
	}
	var chosen []part
	for name := range strings.SplitSeq(only, ",") {
		i := slices.IndexFunc(parts(), func(p part) bool { return p.name == name })
		if i < 0 {
			return nil, fmt.Errorf("-only: %q is none of %s", name, names())
		}
		chosen = append(chosen, parts()[i])
	}
	return chosen, nil
}
