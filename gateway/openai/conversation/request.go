package conversation

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/gateway/openai/wire"
	"granary.dev/granary/internal/clip"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Limits of AskRequest's question and style, and of the history that is passed on.
const (
	maxTextBytes = 8192
	maxTurnBytes = 2048
	maxTurns     = 200
	// recentTurns keep up to maxTextBytes, because a follow-up may refer to their code.
	recentTurns = 3
)

// Chat is what a client has sent.
type Chat struct {
	Messages []Message
	Param    string          // names the messages in errors
	Options  json.RawMessage // further fields of AskRequest

	Header      http.Header
	IsStreamed  bool
	IsContinued bool // earlier turns are stored on the server
}

// Request is what a chat asks of the API.
type Request struct {
	Ask *v1.AskRequest
	// OwnSources is how many sources the front end has numbered itself, starting at 1.
	OwnSources int
}

// NewRequest returns the request for the last question of a chat, or for the front end's task.
func NewRequest(c Chat) (Request, error) {
	ask := &v1.AskRequest{}
	if len(c.Options) > 0 {
		if err := protojson.Unmarshal(c.Options, ask); err != nil {
			return Request{}, wire.Invalid("granary",
				"'granary' must contain only fields of AskRequest, such as filter and retrieval.")
		}
	}

	if ask.GetTask() || c.isTask() {
		return c.taskRequest(ask)
	}
	return c.questionRequest(ask)
}

// taskRequest passes the messages on as they are, because the chat that they quote is the task's subject.
func (c Chat) taskRequest(ask *v1.AskRequest) (Request, error) {
	system, dialog := c.texts()

	ask.Task = true
	ask.Style = clip.Middle(strings.TrimSpace(system), maxTextBytes, "\n")
	ask.Question = clip.Middle(strings.TrimSpace(strings.Join(dialog, "\n\n")), maxTextBytes, "\n[…]\n")
	if ask.GetQuestion() == "" {
		return Request{}, wire.Invalid(c.Param, "The task must not be empty.")
	}
	return Request{Ask: ask}, nil
}

func (c Chat) questionRequest(ask *v1.AskRequest) (Request, error) {
	system, dialog := splitChat(c.Messages)
	if len(dialog) == 0 || dialog[len(dialog)-1].role != "user" {
		return Request{}, wire.Invalid(c.Param, "The last message must be a user message with the question.")
	}
	question := dialog[len(dialog)-1]
	if kind := question.unsupported; kind != "" {
		return Request{}, wire.Invalid(c.Param,
			"The question must have only text, files and pictures in data URLs, but has content of type "+kind+".")
	}

	files, err := attachmentsOf(system, dialog)
	if err != nil {
		return Request{}, err
	}
	ask.Attachments = slices.Concat(ask.GetAttachments(), files)

	turns := turnsOf(dialog)
	ask.Question, ask.History = turns[len(turns)-1].GetQuestion(), shortened(turns[:len(turns)-1])
	if strings.TrimSpace(ask.GetQuestion()) == "" && !slices.ContainsFunc(ask.GetAttachments(), isOfQuestion) {
		return Request{}, wire.Invalid(c.Param, "The question must not be empty, unless it has a file.")
	}

	style, ownSources := []string{ask.GetStyle()}, question.excerpts.sources
	for _, p := range system {
		style = append(style, p.words)
		ownSources = max(ownSources, p.excerpts.sources)
	}
	ask.Style = clip.Bytes(strings.TrimSpace(strings.Join(style, "\n")), maxTextBytes)
	return Request{Ask: ask, OwnSources: ownSources}, nil
}

func isOfQuestion(a *v1.Attachment) bool { return !a.GetBestEffort() || a.GetCurrent() }

// turnsOf pairs the latest questions with their answers. Consecutive messages of one role are joined.
func turnsOf(dialog []parts) (turns []*v1.Turn) {
	dialog = dialog[max(0, len(dialog)-2*maxTurns):] // each turn but the last has at least two
	for i, m := range dialog {
		switch last := len(turns) - 1; {
		case m.role == "user" && i > 0 && dialog[i-1].role == "user":
			turns[last].Question = clip.Middle(turns[last].GetQuestion()+"\n"+m.words, maxTextBytes, "\n")
		case m.role == "user":
			turns = append(turns, &v1.Turn{Question: clip.Middle(m.words, maxTextBytes, "\n")})
		case last >= 0:
			turns[last].Answer = clip.Bytes(turns[last].GetAnswer()+m.words, maxTextBytes)
		}
	}
	return turns
}

// shortened clips all but the recent turns of a history, and returns it.
func shortened(history []*v1.Turn) []*v1.Turn {
	for _, t := range history[:max(0, len(history)-recentTurns)] {
		t.Question = clip.Middle(t.GetQuestion(), maxTurnBytes, "\n")
		t.Answer = clip.Bytes(t.GetAnswer(), maxTurnBytes)
	}
	return history
}

// SetKnowledgeBases names the one or several knowledge bases that a question is answered from.
func SetKnowledgeBases(req *v1.AskRequest, names []string) {
	if len(names) == 1 {
		req.KnowledgeBase = names[0]
		return
	}
	for _, name := range names {
		req.KnowledgeBases = append(req.KnowledgeBases, &v1.SearchTarget{KnowledgeBase: name})
	}
}
