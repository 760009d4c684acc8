package textdoc

import (
	"fmt"
	"slices"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

const (
	sampleSRT = "1\n00:00:01,000 --> 00:00:02,000\n{\\an8}<i>The wheel</i>\nturns since\n\n2\n00:00:02,000 --> 00:00:03,000\n1850\n\n" +
		"3\n00:00:20,000 --> 00:00:21,000\nNo.\n4\n00:00:21,000 --> 00:00:22,000\nNo.\n\n5\n00:00:22,000 --> 00:00:23,000\n<inaudible> 1 < 2\n"
	sampleVTT = "WEBVTT\nKind: captions\n\nSTYLE\n::cue { color: red }\n\nintro\n00:01.000 --> 00:02.000 align:start\n<v Miller>Salt &amp; rye</v>\n\n" +
		"00:02.000 --> 00:03.000\n<v Miller>are in.\n\n00:03.000 --> 00:04.000\n<v.loud Baker>Good.\n"
	sampleRollingVTT = "WEBVTT\n\n00:00.000 --> 00:02.000\n \nthe<00:00.500><c> wheel</c>\n\n00:02.000 --> 00:02.010\nthe wheel\n \n\n" +
		"00:02.010 --> 00:04.000\nthe wheel\nturns<00:03.000><c> slowly</c>\n\n00:04.000 --> 00:04.010\nturns slowly\n \n\n00:04.010 --> 00:06.000\nturns slowly\nall day\n"
)

func TestSubtitlesGiveWhatIsSpoken_K4(t *testing.T) {
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.srt", "", []byte(sampleSRT)),
		"p The wheel turns since 1850\np No. No. <inaudible> 1 < 2")
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.vtt", "", []byte(sampleVTT)),
		"p Miller: Salt & rye are in.\np Baker: Good.")
	if p := parsetest.MustParse(t, "a.srt", "", []byte("no times")); p.Text != "no times" || len(p.Warnings) != 1 {
		t.Errorf("%+v", p)
	}
}

func TestRollingCaptionsAreNotRepeated_K4(t *testing.T) {
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.vtt", "", []byte(sampleRollingVTT)),
		"p the wheel turns slowly all day")
}

func TestLabelsBeforeCuesAreSpeakers_K8(t *testing.T) {
	parse := func(cues ...string) *pipeline.Parsed {
		vtt := "WEBVTT\n"
		for i, cue := range cues {
			vtt += fmt.Sprintf("\n%d\n00:0%d.000 --> 00:0%d.900\n%s\n", i+1, i, i, cue)
		}
		return parsetest.MustParse(t, "a.vtt", "", []byte(vtt))
	}

	parsetest.WantOutline(t, parse("Ann Lee: We start with", "Ann Lee: one thing: rye", "Bob: why", "who is there"),
		"p Ann Lee: We start with one thing: rye\np Bob: why\np who is there")
	parsetest.WantOutline(t, parse("Note: salt", "and rye", "Note: water", "and time"),
		"p Note: salt and rye Note: water and time")
}

func FuzzSubtitles(f *testing.F) { fuzzTextFormat(f, "a.vtt", sampleSRT, sampleVTT, sampleRollingVTT) }

func TestEachSentenceOfSubtitlesHasItsTime_K8(t *testing.T) {
	const srt = "00:00:01,000 --> 00:00:03,000\nThe wheel has turned\n\n" +
		"00:00:03,000 --> 00:00:07,000\nsince the year 1850. Dr. Rye repaired it.\n\n" +
		"01:00:09,000 --> 01:00:02,000\n磨坊的水轮转了一整天。面粉已经准备好了。\n\n" +
		"02:00:00,000 --> 02:00:06,000\nno marks here\n\n02:00:06,000 --> 02:00:12,000\nnor here\n\n" +
		"02:00:12,000 --> 02:00:14,000\nnor later\n"
	p := parsetest.MustParse(t, "a.srt", "", []byte(srt))

	var got []string
	for _, b := range p.Blocks {
		got = append(
			got,
			fmt.Sprintf("%.0f-%.0f %s", b.Time.Start.Seconds(), b.Time.End.Seconds(), p.Text[b.Start:b.End]),
		)
	}
	want := []string{
		"1-5 The wheel has turned since the year 1850.",
		"5-7 Dr. Rye repaired it.",
		"3609-3609 磨坊的水轮转了一整天。", // its cue ends before it starts
		"3609-3609 面粉已经准备好了。",
		"7200-7212 no marks here nor here",
		"7212-7214 nor later",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
