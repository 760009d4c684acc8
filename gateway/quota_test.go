package gateway_test

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/tenant"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// fakeLimiter counts calls, up to a limit.
type fakeLimiter struct {
	mu    sync.Mutex
	used  map[string]int64
	base  int64
	limit int64
	fail  error

	opened []*account // in the order of their opening
}

// account is one tenant's account in a fakeLimiter.
type account struct {
	*fakeLimiter
	tenant string
	kind   tenant.Meter
	ended  atomic.Bool
}

func (m *fakeLimiter) Account(tenant string, k tenant.Meter) caller.Account {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.opened = append(m.opened, &account{fakeLimiter: m, tenant: tenant, kind: k})
	return m.opened[len(m.opened)-1]
}

func (a *account) Ended() bool { return a.ended.Load() }

func (a *account) Take(context.Context) (tenant.TokenState, error) {
	m, tenantID := a.fakeLimiter, a.tenant
	m.mu.Lock()
	defer m.mu.Unlock()
	if a.kind != tenant.MeterCalls || m.fail != nil {
		return tenant.TokenState{}, m.fail
	}
	s := tenant.TokenState{Base: m.base, Reset: 90*time.Second - time.Millisecond}
	if m.used[tenantID] >= m.limit {
		return s, apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonCallLimit,
			"The limit of %d API calls an hour is reached.", m.base).After(1500 * time.Millisecond)
	}
	m.used[tenantID]++
	s.Remaining = m.limit - m.used[tenantID]
	return s, nil
}

func (a *account) TakeForEndUser(ctx context.Context) (tenant.TokenState, error) { return a.Take(ctx) }

func (m *fakeLimiter) of(tenant string) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.used[tenant]
}

func withRateLimit(t *testing.T, base, limit int64) (*testEnv, *fakeLimiter) {
	m := &fakeLimiter{used: map[string]int64{}, base: base, limit: limit}
	env := start(t, func(c *gateway.Config) { c.Meters = m })
	env.grains.answer(knowledgeBaseReply("handbook", 1))
	return env, m
}

func TestEveryCallCountsWhateverItsOutcome_B4(t *testing.T) {
	env, m := withRateLimit(t, 1000, 1000)
	viewer := env.token("viewer")
	counts := func(what string, by int64, do func()) {
		t.Helper()
		before := m.of("acme")
		if do(); m.of("acme") != before+by {
			t.Errorf("%s: counted %d times, want %d", what, m.of("acme")-before, by)
		}
	}
	get := getKB + `?encoding=json&connect=v1&message=%7B%22name%22%3A%22handbook%22%7D`
	var tag string
	counts("a read", 1, func() {
		res, body := env.do(http.MethodGet, get, "", "Authorization", "Bearer "+viewer)
		if tag = res.Header.Get("ETag"); res.StatusCode != 200 {
			t.Fatal(res.Status, body)
		}
	})
	counts("one that answers 304", 1, func() {
		if res, _ := env.do(
			http.MethodGet,
			get,
			"",
			"Authorization",
			"Bearer "+viewer,
			"If-None-Match",
			tag,
		); res.StatusCode != 304 ||
			res.Header.Get("RateLimit") == "" {
			t.Fatal(res.Status, res.Header)
		}
	})
	counts("a request that is not valid", 1, func() { env.post(viewer, getKB, `{"nonsense":1}`) })
	counts("one without the role", 1, func() {
		if res, body := env.post(
			viewer,
			"/granary.v1.KnowledgeBaseService/DeleteKnowledgeBase",
			`{"name":"handbook"}`,
		); res.StatusCode != 403 ||
			res.Header.Get("RateLimit") == "" {
			t.Fatal(res.Status, body, res.Header)
		}
	})
	counts("a method that does not exist", 1, func() { env.post(viewer, "/granary.v1.TenantService/Nothing", `{}`) })
	counts("one of nobody", 0, func() {
		if res, _ := env.post(
			"rubbish",
			getKB,
			`{"name":"handbook"}`,
		); res.StatusCode != 401 ||
			res.Header.Get("RateLimit") != "" {
			t.Fatal(res.Status, res.Header)
		}
	})
	counts("health", 0, func() { env.do(http.MethodGet, "/health", "") })
	counts("an operator's", 0, func() { env.post(env.operatorToken(), "/granary.v1.ClusterService/ListNodes", `{}`) })
	counts("a stream, when it opens", 1, func() {
		env.grains.fail(apierror.Errorf(apierror.CodeNotFound, apierror.ReasonKnowledgeBaseNotFound, "gone"))
		s, err := granaryv1connect.NewEventServiceClient(
			env.client(viewer),
		).WatchEvents(
			t.Context(),
			&v1.WatchEventsRequest{KnowledgeBase: "handbook"},
		)
		if err == nil {
			_, err = s.Receive()
			_ = s.Close()
		}
		if connect.CodeOf(err) != connect.CodeNotFound {
			t.Error(err)
		}
	})
}

