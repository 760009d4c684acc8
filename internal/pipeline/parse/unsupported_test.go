package parse

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestUnsupportedFormatsAreNamedInTheError_K4(t *testing.T) {
	noise := string(randomBytes(3, 2000))
	for _, c := range []struct{ name, data, want string }{
		{"print.ps", "%!PS-Adobe-3.0\n/Times findfont", "PostScript"},
		{"mail.pst", "!BDN" + noise, "export its emails"},
		{"talk.mp3", noise, "transcript"},
		{"00001.mts", noise, "convert it to MP4"},
		{"photo.jpg", "\x00\x00\x00\x18ftypheic" + noise, "HEIC"},
		{"stub.png", "\x89PNG\r\n\x1A\n\x00\x00", "truncated"},
		{"letter.doc", "\xDB\xA5" + noise, "Word 2"},
		{"letter.docx", noise, "does not match the file's extension"},
		{"plan.pages", string(parsetest.MakeZip(t, parsetest.Entry{"Index/Document.iwa", "x"})), "Pages"},
	} {
		_, err := parsetest.Parser.Parse(t.Context(), core.FromBytes(c.name, "", []byte(c.data)))
		if pipeline.ReasonOf(err) != core.ReasonUnsupported || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

func TestATextThatMentionsASignatureIsStillText_K4(t *testing.T) {
	for name, text := range map[string]string{
		"about.md":   "# Files\n\nA PDF begins with `%PDF-1.7`, and then has `1 0 obj`.",
		"header.txt": "%PDF-1.7 is what such a file begins with.",
		"notes":      "It begins with %PDF-1.4, then comes 1 0 obj.",
		"talk.mp3":   "BZh is how bzip2 begins.",
		"gif.txt":    "GIF89a is the newer of two versions.",
	} {
		out, err := parsetest.Parser.Parse(t.Context(), core.FromBytes(name, "", []byte(text)))
		if err != nil || out.Text != text {
			t.Errorf("%s: %+v, %v", name, out, err)
		}
	}
}

func TestAPDFMayBeginWithSomethingElse_K4(t *testing.T) {
	data := append([]byte("Content-Type: application/pdf\r\n\r\n"), samples(t)["a.pdf"]...)
	out, err := parsetest.Parser.Parse(t.Context(), core.FromBytes("a.pdf", "", data))
	if err != nil || out.MediaType != core.TypePDF || out.Text == "" {
		t.Errorf("%+v, %v", out, err)
	}
}
