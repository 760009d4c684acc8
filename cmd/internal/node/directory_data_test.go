package node_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/google/uuid"

	"granary.dev/granary/cmd/testkit/nodetest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The steps of [directoryModel] about what people ask. Each thing that they leave has a word of its own.

// trace is something that a person has left.
type trace struct {
	word       string
	address    string // which the person had then
	isFeedback bool
	isBackedUp bool
}

var traceWords = regexp.MustCompile(`trace\d+x`)

func (m *directoryModel) newTrace(e *employee, isFeedback bool) string {
	m.marks++
	word := fmt.Sprintf("trace%dx", m.marks)
	e.traces = append(e.traces, trace{word: word, address: e.address(), isFeedback: isFeedback})
	return word
}

// forget notes that some of a person's traces must be gone.
func (m *directoryModel) forget(e *employee, isGone func(trace) bool) {
	for _, t := range e.traces {
		if isGone(t) {
			m.erased = append(m.erased, t)
		}
	}
	e.traces = slices.DeleteFunc(e.traces, isGone)
}

// askPrivately leaves a question, an attachment and feedback, in the console or through an application.
func (m *directoryModel) askPrivately(e *employee) {
	m.check(e)
	c, isInApplication := nodetest.Dial(m.t, m.URL, e.session), m.random.IntN(3) == 0
	if isInApplication {
		c = mint(m.t, m.URL, m.Clients, &v1.TokenScope{KnowledgeBases: []string{"wiki"}, User: e.address()})
	}

	req := &v1.AskRequest{
		KnowledgeBase: "wiki",
		Question:      "What do the contracts say?",
		Attachments:   []*v1.Attachment{{Name: "note.txt", Text: "A note on " + m.newTrace(e, false)}},
	}
	if !isInApplication { // its questions are top queries
		req.Question += " " + m.newTrace(e, false)
	}
	if req.Store = isInApplication || m.random.IntN(2) == 0; !req.GetStore() {
		req.ConversationId = uuid.NewString()
	}
	ok(ask(m.t.Context(), c, req))(m.t)

	complain(m.t, c, "wiki", m.newTrace(e, true))
	m.note(e, fmt.Sprintf("asks up to %d, in an application: %t", m.marks, isInApplication))
}

// findExport asks for the export of one of their addresses, and chooses the person's if several have had it. It returns nil if
// none has their traces.
func (m *directoryModel) findExport(e *employee) (user string, _ *v1.ExportEndUserResponse) {
	address := e.traces[m.random.IntN(len(e.traces))].address
	names := []string{address}
	if _, err := m.Erasures.ExportEndUser(m.t.Context(), &v1.ExportEndUserRequest{User: address}); err != nil {
		names = candidatesOf(m.t, err)
	}
	for _, name := range names {
		got := ok(m.Erasures.ExportEndUser(m.t.Context(), &v1.ExportEndUserRequest{User: name}))(m.t)
		if slices.ContainsFunc(e.traces, func(t trace) bool { return strings.Contains(got.String(), t.word) }) {
			return name, got
		}
	}
	return "", nil
}

// export expects all of a person's traces, and nobody else's.
func (m *directoryModel) export(e *employee) {
	if len(e.traces) == 0 {
		return
	}
	m.note(e, "is exported")

	var want []string
	for _, t := range e.traces {
		want = append(want, t.word)
	}
	_, export := m.findExport(e)
	got := traceWords.FindAllString(export.String(), -1)

	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(slices.Compact(got), want) {
		m.t.Fatalf("the export of %s has %v instead of %v: %v", e.account, got, want, export.GetPerson())
	}
}

// erase erases a leaver, which must leave everybody else as they were.
func (m *directoryModel) erase(e *employee) {
	if m.export(e); len(e.traces) == 0 {
		return
	}
	user, export := m.findExport(e)

	m.note(e, "is erased as "+user)
	ok(m.Erasures.EraseEndUser(m.t.Context(), &v1.EraseEndUserRequest{User: user}))(m.t)
	m.forget(e, func(trace) bool { return true })
	if export.GetMember() != nil {
		e.user, e.isContractor, e.isRemoved = "", false, true
	}

	m.checkErased()
	for _, other := range m.people {
		if other.isActive && !m.isMember(other) {
			m.t.Fatalf("erasing %s has removed %s", e.account, other.account)
		}
		m.export(other)
	}
}

// checkErased decrypts the store.
func (m *directoryModel) checkErased() {
	plain := decryptAll(m.t, m.Server)
	for _, t := range m.erased {
		if strings.Contains(plain, t.word) {
			m.t.Fatalf("the store still has %s", t.word)
		}
	}
}
