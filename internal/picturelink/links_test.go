package picturelink

import (
	"bytes"
	"slices"
	"testing"
)

func TestFindReadsMarkdownAndTags_K8(t *testing.T) {
	for page, want := range map[string][]string{
		`![a](a.png "Title") and ![b](<my b.png>)`:      {"a.png", "my b.png"},
		"![a](image (2).png) (see above)":               {"image (2).png"},
		"![a][Ref] ![ref][]\n\n[ref]: c.png 'Title'":    {"c.png", "c.png"},
		`<img data-src="x" alt="src=y" src=d.png>`:      {"d.png"},
		"<IMG\nSRC = 'e&amp;f.png'/>":                   {"e&f.png"},
		"[a](a.png) ![a] (a.png) ![a](a\n.png) <img ![": nil,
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
	})
}
