package textdoc

import (
	"cmp"
	"fmt"
	"io"
	"strings"
)

// maxRowBytes is how far ReadRows looks ahead, and so the size of the longest row.
const maxRowBytes = 8 << 20

// ReadRows streams delimited text in UTF-8 until yield returns false. separator is the one that the file's name
// suggests, and is set to the actual one.
//
// line is where a row begins, and unclosed reports a quotation mark in it that nothing closes.
func ReadRows(in io.Reader, separator *string, yield func(line int, cells []string, unclosed bool) bool) error {
	var r csvReader
	for line, atEnd := 1, false; ; {
		if !atEnd && len(r.rest) < maxRowBytes {
			more, err := io.ReadAll(io.LimitReader(in, maxRowBytes))
			if err != nil {
				return err
			}
			r.rest, atEnd = r.rest+string(more), len(more) < maxRowBytes
		}
		before := r.rest
		if before == "" {
			return nil
		}
		if r.sep == "" {
			if r.rest, r.sep = declaredSeparator(before); r.sep == "" {
				r.sep = sniffSeparator(before, *separator)
			} else {
				line++
			}
			*separator = r.sep
			continue
		}
		r.unclosed = 0
		cells := r.row()
		if len(cells) > maxFields || r.rest == "" && !atEnd {
			return fmt.Errorf("line %d: the row has more than %d fields or %d MiB", line, maxFields, maxRowBytes>>20)
		}
		if !yield(line, cells, r.unclosed > 0) {
			return nil
		}
		read := before[:len(before)-len(r.rest)]
		line += cmp.Or(strings.Count(read, "\n"), strings.Count(read, "\r"))
	}
}
