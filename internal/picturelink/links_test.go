package picturelink

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

func TestFindReadsMarkdownAndTags_K8(t *testing.T) {
	for page, want := range map[string][]string{
		`![a](a.png "Title") and ![b](<my b.png>)`:       {"a.png", "my b.png"},
		"![[a b.png]] ![[c.png|300]] ![[d.png] ![[e\n]]": {"a b.png", "c.png"},
		"![a](image (2).png) (see above)":                {"image (2).png"},
		"![a][Ref] ![ref][]\n\n[ref]: c.png 'Title'":     {"c.png", "c.png"},
		`<img data-src="x" alt="src=y" src=d.png>`:       {"d.png"},
		"<IMG\nSRC = 'e&amp;f.png'/>":                    {"e&f.png"},
		"[a](a.png) ![a] (a.png) ![a](a\n.png) <img ![":  nil,
	} {
		var got []string
		for _, link := range Find(page) {
			got = append(got, link.Target)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q has the targets %q, want %q", page, got, want)
		}
	}
}

func TestPageSizeExcludesOnlyPicturesThatEndTheSource_K8(t *testing.T) {
	pictures := AttachmentsStart + string(Attachment("a.png", make([]byte, 200_000))) + AttachmentsEnd
	largest := strings.Repeat("a", MaxPageBytes)

	for name, c := range map[string]struct {
		source string
		want   int // 0 if the whole source is the page
	}{
		"attached":           {"# Mill\n" + pictures, 7},
		"largest page":       {largest + pictures, MaxPageBytes},
		"none":               {"# Mill\n<!--\n-->\n", 0},
		"text after them":    {"# Mill" + pictures + "More", 0},
		"after largest page": {largest + pictures + "More", 0},
		"text among them":    {"# Mill" + AttachmentsStart + "A note\n" + AttachmentsEnd, 0},
	} {
		size, ok, err := PageSize(strings.NewReader(c.source))
		if err != nil || ok != (c.want > 0) || ok && size != int64(c.want) {
			t.Errorf("%s: %d, %v, %v", name, size, ok, err)
		}
	}
}

func FuzzAttachedPicturesAreFoundAgain(f *testing.F) {
	f.Add("![a](a.png) <img src=b>", "a --> b.png", []byte("picture"))
	f.Add(AttachmentsStart+"```", "\n", []byte{0})

	f.Fuzz(func(t *testing.T, page, target string, picture []byte) {
		end := 0
		for _, link := range Find(page) {
			if link.Start < end || link.End <= link.Start || link.End > len(page) {
				t.Fatalf("link [%d:%d] is out of order", link.Start, link.End)
			}
			end = link.End
		}

		target = "<" + target + ">"
		source := page + AttachmentsStart + string(Attachment(target, picture)) + AttachmentsEnd
		got, attached := CutAttachments([]byte(source))
		if string(got) != page || !bytes.Equal(attached.Picture(target), picture) {
			t.Errorf("the page is %q, and the picture %q", got, attached.Picture(target))
		}
		if size, ok, err := PageSize(strings.NewReader(source)); err != nil || !ok || size != int64(len(page)) {
			t.Errorf("the page has %d bytes, want %d: %v, %v", size, len(page), ok, err)
		}
	})
}
