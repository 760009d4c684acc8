package cli

import (
	"context"
	"errors"
	"fmt"
	"os"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/cmd/internal/cli/questions"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// questions are those of a file, or without one the knowledge base's own.
func (a *app) questions(ctx context.Context, s *session, out *output, base, file string) ([]kb.TestQuestion, error) {
	if file == "" {
		return s.testQuestions(ctx, base)
	}
	from := a.env.Stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return nil, usagef("--questions: %s", err)
		}
		defer func() { _ = f.Close() }()
		from = f
	}
	list, err := interruptible(ctx, func() ([]kb.TestQuestion, error) { return questions.Read(file, from) })
	if err != nil {
		return nil, &failure{reason: "QUESTIONS_INVALID", message: oneLine(fmt.Sprintf("%s: %s", file, err)), cause: err}
	}
	return list, s.resolveDocuments(ctx, out, base, list)
}

func (s *session) testQuestions(ctx context.Context, base string) (list []kb.TestQuestion, err error) {
	res, err := call(ctx, s, s.quality.ListTestQuestions, &granaryv1.ListTestQuestionsRequest{KnowledgeBase: kbName(base)})
	if err == nil && len(res.GetQuestions()) == 0 {
		err = &failure{reason: kb.ReasonTestSetEmpty, message: "the knowledge base has no test questions; add some in the console, or pass a file with --questions"}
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

// resolveDocuments puts ids in the place of what people call the documents.
func (s *session) resolveDocuments(ctx context.Context, out *output, base string, list []kb.TestQuestion) error {
	ids := make(map[string]string)
	for _, q := range list {
		for i, name := range q.Documents {
			if ids[name] == "" {
				id, err := s.documentID(ctx, base, name)
				if noSuchDocument(err) {
					out.notef("note: the expected document %q does not exist, so neither side can find it", name)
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
	if f, ok := errors.AsType[*failure](err); ok && f.reason == reasonAmbiguous {
		return false
	}
	return connect.CodeOf(err) == connect.CodeInvalidArgument || reasonOf(err) == kb.ReasonDocumentNotFound
}
