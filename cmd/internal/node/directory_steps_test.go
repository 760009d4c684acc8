package node_test

import (
	"fmt"
	"maps"
	"slices"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The steps of [directoryModel]. One that is impossible at the moment does nothing.

// takeNickname gives a person one of a few addresses, so that they are reused often.
func (m *directoryModel) takeNickname(e *employee) bool {
	nickname := []string{"kim", "lou", "max", "noa", "pat"}[m.random.IntN(5)]

	for _, holder := range m.people {
		switch {
		case holder == e || holder.nickname != nickname:
		case holder.user == "":
			holder.nickname = ""
		case !m.isEntra && !holder.isActive && e.user == "": // Okta finds the leaver's user by its login
			e.user = holder.user
			holder.nickname, holder.user, holder.isContractor = "", "", false
		default:
			return false
		}
	}

	e.nickname, e.held = nickname, append(e.held, nickname)
	return true
}

// provision sends a person's state as the provider does.
func (m *directoryModel) provision(e *employee) {
	externalID := e.account
	if m.isEntra {
		externalID = e.nickname
	}
	user := fmt.Sprintf(`{"userName": %q, "externalId": %q, "active": %t}`, e.address(), externalID, e.isActive)

	switch {
	case e.user == "":
		e.user = m.provider().send(201, "POST /Users", user).ID
	case m.isEntra:
		m.provider().patch(200, "/Users/"+e.user, `{"op": "Replace", "value": `+user+`}`)
	default:
		m.provider().send(200, "PUT /Users/"+e.user, user)
	}
}

func (m *directoryModel) hire(*employee) {
	e := &employee{account: fmt.Sprint("u", len(m.people)), isActive: true}
	if m.takeNickname(e) {
		m.people = append(m.people, e)
		m.note(e, "is hired")
		m.provision(e)
	}
}

func (m *directoryModel) rename(e *employee) {
	if m.takeNickname(e) {
		m.note(e, "is renamed")
		m.provision(e)
	}
}

func (m *directoryModel) suspend(e *employee) {
	m.note(e, "is deactivated")
	e.isActive = false
	m.provision(e)
}

func (m *directoryModel) deleteUser(e *employee) {
	if e.user != "" {
		m.note(e, "is deleted")
		m.provider().send(204, "DELETE /Users/"+e.user, "")
		e.user, e.isContractor = "", false
	}
}

func (m *directoryModel) isMember(e *employee) bool {
	_, err := m.Members.GetMember(m.t.Context(), &v1.GetMemberRequest{Name: e.address()})
	return err == nil
}

func (m *directoryModel) remove(e *employee) {
	if e.nickname == "" || !m.isMember(e) {
		return
	}

	m.note(e, "is removed")
	ok(m.Members.DeleteMember(m.t.Context(), &v1.DeleteMemberRequest{Name: e.address()}))(m.t)
	e.user, e.isContractor = "", false
	m.forget(e, func(t trace) bool { return !t.isFeedback })
	e.isRemoved = true
	m.check(e)
}

// comeBack activates a leaver, often under a new name.
func (m *directoryModel) comeBack(e *employee) {
	// Without a user, a known account or Okta's id on a member, nothing says that this is the same person.
	at := slices.Index(m.people, e)
	isKnown := e.user != "" || e.subject != "" || !m.isEntra && !e.isRemoved
	if !m.takeNickname(e) {
		return
	}
	if !isKnown {
		e = &employee{account: e.account, nickname: e.nickname, held: e.held, user: e.user}
		m.people[at] = e
	}
	if e.isRemoved {
		e.subject, e.isRemoved = "", false
	}

	m.note(e, "comes back")
	e.isActive = true
	m.provision(e)
	m.check(e)
}

func (m *directoryModel) regroup(e *employee) {
	e.isContractor, e.isNested = m.random.IntN(2) == 0, m.random.IntN(2) == 0
	m.note(e, fmt.Sprintf("is a contractor: %t, through another group: %t", e.isContractor, e.isNested))

	operation := `{"op": "remove", "path": "members[value eq \"%s\"]"}`
	if e.isContractor {
		operation = `{"op": "add", "path": "members", "value": [{"value": "%s"}]}`
	}
	m.provider().patch(204, m.group, fmt.Sprintf(operation, e.user))
}

// share adds a document that only a person may read, or everybody else.
func (m *directoryModel) share(e *employee) {
	user := []string{"user:" + e.address()}
	kind, added := "payslip", memo{rule: inlineRule(nil, user), person: e, nickname: e.nickname}
	if m.random.IntN(4) == 0 {
		kind, added.rule, added.isDenial = "complaint", inlineRule(user, []string{"everyone"}), true
	}

	id := fmt.Sprint(kind, len(m.history))
	m.note(e, "gets "+id)
	m.put(id, added)
}

// restate uploads a new version of a document with its first rule, as a sync does.
func (m *directoryModel) restate(*employee) {
	id := slices.Sorted(maps.Keys(m.memos))[m.random.IntN(len(m.memos))]
	m.history = append(m.history, id+" is uploaded again")
	m.put(id, m.memos[id])
}

func (m *directoryModel) put(id string, added memo) {
	m.memos[id] = added
	ok(m.Documents.CreateDocument(m.t.Context(), &v1.CreateDocumentRequest{
		Spec:   &v1.DocumentSpec{KnowledgeBase: "wiki", DocumentId: id, Access: added.rule},
		Source: &v1.CreateDocumentRequest_Text{Text: fmt.Sprint(id, " at step ", len(m.history))},
	}))(m.t)
}

func (m *directoryModel) backUp() {
	m.history = append(m.history, "backup")
	m.backup, m.backedUp = m.env.create(m.Server), maps.Clone(m.memos)

	for _, e := range m.people {
		for i := range e.traces {
			e.traces[i].isBackedUp = true
		}
	}
}

// restoreAndReplay loses the documents since the backup. The provider then sends only its active users again.
func (m *directoryModel) restoreAndReplay() {
	m.history = append(m.history, "restore and replay")
	newer, data := m.env.create(m.Server), m.t.TempDir()
	m.Stop()

	m.env.run(nil, "restore", m.backup, "--data", data, "--master-key-file", m.env.masterKey)
	m.Server, m.memos = m.env.start(data, allowLoopback, withLLM(m.llm)), m.backedUp
	m.env.run(m.Server, "replay", newer, "--yes")

	m.client.RedirectURIs = []string{m.URL + "/console/sign-in/tenants/dev"}
	m.idp.SetClient(m.client)
	for _, e := range m.people {
		e.traces = slices.DeleteFunc(e.traces, func(t trace) bool { return !t.isBackedUp })
		if e.isActive {
			m.provision(e)
		}
	}
}
