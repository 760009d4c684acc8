package search

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewTestAnswersCmd returns the command "granary kb test-answers".
func NewTestAnswersCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "test-answers NAME",
		Short: "Score the LLM's answers to test questions, with and without research mode",
		Long: `Asks each test question, and counts the answers that contain the expected phrase, those that cite an
expected document, and the tokens used. Each mode is recorded as a test run, unless the questions
come from a file. See "granary kb compare" for its format.`,
		Example: `  granary kb test-answers handbook
  granary kb test-answers handbook --questions questions.csv --research=false --fail-if-wrong`,
		Args: cmdutil.ArgRange(1, []string{"NAME"}),
	}
	file := cmd.Flags().String("questions", "", "`file` with up to 200 test questions, or - for standard input")
	research := cmd.Flags().Bool("research", false,
		"test only research mode, or with --research=false only the default mode")
	label := cmd.Flags().String("label", "", "label of the test runs")
	strict := cmd.Flags().Bool("fail-if-wrong", false,
		"exit with 1 if any answer lacks its phrase or cites no expected document")
	set := cmdutil.AddSettings(cmd, "retrieval.", cmdutil.ExpandContextSetting, cmdutil.SecondSearchSetting)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		req := &granaryv1.TestAnswersRequest{
			KnowledgeBase: resource.KBName(args[0]),
			Label:         *label,
			Retrieval:     &granaryv1.RetrievalConfig{},
		}
		proto.Merge(req.GetRetrieval(), set.Config.GetRetrieval())
		if *file != "" {
			list, err := loadQuestions(ctx, a, s, out, args[0], *file)
			if err != nil {
				return err
			}
			req.Questions = questionProtos(list)
		}

		modes := []bool{false, true}
		if cmd.Flags().Changed("research") {
			modes = []bool{*research}
		}
		scores, err := testAnswers(ctx, s, out, req, modes)
		if err != nil || !*strict {
			return err
		}
		return failIfWrong(scores)
	})
	return cmd
}

func questionProtos(list []kb.TestQuestion) (out []*granaryv1.TestQuestion) {
	for _, q := range list {
		question := &granaryv1.TestQuestion{Query: q.Query, Phrase: q.Phrase}
		for _, id := range q.Documents {
			question.Documents = append(question.Documents, &granaryv1.ExpectedDocument{Id: id})
		}
		out = append(out, question)
	}
	return out
}

// testAnswers runs the test in each mode. It reports each answer as it is scored, and then the sums.
func testAnswers(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	req *granaryv1.TestAnswersRequest,
	modes []bool,
) (scores []*granaryv1.AnswerScore, _ error) {
	var rows [][]output.Cell
	for _, research := range modes {
		mode := "default"
		if req.Retrieval.Research = &research; research {
			mode = "research"
		}
		stream, err := s.Quality.TestAnswers(ctx, req)
		if err != nil {
			return nil, err
		}
		err = cmdutil.ReceiveAll(stream, func(m *granaryv1.TestAnswersResponse) error {
			if m.GetResult() != nil {
				scores = append(scores, m.GetResult().GetAnswer())
			}

			switch {
			case out.JSON:
				return out.Message(m)
			case m.GetRun() != nil:
				phrases, documents, tokens := scoreTexts(m.GetRun().GetAnswers())
				rows = append(rows, output.Cells(mode, phrases, documents, tokens))
			default:
				phrases, documents, tokens := scoreTexts(m.GetResult().GetAnswer())
				out.Notef("%s: phrase %s, document %s, %s tokens: %s",
					mode, phrases, documents, tokens, output.OneLine(m.GetQuery()))
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	if !out.JSON {
		out.Table([]string{"MODE", "PHRASE PRESENT", "DOCUMENT CITED", "TOKENS"}, rows)
	}
	return scores, out.WriteErr
}

func failIfWrong(scores []*granaryv1.AnswerScore) error {
	var wrong int
	for _, a := range scores {
		if a.GetPhrasesPresent() < a.GetPhrasesExpected() || a.GetDocumentsCited() < a.GetDocumentsExpected() {
			wrong++
		}
	}

	if wrong == 0 {
		return nil
	}
	return &cmdutil.Failure{Message: fmt.Sprintf("%d of %d answers failed their test", wrong, len(scores))}
}

func scoreTexts(a *granaryv1.AnswerScore) (phrases, documents, tokens string) {
	phrases = fmt.Sprintf("%d/%d", a.GetPhrasesPresent(), a.GetPhrasesExpected())
	documents = fmt.Sprintf("%d/%d", a.GetDocumentsCited(), a.GetDocumentsExpected())
	return phrases, documents, fmt.Sprint(a.GetTokens())
}
