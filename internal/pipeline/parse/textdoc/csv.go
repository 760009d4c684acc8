package textdoc

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// maxFields limits a row to four times the columns of an Excel sheet. Even an empty field costs memory.
const maxFields = 1 << 16

// GuessedHeader is the warning for [core.TableText.Guessed].
const GuessedHeader = "the first row of a table was used as the header, but it looks like data; if it is data, add a header row"

// ParseCSV makes one table of delimited text. When its first rows look like a
// header every later row names its columns.
func ParseCSV(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	mediaType, usual := core.TypeCSV, ","
	if j.MediaType() == core.TypeTSV || j.Extension() == ".tsv" || j.Extension() == ".tab" {
		mediaType, usual = core.TypeTSV, "\t"
	}
	text, sep := declaredSeparator(t.Text)
	if sep == "" {
		sep = sniffSeparator(text, usual)
	}
	r := csvReader{rest: text, sep: sep}
	table := core.TableText{List: true, Delimited: true, Compact: j.CompactTables}
	for r.rest != "" {
		if r.rows%core.ContextCheckInterval == 0 {
			if err := j.CheckContext(); err != nil {
				return nil, err
			}
		}
		row := r.row()
		if len(row) > maxFields {
			return nil, core.Failf(core.ReasonTooLarge, "row %d has more than %d fields", r.rows, maxFields)
		}

		var err error
		if j.In.Rows != nil {
			err = j.In.Rows(core.Row{Separator: sep, Number: r.rows, Cells: row})
		} else {
			err = table.Add(j.Limits, core.TableRow{Cells: row})
		}
		if err != nil {
			return nil, err
		}
	}
	b := j.NewBuilder()
	if err := b.AddTableText(&table); err != nil {
		return nil, err
	}
	out := b.DoneText(mediaType, t, "")
	if table.Guessed {
		out.Warnings = append(out.Warnings, GuessedHeader)
	}
	if r.unclosed > 0 {
		out.Warnings = append(
			out.Warnings,
			fmt.Sprintf(
				"an unclosed quotation mark in row %d was read as text; values in that row may be in the wrong column",
				r.unclosed,
			),
		)
	}
	if table.Overlong > 0 {
		out.Warnings = append(
			out.Warnings,
			fmt.Sprintf(
				"%d rows have more fields than the header, so values may be in the wrong column; quote values that contain %q",
				table.Overlong,
				sep,
			),
		)
	}
	return out, nil
}

// declaredSeparator removes a leading line such as "sep=;", which declares the separator for Excel.
func declaredSeparator(text string) (rest, sep string) {
	end := strings.IndexAny(text, "\r\n")
	if end < 0 {
		return text, ""
	}
	line := strings.TrimPrefix(text[:end], `"`)
	if len(line) < 5 || !strings.EqualFold(line[:4], "sep=") {
		return text, ""
	}
	_, size := utf8.DecodeRuneInString(line[4:])
	if sep = line[4 : 4+size]; sep == `"` || strings.Trim(line[4:], sep+`" `) != "" {
		return text, ""
	}
	return strings.TrimPrefix(strings.TrimPrefix(text[end:], "\r"), "\n"), sep
}

// sniffSeparator picks the separator that gives most of the first rows the same number of fields. In a tie, the
// one that is rarest in prose and numbers wins: "a;1,5" has a decimal comma.
func sniffSeparator(text, usual string) string {
	best, bestScore := usual, 0
	for _, sep := range []string{"\t", ";", ",", "|"} {
		r := csvReader{rest: text[:min(len(text), core.SniffBytes)], sep: sep}
		widths, split, commonest, rows := map[int]int{}, 0, 0, 0
		for r.rest != "" && rows < 100 {
			row := r.row()
			if core.Filled(row) > 0 {
				rows++
			}
			if len(row) > 1 && core.Filled(row) > 0 {
				widths[len(row)]++
				split, commonest = split+1, max(commonest, widths[len(row)])
			}
		}
		score := 2*(commonest+split) - r.stray
		if sep == usual && usual == "\t" {
			score *= 2
		}
		if score > bestScore &&
			(sep == usual || split*2 > rows || split > 1 && rows-split < core.MaxTitleRows && commonest == split) {
			best, bestScore = sep, score
		}
	}
	return best
}