func TestACallerIsCountedWithoutALookUpUntilTheAccountEnds_B4(t *testing.T) {
	env, m := withRateLimit(t, 1000, 1000)
	ada, eve := env.token("editor"), env.tokenOf("umbrella", "eve", "editor") // end users have further accounts
	for range 3 {
		env.post(ada, getKB, `{"name":"handbook"}`)
		env.post(eve, getKB, `{"name":"handbook"}`)
	}
	m.mu.Lock()
	opened := slices.Clone(m.opened)
	m.mu.Unlock()
	if len(opened) != 2 || opened[0].tenant != "acme" || opened[1].tenant != "umbrella" {
		t.Fatalf("%d accounts", len(opened))
	}
	opened[0].ended.Store(true)
	env.post(ada, getKB, `{"name":"handbook"}`)
	env.post(eve, getKB, `{"name":"handbook"}`)
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.opened) != 3 || m.opened[2].tenant != "acme" || m.used["acme"] != 4 || m.used["umbrella"] != 4 {
		t.Errorf("%d accounts, used %v", len(m.opened), m.used)
	}
}

func TestRateLimitHeaders_B4(t *testing.T) {
	env, _ := withRateLimit(t, 1000, 1500)
	check := func(res *http.Response, left string) {
		t.Helper()
		if got := res.Header.Get("RateLimit-Policy"); got != `"calls";q=1000;w=3600` {
			t.Errorf("RateLimit-Policy: %s", got)
		}
		if got := res.Header.Get("RateLimit"); got != `"calls";r=`+left+`;t=90` {
			t.Errorf("RateLimit: %s", got)
		}
	}
	for range 500 { // saved tokens above the policy's limit are not shown
		res, _ := env.post(env.token("editor"), getKB, `{"name":"handbook"}`)
		check(res, "1000")
	}
	res, _ := env.post(env.token("editor"), getKB, `{"name":"handbook"}`)
	check(res, "999")
	res, _ = env.post(env.token("viewer"), getKB, `{"name":"handbook"}`)
	if got := res.Header.Get(
		"RateLimit-Policy",
	) + " " + res.Header.Get(
		"RateLimit",
	); got != `"calls";q=900;w=3600 "calls";r=898;t=90` {
		t.Errorf("a viewer is shown %s, not the share of end users", got)
	}
	res, _ = env.do(
		http.MethodOptions,
		getKB,
		"",
		"Origin",
		"https://console.example.com",
		"Access-Control-Request-Method",
		"POST",
	)
	if res.Header.Get("RateLimit") != "" {
		t.Error("a preflight counts")
	}
	open := start(t, func(c *gateway.Config) {
		c.AllowedOrigins = []string{"https://console.example.com"}
		c.Meters = &fakeLimiter{used: map[string]int64{}, base: settings.Unlimited, limit: settings.Unlimited}
	})
	open.grains.answer(knowledgeBaseReply("handbook", 1))
	res, _ = open.post(open.token("viewer"), getKB, `{"name":"handbook"}`, "Origin", "https://console.example.com")
	if exposed := res.Header.Get("Access-Control-Expose-Headers"); !strings.Contains(exposed,
		"RateLimit, RateLimit-Policy") {
		t.Errorf("pages may read %s", exposed)
	}
	if res.Header.Get("RateLimit") != "" || res.StatusCode != 200 {
		t.Errorf("without a limit: %v", res.Header)
	}
}

func TestAtTheLimitClientsGetRetryAfter_B4(t *testing.T) {
	env, m := withRateLimit(t, 2, 2)
	token := env.token("viewer")
	env.post(token, getKB, `{"name":"handbook"}`)
	env.post(token, getKB, `{"name":"handbook"}`)
	asked := len(env.grains.all())
	res, body := env.post(token, getKB, `{"name":"handbook"}`)
	if res.StatusCode != 429 || res.Header.Get("Retry-After") != "2" ||
		res.Header.Get("RateLimit") != `"calls";r=0;t=90` ||
		len(env.grains.all()) != asked {
		t.Fatalf("%s %s %v", res.Status, body, res.Header)
	}
	var e struct {
		Code    string
		Details []struct {
			Type  string
			Debug json.RawMessage
		}
	}
	if err := json.Unmarshal([]byte(body), &e); err != nil || e.Code != "resource_exhausted" {
		t.Fatal(body)
	}
	for _, want := range []string{"google.rpc.ErrorInfo", "google.rpc.QuotaFailure", "google.rpc.RetryInfo", apierror.ReasonCallLimit, "tenants/acme", "1.500s"} {
		if !strings.Contains(body, want) {
			t.Errorf("%s is missing in %s", want, body)
		}
	}
	// Other tenants have their own limits.
	if res, _ := env.post(
		env.tokenOf("umbrella", "eve", "viewer"),
		getKB,
		`{"name":"handbook"}`,
	); res.StatusCode != 200 {
		t.Error(res.Status)
	}
	// gRPC clients get the same error.
	_, err := granaryv1connect.NewKnowledgeBaseServiceClient(
		env.client(token),
	).GetKnowledgeBase(
		t.Context(),
		&v1.GetKnowledgeBaseRequest{Name: "handbook"},
	)
	if connect.CodeOf(err) != connect.CodeResourceExhausted {
		t.Error(err)
	}
	m.mu.Lock()
	m.fail = apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, "away").After(time.Second)
	m.mu.Unlock()
	if res, body := env.post(
		token,
		getKB,
		`{"name":"handbook"}`,
	); res.StatusCode != 503 || res.Header.Get("Retry-After") != "1" ||
		res.Header.Get("RateLimit") != "" {
		t.Errorf("%s %s", res.Status, body)
	}
}

