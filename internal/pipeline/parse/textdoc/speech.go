package textdoc

import (
	"strings"
	"time"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

const (
	subtitlePause     = 2 * time.Second // a longer pause after a sentence ends a paragraph
	subtitleParagraph = 600             // bytes after which a sentence ends the paragraph

	// maxSentenceTime divides speech without punctuation, because a citation starts where its block does.
	maxSentenceTime = 10 * time.Second
	// minSentenceBytes keeps "Dr." and "Yes." with the words that follow.
	minSentenceBytes = 16
)

// speechWriter joins cues into paragraphs, in which each sentence is a block with its time.
type speechWriter struct {
	builder   *core.Builder
	paragraph strings.Builder
	sentences []pipeline.Block // with offsets into paragraph
}

// addTranscript adds the text of the cues to b.
func addTranscript(b *core.Builder, cues []subtitleCue) error {
	w := &speechWriter{builder: b}
	var before subtitleCue
	for _, cue := range cues {
		if cue.voice != before.voice || w.isComplete(cue.start-before.end) {
			if err := w.flush(); err != nil {
				return err
			}
		}
		w.addCue(cue)
		before = cue
	}
	return w.flush()
}

// isComplete reports whether the paragraph ends before a cue that follows a pause.
func (w *speechWriter) isComplete(pause time.Duration) bool {
	size := w.paragraph.Len()
	if endsSentence(w.paragraph.String()) {
		return pause > subtitlePause || size > subtitleParagraph
	}
	return pause > 3*subtitlePause || size > 2*subtitleParagraph
}

func endsSentence(text string) bool {
	last, _ := utf8.DecodeLastRuneInString(text)
	return strings.ContainsRune(`.!?…。！？"”)]♪`, last)
}

// addCue appends a cue. If it has several sentences, they share its time in proportion to their length.
func (w *speechWriter) addCue(cue subtitleCue) {
	text := core.Collapse(core.StripControl(strings.Join(cue.lines, " ")))
	if text == "" {
		return
	}

	isFirst := w.paragraph.Len() == 0
	if !isFirst {
		w.paragraph.WriteByte(' ')
	} else if voice := core.Collapse(core.StripControl(cue.voice)); voice != "" {
		w.paragraph.WriteString(voice + ": ")
	}

	length := max(0, cue.end-cue.start)
	timeAt := func(offset int) time.Duration {
		return cue.start + time.Duration(float64(length)*float64(offset)/float64(len(text))).Round(time.Millisecond)
	}
	for from := 0; from < len(text); {
		to := from + firstSentenceLen(text[from:])
		w.addPiece(text[from:to], pipeline.TimeRange{Start: timeAt(from), End: timeAt(to)})
		from = to
	}
}

// firstSentenceLen returns the offset after the first sentence's last mark, or the length of the text.
func firstSentenceLen(text string) int {
	for at, r := range text {
		end := at + utf8.RuneLen(r)
		needsSpace := strings.ContainsRune(".!?…", r)
		if needsSpace && strings.HasPrefix(text[end:], " ") || strings.ContainsRune("。！？", r) {
			return end
		}
	}
	return len(text)
}

// addPiece appends a sentence or a part of one, which may begin with a space.
func (w *speechWriter) addPiece(text string, spoken pipeline.TimeRange) {
	start := w.paragraph.Len() + len(text) - len(strings.TrimLeft(text, " "))
	w.paragraph.WriteString(text)
	end := w.paragraph.Len()

	if len(w.sentences) == 0 {
		start = 0 // with the speaker's name
	} else if last := &w.sentences[len(w.sentences)-1]; w.continues(last, spoken) {
		last.End = end
		last.Time.End = max(last.Time.End, spoken.End)
		return
	}
	w.sentences = append(
		w.sentences,
		pipeline.Block{Kind: pipeline.BlockParagraph, Start: start, End: end, Time: &spoken},
	)
}

// continues reports whether the next piece belongs to a sentence.
func (w *speechWriter) continues(sentence *pipeline.Block, next pipeline.TimeRange) bool {
	text := w.paragraph.String()[sentence.Start:sentence.End]
	if len(text) >= minSentenceBytes && endsSentence(text) {
		return false
	}
	return (next.Start - sentence.Time.Start).Abs() < maxSentenceTime
}

// flush adds the paragraph, and replaces its one block with those of its sentences.
func (w *speechWriter) flush() error {
	if len(w.sentences) == 0 {
		return nil
	}

	b := w.builder
	if len(b.Blocks)+len(w.sentences) > b.Job.Limits.Blocks {
		return core.TextTooLarge(b.Job.Limits)
	}
	if err := b.Paragraph(w.paragraph.String()); err != nil {
		return err
	}

	whole := b.Blocks[len(b.Blocks)-1]
	b.Blocks = b.Blocks[:len(b.Blocks)-1]
	for _, sentence := range w.sentences {
		sentence.Start += whole.Start
		sentence.End += whole.Start
		b.Blocks = append(b.Blocks, sentence)
	}

	w.paragraph.Reset()
	w.sentences = w.sentences[:0]
	return nil
}
