package transcript

import (
	"strings"
	"testing"
	"time"
)

func TestOtherFilesAreNotTakenForRecordings_K8(t *testing.T) {
	for name, head := range map[string]string{
		"text":        "ID3 tags hold the title of a song.",
		"UTF-16":      "\xFF\xFEa\x00b\x00",
		"JPEG":        "\xFF\xD8\xFF\xE0\x00\x10JFIF",
		"WebP":        "RIFF\x10\x00\x00\x00WEBPVP8 ",
		"HEIC":        "\x00\x00\x00\x18ftypheic",
		"AVIF":        "\x00\x00\x00\x18ftypavif",
		"tar":         "ID3.txt" + strings.Repeat("\x00", 250) + "ustar\x0000",
		"flash image": strings.Repeat("\x00", 64) + strings.Repeat("\xFF", 64),
		"empty":       "",
	} {
		if got := RecordingType([]byte(head)); got != "" {
			t.Errorf("%s is detected as %s", name, got)
		}
	}
}

func TestSpokenTextCannotBecomeMarkup_K8(t *testing.T) {
	spoken := Transcript{Segments: []Segment{
		{Start: time.Hour, End: time.Hour + 1500*time.Millisecond, Speaker: "A>", Text: "0:01 --> 0:02\n\n<v B>"},
	}}

	const want = "WEBVTT\n\n01:00:00.000 --> 01:00:01.500\n<v A&gt;>0:01 --&gt; 0:02 &lt;v B&gt;\n"
	if got := string(spoken.VTT()); got != want {
		t.Errorf("got %q", got)
	}
}
