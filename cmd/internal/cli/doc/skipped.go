package doc

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/cmd/internal/cli/output"
)

// skippedTypes counts the files of folders that were skipped.
type skippedTypes struct {
	total  int
	byType map[string]int
}

func (s *skippedTypes) add(fileType string) {
	if s.byType == nil {
		s.byType = map[string]int{}
	}
	s.byType[strings.ToLower(fileType)]++
	s.total++
}

// list returns a text such as " (2 .jpg, 1 .tif)", or "" if no file was skipped.
func (s *skippedTypes) list() string {
	if s.total == 0 {
		return ""
	}

	var counts []string
	for _, fileType := range slices.Sorted(maps.Keys(s.byType)) {
		counts = append(counts, fmt.Sprintf("%d %s", s.byType[fileType], fileType))
	}
	return " (" + strings.Join(counts, ", ") + ")"
}

// reportSkipped says which files were skipped, and how to include them.
func (set *sourceSet) reportSkipped(w io.Writer) {
	if set.hidden+set.unsupported.total > 0 {
		_, _ = fmt.Fprintf(w, "skipped %d hidden, %d of unsupported types%s\n",
			set.hidden, set.unsupported.total, set.unsupported.list())
	}
	if set.images.total > 0 {
		_, _ = fmt.Fprintf(w, "skipped %s%s; pass --images to add scans and other images\n",
			output.Plural(set.images.total, "image"), set.images.list())
	}
	if set.recordings.total > 0 {
		_, _ = fmt.Fprintf(w, "skipped %s; pass --recordings to have them transcribed%s\n",
			output.Plural(set.recordings.total, "recording"), set.recordings.list())
	}
}
