package slackexport

import (
	"io"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

func TestNamesAreResolvedInFilesThatWindowsHasSaved_K4(t *testing.T) {
	for _, e := range []encoding.Encoding{unicode.UTF8, unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), charmap.Windows1252} {
		saved := func(text string) io.Reader {
			encoded, _ := e.NewEncoder().String(text + "\r\n")
			return strings.NewReader(encoded)
		}
		day, err := ReadUsers(
			saved(`[{"id": "U1", "team_id": "T1", "name": "Jörg"}]`),
		).AddNames(
			saved(`[{"user": "U1", "text": "<@U1>"}]`),
		)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := io.ReadAll(day); strings.Count(string(got), `J\u00f6rg`) != 2 {
			t.Errorf("%v: %q", e, got)
		}
	}
}
