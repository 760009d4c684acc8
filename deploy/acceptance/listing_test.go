//go:build unix

package acceptance

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

// The parts of a backup's name that differ between runs.
var (
	timeInName = regexp.MustCompile(`\d{8}T\d{6}Z`)
	idInName   = regexp.MustCompile(`[0-9a-f]{8,}`)
)

// listFolder returns the entries that ls shows, from the newest to the oldest by name or by time.
func listFolder(ts *testscript.TestScript, dir, order string) string {
	if order != "name" && order != "time" {
		ts.Fatalf("usage: record NAME listing DIRECTORY name|time")
	}
	entries, err := os.ReadDir(ts.MkAbs(dir))
	ts.Check(err)

	var files []os.FileInfo
	for _, entry := range slices.Backward(entries) {
		if !strings.HasPrefix(entry.Name(), ".") {
			info, err := entry.Info()
			ts.Check(err)
			files = append(files, info)
		}
	}
	if order == "time" {
		slices.SortStableFunc(files, func(a, b os.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	}

	var names []string
	for _, file := range files {
		name := timeInName.ReplaceAllString(file.Name(), "TIME")
		names = append(names, idInName.ReplaceAllString(name, "ID"))
	}
	return strings.Join(names, "\n")
}
