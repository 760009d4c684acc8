package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"strings"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Answer is an LLM's answer to a question.
type Answer struct {
	Question   string
	Steps      []*granaryv1.ResearchStep // if the request asks for research or for steps
	Hits       []*granaryv1.Hit          // the passages that the LLM was given
	Statements []*Statement
	End        *granaryv1.AnswerEnd // the outcome; nil until the answer is complete
	Token      string               // for GiveFeedback, if the request sets WithAnswerToken

	attachments []*granaryv1.Attachment // for follow-ups
}

// Statement is a sentence, table or code block of an answer, in Markdown.
type Statement struct {
	*granaryv1.AnswerStatement
	Sources []*granaryv1.Hit // the hits that it cites
}

// Text returns the statements as one Markdown text. It is empty if no answer was found.
func (a *Answer) Text() string {
	var b strings.Builder
	for _, s := range a.Statements {
		b.WriteString(s.GetText())
	}
	return b.String()
}

// History is an edit function for [KB.Ask] that makes the question a follow-up to earlier answers, oldest first.
func History(earlier ...*Answer) func(*granaryv1.AskRequest) {
	const maxTurns = 200 // of AskRequest
	return func(r *granaryv1.AskRequest) {
		for _, a := range earlier[max(0, len(earlier)-maxTurns):] {
			r.History = append(r.History, &granaryv1.Turn{Question: a.Question, Answer: a.Text()})
			r.Attachments = append(r.Attachments, a.attachments...)
			nameLostFiles(r, a)
		}
	}
}

// Research is an edit function for [KB.Ask] that lets the LLM search and read in several steps.
func Research(r *granaryv1.AskRequest) { r.Research = new(true) }

// Ask has the server's LLM answer a question from the knowledge base, and waits for the whole answer. The edit
// functions can set a [History], a filter and other options.
func (k *KB) Ask(ctx context.Context, question string, edit ...func(*granaryv1.AskRequest)) (*Answer, error) {
	answer, statements := k.AskStream(ctx, question, edit...)
	for _, err := range statements {
		if err != nil {
			return nil, err
		}
	}
	return answer, nil
}

// AskStream is like [KB.Ask], but yields each statement as soon as it is written, and fills in the answer as it goes.
// Iterating sends the question, and leaving the loop cancels the answer. Transient errors are retried until the first
// message has arrived.
func (k *KB) AskStream(
	ctx context.Context,
	question string,
	edit ...func(*granaryv1.AskRequest),
) (*Answer, iter.Seq2[*Statement, error]) {
	request := &granaryv1.AskRequest{KnowledgeBase: k.ID, Question: question, RepeatFound: true}
	for _, change := range edit {
		change(request)
	}
	answer := &Answer{Question: question}
	return answer, func(yield func(*Statement, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		*answer = Answer{Question: question, attachments: forFollowUps(request)}
		var rest error
		err := retry(ctx, func() error {
			stream, err := granaryv1connect.NewAskServiceClient(k.client.conn).Ask(ctx, request)
			if err != nil {
				return err
			}
			defer func() { _ = stream.Close() }()
			receive := func() (*granaryv1.AskResponse, error) {
				m, err := stream.Receive()
				return m, cmp.Or(err, CheckAttachments(request, m))
			}

			first, err := receive()
			if err != nil {
				return err
			}
			answer.addContext(first)
			rest = answer.read(receive, yield)
			cancel() // or Close would wait for an abandoned answer
			return nil
		})
		if err == nil && rest != nil {
			err = explain(rest)
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

// addContext records a step or the hits.
func (a *Answer) addContext(message *granaryv1.AskResponse) {
	if step := message.GetStep(); step != nil {
		a.Steps = append(a.Steps, step)
	} else if found := message.GetFound(); found != nil {
		// A second search adds hits.
		a.Hits = append(a.Hits, found.GetHits()[min(len(a.Hits), len(found.GetHits())):]...)
	}
}

// read receives the rest of the stream. It returns nil if yield has stopped it.
func (a *Answer) read(receive func() (*granaryv1.AskResponse, error), yield func(*Statement, error) bool) error {
	for {
		message, err := receive()
		switch {
		case errors.Is(err, io.EOF) && a.End != nil:
			return nil
		case errors.Is(err, io.EOF):
			return io.ErrUnexpectedEOF
		case err != nil:
			return err
		case message.GetEnd() != nil:
			a.End, a.Token = message.GetEnd(), message.GetAnswerToken()
		case message.GetStatement() != nil:
			s := &Statement{AnswerStatement: message.GetStatement()}
			for _, c := range s.GetCitations() {
				if n := int(c.GetHit()); n >= 1 && n <= len(a.Hits) {
					s.Sources = append(s.Sources, a.Hits[n-1])
				}
			}
			if a.Statements = append(a.Statements, s); !yield(s, nil) {
				return nil
			}
		default:
			a.addContext(message)
		}
	}
}
