package output

import (
	"strings"
	"testing"
)

func printed(t *testing.T, width int, header []string, rows [][]Cell) []string {
	t.Helper()
	var b strings.Builder
	o := &Printer{Out: &b, Width: width}
	o.Table(header, rows)
	return strings.Split(strings.TrimSuffix(b.String(), "\n"), "\n")
}

func TestTablesFitTheTerminal(t *testing.T) {
	header := []string{"NAME", "CREATED", "DISPLAY NAME", "NOTE"}
	rows := [][]Cell{
		Cells("handbook", "2027-01-15T08:00:05Z", strings.Repeat("long ", 20), "short"),
		Cells("people/leave.md", "-", "休暇の方針と手続きについての長い説明文です", strings.Repeat("x", 70)),
	}
	for width := 20; width < 300; width++ {
		lines := printed(t, width, header, rows)
		for _, line := range lines {
			if columns(line) > width {
				t.Fatalf("%d columns in a terminal of %d: %q", columns(line), width, line)
			}
		}
		if width >= 80 && !strings.HasPrefix(lines[1], "handbook         2027-01-15T08:00:05Z  long long") {
			t.Fatalf("names and times are cut before long texts in a terminal of %d: %q", width, lines[1])
		}
		if width >= 80 && !strings.Contains(lines[2], "休暇の方") {
			t.Fatalf("%q", lines[2])
		}
	}
	if lines := printed(t, 80, header, rows); !strings.Contains(lines[1], "…") || !strings.HasSuffix(lines[2], "…") {
		t.Errorf("no ellipsis: %q", lines)
	}
	whole := printed(t, 0, header, rows) // a pipe
	if !strings.Contains(whole[1], strings.TrimSpace(strings.Repeat("long ", 20))) ||
		!strings.HasSuffix(whole[2], strings.Repeat("x", 70)) {
		t.Errorf("a pipe does not get all: %q", whole)
	}
}

func TestWideCharactersCountTwice(t *testing.T) {
	lines := printed(t, 0, nil, [][]Cell{Cells("休暇", "a"), Cells("ab", "b")})
	if lines[0] != "休暇  a" || lines[1] != "ab    b" {
		t.Errorf("%q", lines)
	}
	if got := Truncate("休暇の方針", 6); got != "休暇…" {
		t.Errorf("cut to %q", got)
	}
}

func TestLongTextIsCutByColumns(t *testing.T) {
	for _, c := range []struct {
		text string
		n    int
		want string
	}{{"short", 5, "short"}, {"longer", 5, "long…"}, {"日本語の", 8, "日本語の"}, {"日本語の", 7, "日本語…"}, {"日本語の", 6, "日本…"}} {
		if got := Truncate(c.text, c.n); got != c.want || columns(got) > c.n {
			t.Errorf("cut(%q, %d) = %q", c.text, c.n, got)
		}
	}
}
