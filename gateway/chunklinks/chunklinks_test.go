package chunklinks

import (
	"fmt"
	"strings"
	"testing"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// directory returns a chunk with a line and a link for each name.
func directory(names ...string) *v1.Chunk {
	c := &v1.Chunk{End: 1000}
	for i, name := range names {
		line := name + ": form\n"
		start := c.GetEnd() + int64(len(name+": "))
		c.Links = append(c.Links, &v1.Link{Text: "form", Url: fmt.Sprint("https://a.example/", i), Start: start})
		c.Text += line
		c.End += int64(len(line))
	}
	return c
}

func TestL3_ListFollowsTheText(t *testing.T) {
	c := directory("Bike", "Car")
	for text, want := range map[string]string{
		c.GetText(): heading + `
- "form" after "Bike:": https://a.example/0
- "form" after "Car:": https://a.example/1`,
		"Car: form\n": heading + "\n- \"form\": https://a.example/1",
		"rm\n":        "",
	} {
		c.Text = text
		if got := Text(c, ""); got != text+want {
			t.Errorf("got %q, want %q", got, text+want)
		}
	}
}

func TestL3_ListOmitsWhatTheTextSpellsOut(t *testing.T) {
	if got := List(directory("(https://a.example/0)"), ""); got != "" {
		t.Errorf("repeated: %q", got)
	}
	if List(directory("(https://a.example/01)"), "") == "" {
		t.Error("a longer address hid the link")
	}
}

func TestL3_ManyLinksYieldToTheOneAskedFor(t *testing.T) {
	c := directory(strings.Fields(strings.Repeat("Other ", 50) + "Parking 駐車場")...)
	for question, want := range map[string]string{"Where is the parking form?": "/50", "駐車場はどこ": "/51"} {
		if got := List(c, question); !strings.Contains(got, want) || len(got) > len(heading)+minListBytes {
			t.Errorf("%s: %s", question, got)
		}
	}
}
