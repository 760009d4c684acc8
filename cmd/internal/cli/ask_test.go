package cli

import (
	"context"
	"testing"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Ask implements AskService. It answers some questions, and fails in the middle of one.
func (f *fake) Ask(
	ctx context.Context,
	r *granaryv1.AskRequest,
	stream granaryv1connect.AskServiceAskServerStream,
) error {
	f.note(ctx, r)
	send := stream.Send
	say := func(text string, hits ...int32) error {
		s := &granaryv1.AnswerStatement{Text: text, Uncited: len(hits) == 0}
		for _, n := range hits {
			s.Citations = append(s.Citations, &granaryv1.Citation{Hit: n})
		}
		return send(&granaryv1.AskResponse{Item: &granaryv1.AskResponse_Statement{Statement: s}})
	}
	if err := send(&granaryv1.AskResponse{Item: &granaryv1.AskResponse_Found{Found: sampleAnswer()}}); err != nil {
		return err
	}
	end := &granaryv1.AnswerEnd{
		Outcome: granaryv1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND,
		Message: "Nothing seems to answer this.",
	}
	if r.GetQuestion() != "nothing" {
		end = &granaryv1.AnswerEnd{Outcome: granaryv1.AnswerOutcome_ANSWER_OUTCOME_ANSWERED}
		if err := say("Everybody with a &lt;child>\x1b[31m gets leave. ", 2); err != nil {
			return err
		}
		if err := say("It lasts twelve months.", 1, 2); err != nil {
			return err
		}
		if err := say("Enjoy it!"); err != nil {
			return err
		}
	}
	if r.GetQuestion() == "broken" {
		return connect.NewError(connect.CodeUnavailable, "The language model broke off.")
	}
	return send(&granaryv1.AskResponse{Item: &granaryv1.AskResponse_End{End: end}})
}

func TestL3_AskSendsItsFlagsAndReportsTheOutcome(t *testing.T) {
	f := &fake{answer: script}
	url := f.serve(t, false)
	r := granary(t, url, testEnv{}, "ask", "handbook", "broken", "--filter", "page >= 3",
		"--top", "3", "--style", "brief", "--allow-doubtful")
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stdout, "It lasts twelve months. [2][1] Enjoy it! (no source)")
	wantContains(t, r.stderr, "The language model broke off.")
	q := got[*granaryv1.AskRequest](f)[0]
	if q.GetKnowledgeBase() != "knowledgeBases/handbook" || q.GetFilter() != "page >= 3" ||
		q.GetRetrieval().GetTopN() != 3 ||
		q.GetStyle() != "brief" ||
		!q.GetAllowDoubtful() {
		t.Errorf("asked %v", q)
	}
	r = granary(t, url, testEnv{}, "ask", "handbook", "who?", "--json")
	wantCode(t, r, cmdutil.ExitOK)
	wantContains(t, r.stdout, `{"found":`, `"uncited":true`, `{"end":{"outcome":"ANSWER_OUTCOME_ANSWERED"}}`)
}
