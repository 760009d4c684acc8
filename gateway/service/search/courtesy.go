package search

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxThanksBytes is the length above which a message is taken for a question.
const maxThanksBytes = 100

// wordPattern matches a word in any script.
var wordPattern = regexp.MustCompile(`[\pL\pN][\pL\pM\pN]*`)

// thanksIn matches a message that consists of a thanks and of filler words, all in lower case and followed by a space.
func thanksIn(thanks, filler string) *regexp.Regexp {
	around := `(?:(?:ok|okay|super|` + thanks + `|` + filler + `) )*`
	return regexp.MustCompile(`^` + around + `(?:` + thanks + `) ` + around + `$`)
}

var courtesies = []struct {
	pattern *regexp.Regexp
	reply   string
}{
	{
		thanksIn(
			`thanks|thank you|thankyou|thx|cheers`,
			`many|a lot|so much|very much|again|anyway|great|perfect|awesome|cool|nice|good|got it|no|bye|`+
				`for (?:the|your) (?:help|answer)|(?:that|this|it) (?:helps|helped|works|worked|s all|s it|(?:s|is|was) (?:very )?helpful)`,
		),
		"You're welcome!",
	},
	{thanksIn(`danke|dank|dankeschön`,
		`vielen|besten|schön|sehr|dir|ihnen|perfekt|alles klar|für die hilfe`), "Gern geschehen!"},
	{thanksIn(`merci`, `beaucoup|bien|parfait`), "Avec plaisir !"},
	{thanksIn(`gracias`, `muchas|mil|vale|perfecto`), "¡De nada!"},
	{thanksIn(`obrigad[oa]`, `muito|perfeito`), "De nada!"},
	{thanksIn(`grazie`, `mille|tante|perfetto`), "Prego!"},
	{thanksIn(`bedankt|dank je|dank u|dankjewel`, `wel`), "Graag gedaan!"},
	{thanksIn(`спасибо`, `большое`), "Пожалуйста!"},
	{thanksIn(`谢谢[你您]?`, `好的`), "不客气！"},
	{thanksIn(`ありがとう(?:ございます|ございました)?`, `どうも`), "どういたしまして！"},
}

// courtesyReply returns the reply to a message that only says thanks, or "".
func courtesyReply(message string) string {
	if len(message) > maxThanksBytes || strings.ContainsAny(message, "?？") {
		return ""
	}
	words := strings.Join(wordPattern.FindAllString(strings.ToLower(message), -1), " ") + " "
	for _, c := range courtesies {
		if c.pattern.MatchString(words) {
			return c.reply
		}
	}
	return ""
}

// sendCourtesy streams a reply in the form of an answer.
func (s answers) sendCourtesy(
	ctx context.Context,
	req *v1.AskRequest,
	reply string,
	send func(*v1.AskResponse) error,
) error {
	first := &v1.AskResponse{Item: &v1.AskResponse_Found{Found: &v1.SearchResponse{}}}
	said, end := &v1.AnswerStatement{Text: reply}, &v1.AnswerEnd{Outcome: v1.AnswerOutcome_ANSWER_OUTCOME_COURTESY}
	turns, err := s.loadConversation(ctx, req)
	if err != nil {
		return err
	}
	saved, err := conversations(s).saveQuestion(ctx, req, nil)
	if err != nil {
		return err
	}

	whole := &v1.GetAnswerResponse{
		Found:      first.GetFound(),
		Statements: []*v1.AnswerStatement{said},
		End:        end,
		ClientData: req.GetClientData(),
		CreateTime: timestamppb.Now(),
	}
	conversations(s).saveAnswer(ctx, saved, whole, map[string]int64{})
	if req.GetStore() {
		first.AnswerId = uuid.NewString()
		if s.storeConversation(ctx, req, first.GetAnswerId(), append(turns, newTurn(req.GetQuestion()))) {
			s.storeWhole(ctx, req, first.GetAnswerId(), whole, map[string]int64{})
		}
	}

	first.TurnId = saved.turnID()
	messages := []*v1.AskResponse{
		first,
		{Item: &v1.AskResponse_Statement{Statement: said}},
		{Item: &v1.AskResponse_End{End: end}},
	}
	if req.GetBackground() {
		messages = slices.Insert(messages, 0, &v1.AskResponse{TurnId: saved.turnID()})
	}
	for _, m := range messages {
		if err := send(m); err != nil {
			return err
		}
	}
	return nil
}
