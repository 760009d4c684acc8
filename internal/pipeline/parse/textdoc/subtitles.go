package textdoc

import (
	"html"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

const (
	maxRollUpGap    = 500 * time.Millisecond // maximum gap between roll-up captions
	maxSubtitleTime = 1000 * time.Hour       // later times are mistakes, and could overflow
	maxRollUpLines  = 4                      // maximum lines of a roll-up caption
)

// subtitleCue is the text that is displayed during one time range.
type subtitleCue struct {
	start, end time.Duration
	lines      []string
	voice      string
}

// subtitleReader reads WebVTT and SubRip. It splits cues at their timing lines, because cue numbers and blank
// lines are often missing or extra.
type subtitleReader struct {
	job         *core.Job
	vtt         bool
	timing, tag *lazyregexp.Regexp
	cues        []subtitleCue
	notes       bool
}

// ParseSubtitles extracts the spoken text, in paragraphs that end at pauses and when the speaker changes. Each
// sentence is a block with its time.
func ParseSubtitles(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	const clock = `(-?\d+(?:[:.,] ?\d+){1,3})`
	r := &subtitleReader{
		job:    j,
		vtt:    strings.HasPrefix(strings.TrimSpace(t.Text), "WEBVTT"),
		timing: lazyregexp.New(`^(?:\d+\s+)?` + clock + `\s*(?:-+ ?>|[–—]>|→)\s*` + clock),
		tag: lazyregexp.New(
			`(?i)</?(?:[biuscv]|font|lang|ruby|rt|span|em|strong|br)(?:[ .\t][^<>]*)?/?>|<[\d:.]+>|\{\\[^{}]*\}|\{/?[biu]\}|\\[Nh]\b`,
		),
	}
	if err := r.read(t.Text); err != nil {
		return nil, err
	}
	if !r.vtt && !slices.ContainsFunc(r.cues, func(c subtitleCue) bool { return c.end > 0 }) {
		t.Warnings = append(t.Warnings, "the file has no subtitle timestamps and was read as plain text")
		return ParsePlain(j, t)
	}
	b := j.NewBuilder()
	if err := addTranscript(b, withoutRepeats(withLabeledSpeakers(r.cues))); err != nil {
		return nil, err
	}
	if r.notes {
		t.Warnings = append(t.Warnings, "notes in the subtitles were skipped")
	}
	if r.vtt {
		return b.DoneText(core.TypeVTT, t, ""), nil
	}
	return b.DoneText(core.TypeSRT, t, ""), nil
}

func (r *subtitleReader) read(text string) error {
	r.cues = []subtitleCue{{}} // holds any text before the first cue
	skipping, styled, first, count := false, false, true, 0
	for pos, raw := range Lines(text) {
		count++
		if count%4096 == 0 {
			if err := r.job.CheckContext(); err != nil {
				return err
			}
		}
		line := strings.TrimSpace(strings.TrimPrefix(raw, "\uFEFF")) // BOMs remain in concatenated files
		word, _, _ := strings.Cut(strings.ReplaceAll(line, "\t", " "), " ")
		switch times := r.times(line); {
		case line == "":
			skipping, first = false, first || strings.Trim(raw, "\r") == "" || len(r.cues[len(r.cues)-1].lines) > 0
			continue
		case times != nil:
			r.cues = append(r.cues, subtitleCue{start: subtitleTime(times[1]), end: subtitleTime(times[2])})
			skipping = false
		case skipping, styled && len(r.cues) == 1 && word != "NOTE": // a style may have empty lines
		case r.vtt && first && slices.Contains([]string{"WEBVTT", "NOTE", "STYLE", "REGION", "Region:"}, word):
			skipping, styled, r.notes = true, styled || word == "STYLE", r.notes || word == "NOTE"
		case r.vtt && strings.Contains(line, " --> ") && strings.ContainsAny(line[:1], "0123456789") && strings.Count(line, ":") > 1: // a malformed timing line
		case (r.vtt && first || strings.Trim(line, "0123456789") == "") && r.isCueIdentifier(text[pos+len(raw):], first):
		default:
			r.addLine(line)
		}
		if first = false; len(r.cues) > r.job.Limits.Blocks {
			return core.TextTooLarge(r.job.Limits)
		}
	}
	return nil
}

func (r *subtitleReader) times(line string) []string {
	if !strings.Contains(line, ">") && !strings.Contains(line, "→") {
		return nil
	}
	return r.timing.FindStringSubmatch(line)
}

// isCueIdentifier reports whether the line before rest is a cue identifier, which a timing line follows. A
// number that is a cue's text differs by having a blank line after it, and none before it.
func (r *subtitleReader) isCueIdentifier(rest string, first bool) bool {
	if rest = strings.TrimPrefix(rest, "\n"); first && !r.vtt {
		rest = strings.TrimLeftFunc(rest, unicode.IsSpace)
	}
	next, _, _ := strings.Cut(rest, "\n")
	return r.times(strings.TrimSpace(next)) != nil
}

// addLine adds a line to the last cue, without its tags. A new speaker starts a new cue.
func (r *subtitleReader) addLine(line string) {
	consumed := 0
	var text strings.Builder
	flush := func() {
		if s := core.Collapse(html.UnescapeString(text.String())); s != "" {
			cue := &r.cues[len(r.cues)-1]
			cue.lines = append(cue.lines, s)
		}
		text.Reset()
	}
	for len(r.cues) <= r.job.Limits.Blocks && strings.ContainsAny(line[consumed:], `<{\`) {
		at := r.tag.FindStringIndex(line[consumed:])
		if at == nil {
			break
		}
		text.WriteString(line[consumed : consumed+at[0]])
		tag := line[consumed+at[0] : consumed+at[1]]
		consumed += at[1]
		switch _, name, named := strings.Cut(strings.TrimSuffix(tag, ">"), " "); {
		case named && strings.HasPrefix(tag, "<v"):
			flush()
			r.setSpeaker(core.Collapse(html.UnescapeString(name)))
		case tag[0] == '\\' || tag == "<rt>" || tag == "</rt>" || strings.HasPrefix(strings.ToLower(tag), "<br"):
			text.WriteByte(' ')
		}
	}
	text.WriteString(line[consumed:])
	flush()
}

func (r *subtitleReader) setSpeaker(voice string) {
	if last := r.cues[len(r.cues)-1]; len(last.lines) > 0 && last.voice != voice {
		r.cues = append(r.cues, subtitleCue{start: last.start, end: last.end})
	}
	r.cues[len(r.cues)-1].voice = voice
}

// subtitleTime reads "01:02:03,456" and "02:03.456".
func subtitleTime(s string) time.Duration {
	seconds := 0.0
	for i, part := range strings.SplitN(strings.ReplaceAll(s, " ", ""), ":", 4) {
		if n, err := strconv.ParseFloat(strings.Replace(part, ",", ".", 1), 64); err == nil && i < 3 {
			seconds = seconds*60 + n
		}
	}
	return time.Duration(min(max(seconds, 0), maxSubtitleTime.Seconds()) * float64(time.Second)).Round(time.Millisecond)
}

// withoutRepeats removes the text that roll-up and word-by-word captions repeat from the previous cue. If only a
// few cues repeat text, the speaker really repeated it, and nothing is removed.
func withoutRepeats(cues []subtitleCue) []subtitleCue {
	cues = slices.DeleteFunc(cues, func(c subtitleCue) bool { return len(c.lines) == 0 })
	fresh, rolled := slices.Clone(cues), 0
	for i := 1; i < len(cues); i++ {
		before, text := cues[i-1], strings.Join(cues[i].lines, " ")
		if cues[i].start-before.end > maxRollUpGap || cues[i].voice != before.voice {
			continue
		}
		for from := max(0, len(before.lines)-maxRollUpLines); from < len(before.lines); from++ {
			if rest, ok := strings.CutPrefix(text+" ", strings.Join(before.lines[from:], " ")+" "); ok {
				fresh[i].lines = []string{strings.TrimSpace(rest)}
				if from > 0 || rest != "" {
					rolled++
				}
				break
			}
		}
	}
	if rolled*4 < len(cues) {
		return cues
	}
	return fresh
}
