package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// printSlowest lists the n packages and the n tests that took longest, over all their runs.
func printSlowest(out io.Writer, in io.Reader, n int) error {
	packages, tests, err := readDurations(in)
	if err != nil {
		return err
	}

	_, err = io.WriteString(out, formatSlowest("packages", packages, n)+formatSlowest("tests", tests, n))
	return err
}

// readDurations returns the elapsed seconds of packages and of their top-level tests. It leaves out cached results.
func readDurations(in io.Reader) (packages, tests map[string]float64, err error) {
	packages, tests = map[string]float64{}, map[string]float64{}
	running := map[string]map[string]float64{} // by package and test

	err = readEvents(in, func(e event) error {
		pkg := e.relativePackage()
		hasEnded := e.Action == "pass" || e.Action == "fail"

		switch {
		case e.Action == "start":
			running[pkg] = map[string]float64{}
		case e.Test == "" && strings.Contains(e.Output, "\t(cached)"):
			delete(running, pkg)
		case !hasEnded || running[pkg] == nil:
		case e.Test != "":
			// A test's own time leaves out its parallel subtests, so the longest of them counts too.
			test, _, _ := strings.Cut(e.Test, "/")
			running[pkg][test] = max(running[pkg][test], e.Elapsed)
		default:
			packages[pkg] += e.Elapsed
			for test, elapsed := range running[pkg] {
				tests[pkg+" "+test] += elapsed
			}
		}
		return nil
	})
	return packages, tests, err
}

func formatSlowest(kind string, seconds map[string]float64, n int) string {
	if len(seconds) == 0 {
		return ""
	}

	names := slices.SortedFunc(maps.Keys(seconds), func(a, b string) int {
		return cmp.Or(cmp.Compare(seconds[b], seconds[a]), cmp.Compare(a, b))
	})

	var list strings.Builder
	fmt.Fprintf(&list, "test: the slowest %s:\n", kind)
	for _, name := range names[:min(n, len(names))] {
		fmt.Fprintf(&list, "%11.1f s  %s\n", seconds[name], name)
	}
	return list.String()
}
