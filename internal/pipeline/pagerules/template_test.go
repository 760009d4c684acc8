package pagerules

import (
	"fmt"
	"strings"
	"testing"
)

const banner = "Our spring fair opens on Saturday, with free coffee for every visitor."

// numbered returns a page of a site whose pages differ in the number that replaces each #.
func numbered(layout string, n int) []byte {
	return []byte(strings.ReplaceAll(layout, "#", fmt.Sprint(n)))
}

// lastPage returns the marked media type and the remaining source of the last page of such a site.
func lastPage(layout string, pages int) (mediaType, rest string) {
	var t Template
	for n := 1; n <= pages; n++ {
		t.Learn(fmt.Sprint(n), "text/html", numbered(layout, n))
	}
	page := numbered(layout, pages)
	mediaType = t.Mark(fmt.Sprint(pages), "text/html", page)
	return mediaType, DropRepeated(mediaType, page, string(page))
}

func TestOnlyClutterThatRepeatsIsDropped_K4(t *testing.T) {
	for name, c := range map[string]struct {
		layout  string // @ is the banner
		pages   int
		dropped bool
	}{
		"around the content": {"<div>@</div><h1>Lamp #</h1><p>@", 4, true},
		"before a label":     {"<p>@<h2>Technical details of this product</h2><p>Price<p># euros<p>In stock", 4, true},
		"too few pages":      {"<p>@<p>Lamp #", 3, false},
		"copies of one page": {"<!-- # --><h1>Lamp</h1><p>@", 9, false},
		"within a paragraph": {"<p><b>@</b> Lamp #", 9, false},
		"data and titles":    {"<title>@</title><script>@</script><h1>@</h1><table><td><p>@</table><pre>@</pre><dl><dd>@</dl><p>Lamp #", 9, false},
		"editions of a text": {"<h1>Terms #</h1>" + strings.Repeat("<p>@", 40), 9, false},
	} {
		layout := strings.ReplaceAll(c.layout, "@", banner)
		want := string(numbered(layout, c.pages))
		if c.dropped {
			want = strings.ReplaceAll(want, banner, "")
		}
		if _, got := lastPage(layout, c.pages); got != want {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestMarksDoNotApplyToOtherBytes_K4(t *testing.T) {
	mediaType, _ := lastPage("<p>"+banner+"<p>Lamp #", 4)
	const changed = "<p>A recall notice<p>Lamp 4"
	if got := DropRepeated(mediaType, []byte(changed), changed); !HasRepeated(mediaType) || got != changed {
		t.Errorf("%s: got %s", mediaType, got)
	}
}

func FuzzTemplate(f *testing.F) {
	f.Add(strings.Repeat("<p>"+banner+"<p># "+banner, 60) + "<a href=")
	f.Fuzz(func(t *testing.T, layout string) {
		if mediaType, _ := lastPage(layout, MinPages); len(mediaType) > maxMediaType {
			t.Errorf("the media type has %d bytes", len(mediaType))
		}
		var all strings.Builder
		if eachToken(layout, func(t token) { all.WriteString(t.raw) }); all.String() != layout {
			t.Errorf("the tokens are %q", all.String())
		}
	})
}