// uncounted maps the RPCs that a tenant at its limit may still call to a request.
var uncounted = map[string]string{
	"TenantService/GetTenant":           `{}`,
	"TenantService/GetUsage":            `{}`,
	"AppService/ListConnectedApps":      `{}`,
	"AppService/DisconnectApp":          `{"name":"a"}`,
	"AccessService/WhoAmI":              `{}`,
	"AccessService/ListApiKeys":         `{}`,
	"AccessService/GetApiKey":           `{"name":"aaaaaaaaaaaaaaaa"}`,
	"AccessService/RevokeApiKey":        `{"name":"aaaaaaaaaaaaaaaa"}`,
	"AccessService/ListRoleBindings":    `{}`,
	"AccessService/RemoveRoleBinding":   `{"subject":"bob"}`,
	"MemberService/ListMembers":         `{}`,
	"MemberService/GetMember":           `{"name":"ada@example.com"}`,
	"MemberService/ResetMemberPassword": `{"name":"ada@example.com"}`,
	"MemberService/DeleteMember":        `{"name":"ada@example.com"}`,
	"AccountService/GetAccount":         `{}`,
	"AccountService/RevokeSessions":     `{"others":true}`,

	"ProvisioningService/ListScimResources":  `{}`,
	"ProvisioningService/PutScimResource":    `{"resource":{"uniqueName":"ada"}}`,
	"ProvisioningService/DeleteScimResource": `{"name":"a"}`,
}

func TestAtTheLimitATenantCanReadUsageAndRevoke_B4(t *testing.T) {
	env, m := withRateLimit(t, 1, 0)
	env.grains.fail(apierror.Errorf(apierror.CodeAborted, "REACHED", "the grain was reached"))
	for procedure, body := range unaryMethods(t) {
		if isOperatorMethod(procedure) {
			continue
		}
		free, want := uncounted[strings.TrimPrefix(procedure, "/granary.v1.")], 429
		if free != "" {
			body, want = free, 409
		}
		if strings.HasSuffix(procedure, "/WhoAmI") {
			want = 200
		}
		if res, out := env.post(
			env.token("admin"),
			procedure,
			body,
		); res.StatusCode != want ||
			(free != "") != (res.Header.Get("RateLimit") == "") {
			t.Errorf("%s at the limit: %d %s %v", procedure, res.StatusCode, out, res.Header)
		}
	}
	if m.of("acme") != 0 {
		t.Errorf("%d calls are counted", m.of("acme"))
	}
}

func TestUncountedCallsHaveTheirOwnLimit_B4(t *testing.T) {
	env, m := withRateLimit(t, 1000, 2)
	env.grains.fail(apierror.Errorf(apierror.CodeAborted, "REACHED", "the grain was reached"))
	const most = 30 // the burst; on a slow machine, one more may accrue in 2 s
	eve, refused := env.tokenOf("acme", "eve", "viewer"), 0
	for range 2 * most {
		if res, _ := env.post(eve, "/granary.v1.AccessService/WhoAmI", `{}`); res.StatusCode == 429 {
			refused++
		} else if res.StatusCode != 200 {
			t.Fatal(res.Status)
		}
	}
	if m.of("acme") != 2 || refused == 0 || refused > most-2 {
		t.Errorf("of %d calls %d are counted and %d refused", 2*most, m.of("acme"), refused)
	}
	// An admin can still identify and revoke her credential.
	for _, procedure := range []string{"AccessService/ListApiKeys", "AccessService/RevokeApiKey"} {
		if res, out := env.post(
			env.token("admin"),
			"/granary.v1."+procedure,
			uncounted[procedure],
		); res.StatusCode != 409 {
			t.Errorf("%s beside a flood: %d %s", procedure, res.StatusCode, out)
		}
	}
	for range 2 * most { // calls that are denied for their role are limited too
		env.post(
			env.tokenOf("acme", "bob", "viewer"),
			"/granary.v1.AccessService/RevokeApiKey",
			uncounted["AccessService/RevokeApiKey"],
		)
	}
	bob := env.tokenOf("acme", "bob", "viewer")
	res, _ := env.post(bob, "/granary.v1.AccessService/WhoAmI", `{}`)
	if res.StatusCode == 200 { // another token may just have accrued
		res, _ = env.post(bob, "/granary.v1.AccessService/WhoAmI", `{}`)
	}
	if res.StatusCode != 429 {
		t.Errorf("after a flood: %d", res.StatusCode)
	}
}
