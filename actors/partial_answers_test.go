package actors_test

import (
	"testing"

	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

func TestPartialAnswersAreListedOnceTheUpgradeIsFinished_H3(t *testing.T) {
	t.Parallel()
	for format, want := range map[int]int{kb.FormatEighth: 0, kb.FormatNinth: 1} {
		withEnv(t, envOptions{format: format}, func(t *testing.T, env *testEnv) {
			r := &resendEnv{testEnv: env}
			r.run(createKBText, `kb.record_question {question: "a and b" partly_answered: "a and b" open_part: "b"}`)

			reply, _ := r.send(r.parse(`kb.list_unanswered {}`)).(*nodev1.KnowledgeBaseReply)
			if got := reply.GetUnanswered().GetQuestions(); len(got) != want {
				t.Errorf("format %d lists %v", format, got)
			}
		})
	}
}
