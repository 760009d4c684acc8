package textdoc

import (
	"slices"
	"strings"
)

// maxSpeakerBytes leaves room for a name with a company and pronouns.
const maxSpeakerBytes = 64

// withLabeledSpeakers turns labels such as "Ann Lee: " into voices, as Zoom writes one before each cue. A colon in
// ordinary subtitles is no label, so three quarters of the cues must have one, and a label must recur.
func withLabeledSpeakers(cues []subtitleCue) []subtitleCue {
	labeled := slices.Clone(cues)
	speakers := map[string]bool{}
	spoken, labels := 0, 0
	for i, cue := range cues {
		if cue.voice != "" {
			return cues
		}
		if len(cue.lines) == 0 {
			continue
		}
		spoken++

		name, speech, ok := strings.Cut(cue.lines[0], ": ")
		if ok && name != "" && len(name) <= maxSpeakerBytes {
			labels++
			speakers[name] = true
			labeled[i].voice = name
			labeled[i].lines = append([]string{speech}, cue.lines[1:]...)
		}
	}

	if labels*4 < spoken*3 || len(speakers) == labels {
		return cues
	}
	return labeled
}
