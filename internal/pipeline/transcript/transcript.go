// Package transcript defines the stored transcript of a recording, and detects recordings. Package transcribe
// produces transcripts.
package transcript

import (
	"fmt"
	"html"
	"io"
	"slices"
	"strings"
	"time"
)

// Opener returns a recording's bytes from their start.
type Opener func() (io.ReadCloser, error)

// Transcript is the speech in a recording up to Position. It is stored as JSON, with times in nanoseconds.
type Transcript struct {
	Model    string        `json:"model"` // the model and the language setting that it was begun with
	Segments []Segment     `json:"segments,omitempty"`
	Parts    int           `json:"parts,omitempty"` // requests that the service has answered
	Position time.Duration `json:"position"`
	Complete bool          `json:"complete,omitempty"`
	Untimed  bool          `json:"untimed,omitempty"` // the service gave no times for some parts
	Track    int           `json:"track,omitempty"`   // the audio track, from 1, if the file has several

	// Truncated says that the file ends before its container says that it does.
	Truncated bool `json:"truncated,omitempty"`

	// Unbilled grows by the length of each part that the service answers. It lacks the silence between parts.
	Unbilled time.Duration `json:"-"`
}

// Segment is a stretch of speech.
type Segment struct {
	Start   time.Duration `json:"start"`
	End     time.Duration `json:"end"`
	Speaker string        `json:"speaker,omitempty"`
	Text    string        `json:"text"`
}

// VTT returns the transcript as WebVTT subtitles.
func (t *Transcript) VTT() []byte {
	out := []byte("WEBVTT\n")
	for _, s := range t.Segments {
		out = fmt.Appendf(out, "\n%s --> %s\n", cueTime(s.Start), cueTime(s.End))
		if s.Speaker != "" {
			out = fmt.Appendf(out, "<v %s>", cueText(s.Speaker))
		}
		out = fmt.Appendf(out, "%s\n", cueText(s.Text))
	}
	return out
}

func cueTime(d time.Duration) string {
	ms := max(0, d.Milliseconds())
	return fmt.Sprintf("%02d:%02d:%02d.%03d", ms/3_600_000, ms/60_000%60, ms/1000%60, ms%1000)
}

// cueText puts a text on one line, and escapes what would be read as a tag or a timing line.
func cueText(text string) string {
	return html.EscapeString(strings.Join(strings.Fields(text), " "))
}

// Warnings returns what a reader of a complete transcript should know about it.
func (t *Transcript) Warnings() (warnings []string) {
	if t.Truncated {
		warnings = append(warnings,
			"the file is truncated, so the end of the recording is missing; copy or export it again")
	}
	if t.Parts == 0 {
		return append(warnings, "the recording is silent")
	}

	if t.Track > 0 {
		warnings = append(warnings,
			fmt.Sprintf("the file has several audio tracks, and only track %d was transcribed", t.Track))
	}
	if len(t.Segments) == 0 {
		return append(warnings, "no speech was recognized in the recording")
	}

	if t.Untimed {
		warnings = append(warnings, "the transcription model gives no times, so they are estimated")
	}
	hasSpeakers := slices.ContainsFunc(t.Segments, func(s Segment) bool { return s.Speaker != "" })
	if hasSpeakers && t.Parts > 1 {
		warnings = append(warnings, "the recording was transcribed in parts, and each part has its own speaker labels")
	}
	return warnings
}