// csvReader splits delimited text. Unlike encoding/csv, it accepts every kind of line ending, returns empty
// rows, which separate tables, and does not let a stray quotation mark swallow the following rows.
type csvReader struct {
	rest, sep string
	rows      int // read so far
	stray     int // fields with quotation marks that do not enclose them
	unclosed  int // first row with a field that begins with a quotation mark and has no other
}

// row reads the next row, but no more than one field over [maxFields].
func (r *csvReader) row() []string {
	r.rows++
	var row []string
	for len(row) <= maxFields {
		row = append(row, r.field())
		rest, more := strings.CutPrefix(r.rest, r.sep)
		if r.rest = rest; !more {
			break
		}
	}
	for _, end := range []string{"\r\r\n", "\r\n", "\n", "\r"} { // the first is CRLF converted twice
		if rest, ok := strings.CutPrefix(r.rest, end); ok {
			r.rest = rest
			break
		}
	}
	return row
}

// field reads up to the next separator or line end.
func (r *csvReader) field() string {
	s := r.rest
	if r.sep != " " {
		s = strings.TrimLeft(s, " ")
	}
	if strings.HasPrefix(s, `="`) {
		s = s[1:] // keeps Excel from dropping leading zeros
	}
	opens := strings.HasPrefix(s, `"`)
	if opens {
		for _, escapes := range []string{`""`, `\"`} {
			if text, ok := r.quoted(s[1:], escapes); ok {
				return unwrapFormula(text)
			}
		}
	}
	end := strings.IndexAny(r.rest, r.sep+"\r\n")
	if end < 0 {
		end = len(r.rest)
	}
	text := r.rest[:end]
	r.rest = r.rest[end:]
	if quotes := strings.Count(text, `"`); quotes > 0 {
		r.stray++
		if opens && quotes%2 == 1 && r.unclosed == 0 {
			r.unclosed = r.rows
		}
	}
	return text
}

// quoted reads a quoted field, starting after its opening quotation mark. It returns false if the field is not
// properly closed. escapes is how the field is assumed to write a quotation mark, until it shows a backslash.
func (r *csvReader) quoted(s, escapes string) (string, bool) {
	for i := 0; ; i++ {
		n := strings.IndexByte(s[i:], '"')
		if n < 0 {
			return "", false
		}
		i += n
		after := strings.TrimLeftFunc(s[i+1:], r.isPadding)
		escaped := i > 0 && s[i-1] == '\\'
		switch {
		case escaped && escapes == `\"` && !strings.HasSuffix(s[:i], `\\`): // also before a separator
		case after == "" || after[0] == '\r' || after[0] == '\n' || strings.HasPrefix(after, r.sep):
			r.rest = after
			return strings.ReplaceAll(s[:i], escapes, `"`), true
		case escaped && (escapes == `\"` || s[i+1] != '"'): // backslash escapes, as in database exports
			escapes = `\"`
		case s[i+1] == '"':
			i++
		default:
			return "", false
		}
	}
}

// isPadding reports whether a character may follow a quoted field. Banks add a tab, so that Excel keeps it as text.
func (r *csvReader) isPadding(c rune) bool { return (c == ' ' || c == '\t') && string(c) != r.sep }

// unwrapFormula unwraps a formula that is only a string: ="007" becomes 007.
func unwrapFormula(field string) string {
	if len(field) > 2 && strings.HasPrefix(field, `="`) && strings.IndexByte(field[2:], '"') == len(field)-3 {
		return field[2 : len(field)-1]
	}
	return field
}
