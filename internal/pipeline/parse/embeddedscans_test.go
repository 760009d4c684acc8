package parse

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

type constantOCR struct{}

func (constantOCR) Recognize(context.Context, core.Picture) ([]core.Recognized, error) {
	return []core.Recognized{{Text: "Recognized"}}, nil
}

func parseWithOCR(t *testing.T, name string, source []byte) *pipeline.Parsed {
	t.Helper()
	in := FromBytes(name, "", source)
	in.OCR = constantOCR{}

	doc, err := Parse(t.Context(), in)
	if err == nil {
		err = Check(doc)
	}
	if err != nil {
		t.Fatal(name, err)
	}
	return doc
}

func wordWith(t *testing.T, picture, crop string) []byte {
	body := `<w:p><w:r><w:drawing><a:blip r:embed="0"/>` + crop + `</w:drawing></w:r></w:p>` +
		parsetest.Para("", "Figure 1. Advice") + parsetest.Para("", "The end.")
	return parsetest.MakeZip(t,
		parsetest.Entry{Name: "word/document.xml", Data: "<w:document><w:body>" + body + "</w:body></w:document>"},
		parsetest.Entry{Name: "word/_rels/document.xml.rels", Data: relationships("0")},
		parsetest.Entry{Name: "media/0", Data: picture},
	)
}

func mailWith(header, file string) []byte {
	return []byte("From: a@example.com\nSubject: Hello\nContent-Type: multipart/mixed; boundary=b\n\n--b\n" + header +
		"\nContent-Transfer-Encoding: base64\n\n" + base64.StdEncoding.EncodeToString([]byte(file)) + "\n--b--\n")
}

func TestScansInOtherFilesAreReadOrReported_K9(t *testing.T) {
	for kind, picture := range map[string]string{
		"scan":  parsetest.PNG(parsetest.Scan(400, 400)),
		"photo": parsetest.PNG(parsetest.Photo(300, 300)),
		"logo":  parsetest.PNG(parsetest.Print(300, 300, "Meadow Mills", "Good grain since 1902")),
	} {
		word := wordWith(t, picture, "")
		pic := `<pic><blipFill><blip r:embed="0"/></blipFill>` + placeOnSlide(0, 0, 960, 720) + "</pic>"

		for name, source := range map[string][]byte{
			"a.docx":       word,
			"a.pptx":       slideWith(t, pic, picture),
			"behind.pptx":  slideWith(t, pic+"<sp><txBody><p><r><t>Copy</t></r></p></txBody></sp>", picture),
			"attached.eml": mailWith("Content-Type: image/png; name=a.png", picture),
			"inline.eml":   mailWith("Content-Type: image/png\nContent-Disposition: inline\nContent-ID: <a>", picture),
			"word.eml":     mailWith("Content-Type: application/octet-stream; name=a.docx", string(word)),
			"a.rtf":        fmt.Appendf(nil, `{\rtf1 Hello{\pict{\*\picprop}\pngblip\picw400 %x}}`, picture),
		} {
			isScan := kind == "scan"
			if doc := parsetest.MustParse(t, name, "", source); (len(doc.Warnings) > 0) != isScan {
				t.Errorf("a %s in %s has the warnings %q", kind, name, doc.Warnings)
			}

			doc, isRead := parseWithOCR(t, name, source), isScan && name != "a.rtf"
			if strings.Contains(doc.Text, "Recognized") != isRead || (len(doc.Warnings) > 0) != (isScan && !isRead) {
				t.Errorf("with OCR, a %s in %s gives %q and %q", kind, name, doc.Text, doc.Warnings)
			}
		}
	}
}

func TestTheVisibleTextOfAScanFollowsItsFigure_K9(t *testing.T) {
	scan := parsetest.PNG(parsetest.Scan(400, 400))
	for crop, want := range map[string]string{
		"":                       "Figure 1. Advice\n\nRecognized\n\nThe end.",
		`<a:srcRect t="70000"/>`: "Figure 1. Advice\n\nThe end.",
	} {
		if doc := parseWithOCR(t, "a.docx", wordWith(t, scan, crop)); doc.Text != want || doc.Blocks[0].Figure == nil {
			t.Errorf("with the crop %q: %+v", crop, doc)
		}
	}
}

func TestIllustrationsCanBeSkippedButScansAreRead_K10(t *testing.T) {
	scan, screenshot := parsetest.PNG(parsetest.Scan(620, 877)), parsetest.PNG(parsetest.Scan(640, 360))
	for name, c := range map[string]struct {
		source []byte
		isRead bool
	}{
		"scan.docx":       {wordWith(t, scan, ""), true},
		"screenshot.docx": {wordWith(t, screenshot, ""), false},
		"screenshot.png":  {[]byte(screenshot), true},
	} {
		in := FromBytes(name, "", c.source)
		in.OCR, in.Scan.OnlyScans = constantOCR{}, true
		doc, err := Parse(t.Context(), in)
		if err != nil || strings.Contains(doc.Text, "Recognized") != c.isRead || (len(doc.Warnings) == 0) != c.isRead {
			t.Fatalf("%s: %+v, %v", name, doc, err)
		}

		if doc.LacksOCR || !parsetest.MustParse(t, name, "", c.source).LacksOCR {
			t.Errorf("%s must lack OCR only without an engine", name)
		}
	}
}

func TestWithoutOCRThePicturesAfterAScanAreNamedAsUnchecked_K9(t *testing.T) {
	scan, photo := parsetest.Scan(400, 400), parsetest.Photo(300, 300)
	const text = "BT /F1 10 Tf 40 60 Td (The harvest was good.) Tj ET\n"

	for name, source := range map[string][]byte{
		"a.pptx": slideWith(t, picturesInARow(2), parsetest.PNG(scan), parsetest.PNG(photo)),
		"a.pdf": parsetest.MakePDF("", nil,
			text+parsetest.DrawPicture(scan, 0, 80, 300, 300), text+parsetest.DrawPicture(photo, 0, 80, 300, 300)),
	} {
		// An LLM that reads hard pages needs all of them.
		for _, hasLLM := range []bool{false, true} {
			in := FromBytes(name, "", source)
			in.Scan.FindsHardPages = hasLLM
			doc, err := Parse(t.Context(), in)
			if err != nil {
				t.Fatal(err)
			}

			warnings := strings.Join(doc.Warnings, "\n")
			if !strings.Contains(warnings, "not extracted") || strings.Contains(warnings, "not checked") == hasLLM {
				t.Errorf("%s, with an LLM %t: %s", name, hasLLM, warnings)
			}
		}
	}
}

func TestWithoutOCROnlyAFewPhotosAreChecked_K9(t *testing.T) {
	large, small := parsetest.MakePNG(t, 1500, 1500), parsetest.MakePNG(t, 300, 300)
	for _, c := range []struct {
		pictures []string
		warning  string
	}{
		{[]string{large}, ""},
		{[]string{small, small}, ""},
		{[]string{large, small}, "2 images on page 1: " + core.UncheckedPicture},
	} {
		source := slideWith(t, picturesInARow(len(c.pictures)), c.pictures...)
		if doc := parsetest.MustParse(t, "a.pptx", "", source); strings.Join(doc.Warnings, "") != c.warning {
			t.Errorf("%q, want %q", doc.Warnings, c.warning)
		}
	}
}

func picturesInARow(n int) (shapes string) {
	for id := range n {
		place := placeOnSlide(480*id, 0, 400, 400)
		shapes += fmt.Sprintf(`<pic><blipFill><blip r:embed="%d"/></blipFill>%s</pic>`, id, place)
	}
	return shapes
}
