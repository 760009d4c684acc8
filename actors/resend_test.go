package actors_test

import (
	"context"
	"fmt"
	"iter"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/kbgrain"
	"granary.dev/granary/actors/tenantgrain"
	"granary.dev/granary/internal/domain/storeapi"
	tenancy "granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// resendCase is a write that is sent twice. Calls are written as the grain's kind, a dot, and the operation in
// protobuf's text format. See resendEnv.expand for their variables.
type resendCase struct {
	prepare func(*resendEnv) // optional; runs before the calls
	before  []string
	write   string
	between []string // writes of other clients, which the resend must not undo

	storesNothing bool // the first call changes nothing that resendEnv.state sees
	logsEachCall  bool // the resend adds an identical event, which has no effect
	erases        bool // the document is erased before the resend, so the stored reply has lost its name
}

// operationName returns the name of a call's operation, such as "kb.create".
func operationName(call string) string { return strings.Fields(call)[0] }

// allOperations iterates over the name and an empty call of each operation of both grains.
func allOperations() iter.Seq2[string, proto.Message] {
	return func(yield func(string, proto.Message) bool) {
		for _, kind := range []string{"kb", "tenant"} {
			fields := newCall(kind).ProtoReflect().Descriptor().Oneofs().ByName("operation").Fields()
			for i := range fields.Len() {
				call := newCall(kind)
				call.ProtoReflect().Mutable(fields.Get(i))
				if !yield(kind+"."+string(fields.Get(i).Name()), call) {
					return
				}
			}
		}
	}
}

func newCall(kind string) proto.Message {
	if kind == "kb" {
		return &nodev1.KnowledgeBaseCall{}
	}
	return &nodev1.TenantCall{}
}

func resendPolicy(call proto.Message) grain.Resend {
	if m, ok := call.(*nodev1.KnowledgeBaseCall); ok {
		return kbgrain.ResendPolicy(m)
	}
	return tenantgrain.ResendPolicy(call.(*nodev1.TenantCall))
}

func setHeader(call proto.Message, key string) {
	h := &nodev1.Header{Tenant: tenant, Principal: "tester", Internal: true, Method: "m", IdempotencyKey: key}
	switch m := call.(type) {
	case *nodev1.KnowledgeBaseCall:
		m.Header = h
	case *nodev1.TenantCall:
		m.Header = h
	}
}

func TestEveryResendableWriteHasACase_INV5(t *testing.T) {
	hasCase := make(map[string]bool)
	for _, c := range resendCases {
		hasCase[operationName(c.write)] = true
	}

	for name, call := range allOperations() {
		policy := resendPolicy(call)
		needsCase := policy == grain.ResendWithKey || policy == grain.ResendIdempotent
		if needsCase != hasCase[name] {
			t.Errorf("%s: is a resendable write: %t, has a case in resendCases: %t", name, needsCase, hasCase[name])
		}
	}
}

func TestOnlySafeCallsMayBeResent_INV5(t *testing.T) {
	for _, c := range []struct {
		call           string
		withKey, noKey bool
	}{
		{`kb.search {}`, true, true},
		{`kb.set_access_rule {}`, true, false},
		{`kb.add_draft_source {}`, false, false},
		{`tenant.create_key {}`, true, false},
		{`tenant.revoke_key {}`, true, true},
		{`tenant.charge_llm_tokens {}`, true, true},
		{`tenant.charge_llm_tokens {tokens: 1}`, false, false},
		{`kb.`, false, false}, // how an operation of a later release is decoded
		{`tenant.`, false, false},
	} {
		call := parseCall(t, c.call)
		for key, want := range map[string]bool{"key": c.withKey, "": c.noKey} {
			setHeader(call, key)
			if got := actors.MayResend(call); got != want {
				t.Errorf("%s with the key %q: may be resent: %t, want %t", c.call, key, got, want)
			}
		}
	}
}

func TestAResentWriteLeavesTheSameState_INV5(t *testing.T) {
	t.Parallel()
	for _, c := range resendCases {
		t.Run(operationName(c.write), func(t *testing.T) {
			r := &resendEnv{}
			withEnv(t, envOptions{asker: r.interceptSync}, func(_ *testing.T, env *testEnv) {
				r.testEnv = env
				r.check(c)
			})
		})
	}
}

// resendEnv runs a resendCase. Its knowledge base is "notes".
type resendEnv struct {
	*testEnv
	file    string       // the id of the last file that was added
	attempt atomic.Value // of the connector's run, see interceptSync
}

func (r *resendEnv) check(c resendCase) {
	if c.prepare != nil {
		c.prepare(r)
	}
	r.run(c.before...)

	// The write gets a key only if the cluster would not resend it otherwise.
	write := parseCall(r.t, os.Expand(c.write, r.expand))
	setHeader(write, "")
	if !actors.MayResend(write) {
		setHeader(write, "key")
	}

	initial := r.state()
	firstReply := r.send(write)
	r.settle()
	if changed := !slices.Equal(initial, r.state()); changed == c.storesNothing {
		r.t.Fatalf("the first call changed the state: %t, but storesNothing is %t", changed, c.storesNothing)
	}
	r.run(c.between...)

	want := r.state()
	secondReply := r.send(write)
	got := r.state()
	if c.logsEachCall {
		got = slices.Compact(got)
	}

	if !slices.Equal(got, want) {
		r.t.Errorf("the resend changed the state to\n%s\nfrom\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}

	isReplayed := proto.Equal(secondReply, firstReply)
	if c.erases {
		first, second := firstReply.(*nodev1.KnowledgeBaseReply), secondReply.(*nodev1.KnowledgeBaseReply)
		isReplayed = second.GetRevision() == first.GetRevision() && !strings.Contains(second.String(), "a.txt")
	}
	if resendPolicy(write) == grain.ResendWithKey && !isReplayed {
		r.t.Errorf("the resend got %v, want %v", secondReply, firstReply)
	}
}

func parseCall(t *testing.T, text string) proto.Message {
	t.Helper()
	kind, operation, _ := strings.Cut(text, ".")
	call := newCall(kind)
	if err := prototext.Unmarshal([]byte(operation), call); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return call
}

// expand returns the value of a variable in a call.
func (r *resendEnv) expand(variable string) string {
	notes := r.kb("notes")
	switch variable {
	case "source": // a new upload
		return prototext.Format(notes.upload(page("uploaded", 1)))
	case "uid":
		return r.send(r.parse(`kb.get {}`)).(*nodev1.KnowledgeBaseReply).GetKnowledgeBase().GetUid()
	case "feedback": // the events of the feedback of "tester"
		found := notes.must(r.parse(`kb.find_feedback {user: "tester"}`).(*nodev1.KnowledgeBaseCall))
		return prototext.Format(&nodev1.EraseFeedback{Events: found.GetFoundFeedback().GetEvents()})
	case "backup": // of an empty tenant
		state, err := tenancy.New(tenant, "").Freeze()()
		if err != nil {
			r.t.Fatal(err)
		}
		return strconv.Quote(string(state))
	case "file":
		return r.file
	case "attempt":
		attempt, _ := r.attempt.Load().(string)
		return attempt
	case "tomorrow":
		return fmt.Sprintf("{seconds: %d}", time.Now().Add(24*time.Hour).Unix())
	}
	r.t.Fatalf("unknown variable %q", variable)
	return ""
}

func (r *resendEnv) parse(text string) proto.Message {
	call := parseCall(r.t, os.Expand(text, r.expand))
	setHeader(call, "")
	return call
}

// run sends calls without keys, and lets the work that each starts finish.
func (r *resendEnv) run(calls ...string) {
	for _, text := range calls {
		r.send(r.parse(text))
		r.settle()
	}
}

func (r *resendEnv) settle() {
	time.Sleep(5 * time.Second)
	synctest.Wait()
}

// send sends a call that must succeed.
func (r *resendEnv) send(call proto.Message) proto.Message {
	kind, id := grain.KindTenant, tenant
	if _, ok := call.(*nodev1.KnowledgeBaseCall); ok {
		kind, id = grain.KindKB, "notes"
	}

	reply, err := r.ask(r.t.Context(), kind, id, call)
	if err != nil {
		r.t.Fatalf("%v: %v", call, err)
	}
	if e := reply.(interface{ GetError() *nodev1.Error }).GetError(); e != nil {
		r.t.Fatalf("%v: %v", call, e)
	}
	return reply
}

// state lists what the two grains have stored: events, counters, drafts and receipts.
func (r *resendEnv) state() []string {
	synctest.Wait()
	ctx := r.t.Context()
	var lines []string

	for _, id := range []storeapi.Identity{{Kind: grain.KindTenant, Tenant: tenant, ID: tenant}, identity("notes")} {
		events, err := r.store.Events(ctx, id, 0, 1000)
		if err != nil {
			r.t.Fatal(err)
		}
		for _, e := range events {
			lines = append(lines, e.Type+" "+string(e.Data))
		}

		counters, err := r.store.Counters(ctx, id) // they include the tenant's list of drafts
		if err != nil {
			r.t.Fatal(err)
		}
		lines = append(lines, fmt.Sprint(id.Kind, " counters ", counters))
	}

	receipts, err := r.store.Receipts(ctx, storeapi.ReceiptQuery{Tenant: tenant, Limit: 100})
	if err != nil {
		r.t.Fatal(err)
	}
	return append(lines, fmt.Sprint("receipts ", receipts))
}

// interceptSync holds back the items of a connector's run, so that a case can send one in its place.
func (r *resendEnv) interceptSync(next grain.Asker) grain.Asker { return syncInterceptor{next, r} }

type syncInterceptor struct {
	next grain.Asker
	env  *resendEnv
}

func (s syncInterceptor) Ask(ctx context.Context, kind, tenant, id string, m proto.Message) (proto.Message, error) {
	call, _ := m.(*nodev1.KnowledgeBaseCall)
	if call.GetSyncItem() == nil {
		return s.next.Ask(ctx, kind, tenant, id, m)
	}

	s.env.attempt.Store(call.GetSyncItem().GetAttempt())
	<-ctx.Done()
	return nil, ctx.Err()
}
