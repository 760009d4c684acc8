package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// logLine matches the first line of a message of t.Log or t.Skip.
var logLine = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)

// outcome is what happened to one test, in all runs. A test may skip under the race detector, and pass without it.
type outcome struct {
	passed, failed bool
	lastMessage    string
	skipReason     string
}

// printSkips names the tests that were skipped in every run, by reason, and counts all tests.
func printSkips(out io.Writer, in io.Reader) error {
	outcomes, err := readOutcomes(in)
	if err != nil {
		return err
	}

	var passed, failed, skipped int
	byReason := map[string][]string{}
	for name, o := range outcomes {
		switch {
		case o.failed:
			failed++
		case o.passed:
			passed++
		case o.skipReason != "":
			skipped++
			byReason[o.skipReason] = append(byReason[o.skipReason], name)
		default: // it never ended
			failed++
		}
	}

	var report strings.Builder
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		fmt.Fprintf(&report, "test: skipped %d: %s\n", len(byReason[reason]), reason)
		for _, line := range foldSubtests(byReason[reason]) {
			fmt.Fprintf(&report, "        %s\n", line)
		}
	}
	fmt.Fprintf(&report, "test: %d passed, %d failed, %d skipped, counting subtests\n", passed, failed, skipped)

	_, err = io.WriteString(out, report.String())
	return err
}

// readOutcomes returns the outcomes by "package test".
func readOutcomes(in io.Reader) (map[string]outcome, error) {
	outcomes := map[string]outcome{}

	err := readEvents(in, func(e event) error {
		// Benchmarks have no event for their end.
		if e.Test == "" || strings.HasPrefix(e.Test, "Benchmark") {
			return nil
		}

		name := e.relativePackage() + " " + e.Test
		o := outcomes[name]
		switch e.Action {
		case "pass":
			o.passed = true
		case "fail":
			o.failed = true
		case "skip":
			// What follows a colon, such as an error, differs between tests that skip for the same reason.
			reason, _, _ := strings.Cut(o.lastMessage, ": ")
			o.skipReason = cmp.Or(reason, "no reason given")
		case "output":
			if match := logLine.FindStringSubmatch(e.Output); match != nil {
				o.lastMessage = match[1]
			}
		}
		outcomes[name] = o
		return nil
	})
	return outcomes, err
}

// foldSubtests sorts names, and puts several subtests of one test on a single line.
func foldSubtests(names []string) []string {
	byTest := map[string][]string{}
	for _, name := range names {
		pkg, path, _ := strings.Cut(name, " ")
		test, _, _ := strings.Cut(path, "/")
		byTest[pkg+" "+test] = append(byTest[pkg+" "+test], name)
	}

	var lines []string
	for test, subtests := range byTest {
		if len(subtests) == 1 {
			lines = append(lines, subtests[0])
		} else {
			lines = append(lines, fmt.Sprintf("%s (%d subtests)", test, len(subtests)))
		}
	}
	slices.Sort(lines)
	return lines
}
