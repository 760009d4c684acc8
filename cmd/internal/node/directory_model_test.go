package node_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/testkit/oidctest"
	"granary.dev/granary/internal/testkit/testsize"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The model knows people, where the server knows only addresses, accounts and SCIM users. Its steps are in
// directory_steps_test.go, and those about personal data in directory_data_test.go.

// employee is a person as their employer knows them.
type employee struct {
	account  string
	nickname string   // the local part of the address; "" once somebody else has it
	held     []string // all nicknames so far
	user     string   // the id in SCIM; "" if there is none
	isActive bool

	isContractor bool // SCIM has them in the group
	isNested     bool // only their sign-in states its id

	subject   string // "" until they have signed in
	isRemoved bool   // an admin has removed their member

	session string // the token of their last sign-in
	traces  []trace
}

func (e *employee) address() string { return e.nickname + "@example.com" }

// memo is a document, with the meaning of its rule.
type memo struct {
	rule     *v1.AccessRule
	isDenial bool
	person   *employee // nil: the rule names the group of contractors
	nickname string
}

// verdict says whether a person must read the memo, and whether they may.
func (m memo) verdict(e *employee) (must, may bool) {
	switch {
	case m.person == nil && m.isDenial:
		must = !e.isContractor && !e.isNested
	case m.person == nil:
		must = e.isContractor
	case m.isDenial:
		return !slices.Contains(e.held, m.nickname), e != m.person && e.nickname != m.nickname
	default:
		must = e == m.person
	}
	return must, must
}

// directoryModel drives one server.
type directoryModel struct {
	*company
	env     *backupEnv
	random  *rand.Rand
	isEntra bool
	key     string // of SCIM
	group   string // the path of the contractors

	people   []*employee
	memos    map[string]memo
	subjects map[string]*employee
	llm      *llmtest.Server
	erased   []trace
	marks    int

	backup   string
	backedUp map[string]memo
	history  []string
}

const contractorsID = "7c1e-90aa"

func TestNobodyReadsWhatTheDirectoryForbidsOrIsLockedOut_M9_M7_M12(t *testing.T) {
	t.Parallel()
	for seed := range testsize.Of(40, 2) {
		flavor := []oidctest.Flavor{oidctest.Entra, oidctest.Okta}[seed%2]
		t.Run(fmt.Sprint(flavor, "-", seed), func(t *testing.T) {
			t.Parallel()
			m := newDirectoryModel(t, flavor, seed)

			for range 2 {
				m.takeSteps(40)
				m.backUp()
				m.takeSteps(30)
				m.restoreAndReplay()
				for _, e := range m.people {
					m.check(e)
					m.export(e)
				}
				m.checkErased()
			}
		})
	}
}

func newDirectoryModel(t *testing.T, flavor oidctest.Flavor, seed int) *directoryModel {
	env, llm := newBackupEnv(t), llmtest.Start(t, "It depends [1].")
	m := &directoryModel{
		company:  &company{Server: env.start("", allowLoopback, withLLM(llm)), t: t},
		llm:      llm,
		env:      env,
		random:   rand.New(rand.NewPCG(uint64(seed), 0)),
		isEntra:  flavor == oidctest.Entra,
		memos:    make(map[string]memo),
		subjects: make(map[string]*employee),
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("steps:\n" + strings.Join(m.history, "\n"))
		}
	})

	m.prepare(flavor)
	m.save()
	m.key = m.scim("admin").key
	group := fmt.Sprintf(`{"displayName": "Contractors", "externalId": %q}`, contractorsID)
	m.group = "/Groups/" + m.provider().send(201, "POST /Groups", group).ID

	m.CreateKB(t, "wiki")
	m.put("contracts", memo{rule: inlineRule(nil, []string{"group:Contractors"})})
	m.put("margins", memo{rule: inlineRule([]string{"group:Contractors"}, []string{"everyone"}), isDenial: true})
	m.hire(nil)
	return m
}

func (m *directoryModel) provider() scimClient {
	return scimClient{t: m.t, url: m.URL + "/scim/v2", key: m.key}
}

// takeSteps lets people sign in only now and then, so that some leave before their account is linked.
func (m *directoryModel) takeSteps(n int) {
	for end := len(m.history) + n; len(m.history) < end; {
		e := m.people[m.random.IntN(len(m.people))]
		steps := []func(*employee){m.hire, m.comeBack, m.comeBack, m.deleteUser, m.remove, m.check, m.export, m.erase}
		if e.isActive {
			steps = []func(*employee){
				m.hire,
				m.rename,
				m.suspend,
				m.regroup,
				m.share,
				m.share,
				m.restate,
				m.check,
				m.askPrivately,
				m.askPrivately,
				m.export,
			}
		}

		steps[m.random.IntN(len(steps))](e)
		if m.t.Failed() {
			m.t.FailNow()
		}
	}
}

func (m *directoryModel) note(e *employee, step string) {
	m.history = append(m.history, fmt.Sprintf("%s (%s) %s", e.account, e.nickname, step))
}

// check signs a person in, and compares what they find with the model. The provider authenticates leavers too.
func (m *directoryModel) check(e *employee) {
	account := oidctest.Account{ID: e.account, Email: e.address()}
	switch {
	case e.nickname == "" && e.subject == "":
		return // nothing could tell them from a newcomer
	case e.nickname == "":
		account.Email = e.account + "@example.com"
	case e.isNested:
		account.Groups = []string{contractorsID}
	}
	m.idp.SetAccount(account)
	m.note(e, "signs in")

	res, err := m.Sessions.FinishSingleSignOn(m.t.Context(), m.authorize(e.account))
	switch {
	case !e.isActive && err == nil:
		m.t.Fatalf("%s signs in after a deactivation", e.account)
	case !e.isActive && strings.Contains(err.Error(), "Ask an admin"):
		return
	case err != nil:
		m.t.Fatalf("%s is locked out: %v", e.account, err)
	}

	// Conversations are stored under the subject.
	subject := awaitCaller(m.t, m.URL, res.GetSession().GetToken()).GetSubject()
	if other := m.subjects[subject]; other != nil && other != e || e.subject != "" && e.subject != subject {
		m.t.Fatalf("%s had the subject %q, and has got %q of %v", e.account, e.subject, subject, other)
	}
	e.subject, m.subjects[subject] = subject, e
	e.session = res.GetSession().GetToken()

	m.checkMemos(e)
}

// checkMemos reads as the user, which takes the way of every credential but is not cached for a second.
func (m *directoryModel) checkMemos(e *employee) {
	for _, id := range slices.Sorted(maps.Keys(m.memos)) {
		req := &v1.ExplainAccessRequest{
			Document: "knowledgeBases/wiki/documents/" + id,
			AsUser:   &v1.EndUser{User: e.address()},
		}
		got := ok(m.Rules.ExplainAccess(m.t.Context(), req))(m.t)

		if must, may := m.memos[id].verdict(e); got.GetVisible() && !may {
			m.t.Fatalf("%s reads the forbidden %s: %v", e.account, id, got)
		} else if !got.GetVisible() && must {
			m.t.Fatalf("%s has lost %s: %v", e.account, id, got)
		}
	}
}
