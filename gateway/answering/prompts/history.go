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

const (
	openingShare = 4 // the first question gets up to 1/openingShare of the history
	omittedTurns = "\n(Some turns are left out.)\n"
)

// recentHistory returns the most recent turns that fit into maxBytes. If those are not all, the first question precedes
// them, because it says what a long discussion is about.
func recentHistory(turns []*v1.Turn, maxBytes int) string {
	text, count := latestTurns(turns, maxBytes)
	if count == len(turns) {
		return text
	}

	opening := "Question:" + turnText(turns[0].GetQuestion(), min(maxTurnBytes, maxBytes/openingShare)) + omittedTurns
	if len(opening) > maxBytes/2 { // escapes have made it longer
		return text
	}
	text, _ = latestTurns(turns[1:], maxBytes-len(opening))
	return opening + text
}

// latestTurns returns the last turns that fit, and their number. A follow-up may ask to change any line of the last
// answer or of earlier code, so these may take all the room.
func latestTurns(turns []*v1.Turn, maxBytes int) (text string, count int) {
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
		count++
	}
	return text, count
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
