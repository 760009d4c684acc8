package prompts

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/lazyregexp"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// turnLabel matches a line of a turn that would pass for the start of another.
var turnLabel = lazyregexp.New(`(?m)^(Question|Answer|Last question):`)

// recentHistory returns the most recent turns that fit into maxBytes. A follow-up may ask to change any line of the
// last answer or of earlier code, so these may take all the room.
func recentHistory(turns []*v1.Turn, maxBytes int) string {
	var text string
	for i, t := range slices.Backward(turns) {
		room, isLast := maxBytes-len(text), i == len(turns)-1

		turn := renderTurn(t, maxTurnBytes, maxTurnBytes)
		if isLast || len(turn) <= room && strings.Contains(t.GetQuestion()+t.GetAnswer(), "```") {
			turn = clip.Bytes(renderTurn(t, max(room/2, room-len(t.GetAnswer())), room), room)
		}
		if len(turn) > room {
			break
		}
		text = strings.TrimSpace(turn + "\n" + text)
	}
	return text
}

func renderTurn(t *v1.Turn, questionBytes, answerBytes int) string {
	return "Question:" + turnText(t.GetQuestion(), questionBytes) + "\nAnswer:" + turnText(t.GetAnswer(), answerBytes)
}

// turnText returns what follows a label. Text of several lines starts on a new one, as a fence must.
func turnText(text string, maxBytes int) string {
	text = strings.TrimRight(answercheck.Sanitize(clip.Bytes(text, maxBytes)), " \n")
	if !strings.Contains(text, "\n") {
		return " " + text
	}
	return "\n" + turnLabel.ReplaceAllString(text, answercheck.CitationEscape+"$0")
}
