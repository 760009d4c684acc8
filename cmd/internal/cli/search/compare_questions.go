package search

import (
	"context"
	"errors"
	"fmt"
	"os"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/questions"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// loadQuestions returns the questions in file or, if file is "", the knowledge base's test questions.
func loadQuestions(
	ctx context.Context,
	a *cmdutil.App,
	s *cmdutil.Session,
	out *output.Printer,
	base, file string,
) ([]kb.TestQuestion, error) {
	if file == "" {
		return listTestQuestions(ctx, s, base)
	}
	from := a.Env.Stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return nil, cmdutil.Usagef("--questions: %s", err)
		}
		defer func() { _ = f.Close() }()
		from = f
	}
	list, err := cmdutil.Interruptible(ctx, func() ([]kb.TestQuestion, error) { return questions.Read(file, from) })
	if err != nil {
		return nil, &cmdutil.Failure{
			Reason:  "QUESTIONS_INVALID",
			Message: output.OneLine(fmt.Sprintf("%s: %s", file, err)),
			Cause:   err,
		}
	}
	return list, resolveDocuments(ctx, s, out, base, list)
}

func listTestQuestions(ctx context.Context, s *cmdutil.Session, base string) (list []kb.TestQuestion, err error) {
	res, err := cmdutil.Call(
		ctx,
		s,
		s.Quality.ListTestQuestions,
		&granaryv1.ListTestQuestionsRequest{KnowledgeBase: resource.KBName(base)},
	)
	if err == nil && len(res.GetQuestions()) == 0 {
		err = &cmdutil.Failure{
			Reason:  apierror.ReasonTestSetEmpty,
			Message: "the knowledge base has no test questions; add some in the console, or pass a file with --questions",
		}
	}
	for _, stored := range res.GetQuestions() {
		q := kb.TestQuestion{Query: stored.GetQuery(), Phrase: stored.GetPhrase()}
		for _, d := range stored.GetDocuments() {
			q.Documents = append(q.Documents, d.GetId())
		}
		list = append(list, q)
	}
	return list, err
}

// resolveDocuments replaces the display names of expected documents with their ids.
func resolveDocuments(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	base string,
	list []kb.TestQuestion,
) error {
	ids := make(map[string]string)
	for _, q := range list {
		for i, name := range q.Documents {
			if ids[name] == "" {
				id, err := s.DocumentID(ctx, base, name)
				if noSuchDocument(err) {
					out.Notef("note: the expected document %q does not exist, so it cannot be found", name)
					id, err = name, nil
				}
				if err != nil {
					return err
				}
				ids[name] = id
			}
			q.Documents[i] = ids[name]
		}
	}
	return nil
}

func noSuchDocument(err error) bool {
	if f, ok := errors.AsType[*cmdutil.Failure](err); ok && f.Reason == cmdutil.ReasonAmbiguous {
		return false
	}
	return connect.CodeOf(err) == connect.CodeInvalidArgument ||
		cmdutil.ReasonOf(err) == apierror.ReasonDocumentNotFound
}
