//go:build unix

package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/testkit/testsize"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// revocationScenario is a fault during which access is revoked. The second node owns the tenants, and the
// first gets the commands.
type revocationScenario struct {
	name   string
	freeze int           // the node that is frozen meanwhile; 0: none
	awake  time.Duration // it resumes this long after the last acknowledgement
	kill   bool          // the owner is killed right after that
}

// B1, E5: a revocation applies on every node. No call that starts more than a second after the
// acknowledgement succeeds, even if the owner dies or a node was frozen. No open stream shows an event that
// was committed after that second.
func TestClusterRevokesAccessWithinASecond_B1_E5(t *testing.T) {
	testsize.Long(t)
	runInParallel(t)
	c := newCluster(t, clusterOptions{nodes: 3, seed: 1})
	r := newRevocations(t, c)
	for i, h := range []revocationScenario{
		{name: "in calm"},
		{name: "another node stands still for a moment", freeze: 3, awake: 1200 * time.Millisecond},
		{name: "another node stands still for long", freeze: 3, awake: 5 * time.Second},
		{name: "the owner stands still", freeze: 2, awake: 2 * time.Second},
		{name: "the owner is killed after it", kill: true},
	} {
		t.Run(h.name, func(t *testing.T) { r.run(t, i+1, h) })
	}
}

type revocations struct {
	cluster   *cluster
	authority *auth.Authority
	operator  string
	one, two  []http.RoundTripper // of each node
}

func newRevocations(t *testing.T, c *cluster) *revocations {
	t.Helper()
	r := &revocations{cluster: c, authority: c.authority(t)}
	token, err := r.authority.IssueOperator(auth.OperatorGrant{Subject: "olga"})
	if err != nil {
		t.Fatal(err)
	}
	r.operator = token.Reveal()
	for range c.members {
		one := &http.Transport{MaxIdleConnsPerHost: 64}
		two := &http.Transport{Protocols: new(http.Protocols)}
		two.Protocols.SetUnencryptedHTTP2(true)
		t.Cleanup(one.CloseIdleConnections)
		t.Cleanup(two.CloseIdleConnections)
		r.one, r.two = append(r.one, one), append(r.two, two)
	}
	return r
}

// authority signs tokens as the cluster's development key does.
func (c *cluster) authority(t *testing.T) *auth.Authority {
	t.Helper()
	path := filepath.Join(c.dir, "key")
	if err := os.WriteFile(path, c.signingKey(t), 0o600); err != nil {
		t.Fatal(err)
	}
	a, err := auth.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// revocation is a credential, and the action that revokes it.
type revocation struct {
	what, tenant, token string
	wantReason          string // the reason that its holder gets afterwards
	revoke              func(ctx context.Context) error
	at                  time.Time // when that was acknowledged
	probers             []*accessProber
}

func (r *revocations) token(t *testing.T, tenant, subject string, roles ...string) string {
	t.Helper()
	token, err := r.authority.Issue(auth.Grant{Tenant: tenant, Subject: subject, Roles: roles})
	if err != nil {
		t.Fatal(err)
	}
	return token.Reveal()
}

// callNode retries a request on one node until it gets a response. Writes have an idempotency key, except
// CreateApiKey, whose repeated response would lack the secret.
func (r *revocations) callNode(ctx context.Context, node int, token, method string, req, res proto.Message) error {
	c := r.cluster.client(tenant{token: token}, nil, &leaks{})
	defer c.close()
	id, keyed := rand.Text(), !strings.Contains(method, "/Get") && method != "AccessService/CreateApiKey"
	for {
		one, cancel := context.WithTimeout(ctx, 5*time.Second)
		got := c.send(one, node, method, id, keyed, req, res)
		cancel()
		switch v := got.verdict(); {
		case v == verdictOK:
			return nil
		case ctx.Err() != nil || v == verdictRefused || v == verdictBroken:
			return fmt.Errorf("%s at node %d: %v %s", method, node+1, got.err, got.answer)
		}
		sleep(ctx, 50*time.Millisecond)
	}
}

// key makes an API key that may read all of a tenant.
func (r *revocations) key(
	ctx context.Context,
	t *testing.T,
	admin string,
	expires *timestamppb.Timestamp,
) (id, secret string) {
	t.Helper()
	made := &v1.CreateApiKeyResponse{}
	if err := r.callNode(
		ctx,
		0,
		admin,
		"AccessService/CreateApiKey",
		&v1.CreateApiKeyRequest{Grants: []*v1.AccessGrant{{Role: caller.RoleViewer}}, ExpireTime: expires},
		made,
	); err != nil {
		t.Fatal(err)
	}
	return made.GetApiKey().GetName(), made.GetSecret()
}

// keyLife is short enough for a key to expire within a scenario.
const keyLife = 4 * time.Second

// expiring returns an API key that expires instead of being revoked.
func (r *revocations) expiring(ctx context.Context, t *testing.T, tenant string, life time.Duration) *revocation {
	t.Helper()
	end := time.Now().Add(life)
	_, secret := r.key(ctx, t, r.token(t, tenant, "ada", caller.RoleAdmin), timestamppb.New(end))
	return &revocation{what: "a key expires", tenant: tenant, token: secret, wantReason: "UNAUTHENTICATED", at: end}
}

// createCredentials makes three tenants with a knowledge base each, and the credentials.
func (r *revocations) createCredentials(ctx context.Context, t *testing.T, round int) []*revocation {
	t.Helper()
	stays, stops, goes := fmt.Sprintf("stays-%d", round), fmt.Sprintf("stops-%d", round), fmt.Sprintf("goes-%d", round)
	admins := make(map[string]string)
	for _, name := range []string{stays, stops, goes} {
		admins[name] = r.token(t, name, "ada", caller.RoleAdmin)
		if err := r.callNode(
			ctx,
			0,
			admins[name],
			"KnowledgeBaseService/CreateKnowledgeBase",
			&v1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "box"},
			&v1.CreateKnowledgeBaseResponse{},
		); err != nil {
			t.Fatal(err)
		}
		r.moveTo(ctx, t, name, 1)
	}
	if err := r.callNode(
		ctx,
		0,
		admins[stays],
		"AccessService/SetRoleBinding",
		&v1.SetRoleBindingRequest{Binding: &v1.RoleBinding{Subject: "bob",
			Grant: &v1.AccessGrant{Role: caller.RoleViewer}}},
		&v1.SetRoleBindingResponse{},
	); err != nil {
		t.Fatal(err)
	}
	revoked, secret := r.key(ctx, t, admins[stays], nil)
	_, other := r.key(ctx, t, admins[stops], nil)
	ask := func(token, method string, req, res proto.Message) func(context.Context) error {
		return func(ctx context.Context) error { return r.callNode(ctx, 0, token, method, req, res) }
	}
	suspend := sync.OnceValue(func() error {
		return ask(
			r.operator,
			"TenantAdminService/SuspendTenant",
			&v1.SuspendTenantRequest{Name: stops},
			&v1.SuspendTenantResponse{},
		)(
			ctx,
		)
	})
	return []*revocation{
		{
			what:       "a key is revoked",
			tenant:     stays,
			token:      secret,
			wantReason: "UNAUTHENTICATED",
			revoke: ask(
				admins[stays],
				"AccessService/RevokeApiKey",
				&v1.RevokeApiKeyRequest{Name: revoked},
				&emptypb.Empty{},
			),
		},
		r.expiring(ctx, t, stays, keyLife),
		{
			what:       "a role is taken",
			tenant:     stays,
			token:      r.token(t, stays, "bob"),
			wantReason: "PERMISSION_DENIED",
			revoke: ask(
				admins[stays],
				"AccessService/RemoveRoleBinding",
				&v1.RemoveRoleBindingRequest{Subject: "bob"},
				&emptypb.Empty{},
			),
		},
		{
			what:       "a tenant is suspended, token",
			tenant:     stops,
			token:      admins[stops],
			wantReason: "TENANT_SUSPENDED",
			revoke:     func(context.Context) error { return suspend() },
		},
		{
			what:       "a tenant is suspended, key",
			tenant:     stops,
			token:      other,
			wantReason: "TENANT_SUSPENDED",
			revoke:     func(context.Context) error { return suspend() },
		},
		{
			what:       "a tenant is deleted",
			tenant:     goes,
			token:      admins[goes],
			wantReason: "TENANT_DELETED",
			revoke: ask(
				r.operator,
				"TenantAdminService/DeleteTenant",
				&v1.DeleteTenantRequest{Name: goes},
				&v1.DeleteTenantResponse{},
			),
		},
	}
}

// moveTo has an operator move a tenant to a node, and waits until it is there.
func (r *revocations) moveTo(ctx context.Context, t *testing.T, tenant string, node int) {
	t.Helper()
	pool, err := r.cluster.connect(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	to := r.cluster.members[node]
	for {
		out, err := exec.CommandContext(
			ctx,
			binary,
			"cluster",
			"relocate",
			tenant,
			"--to",
			to.name,
			"--data",
			to.data,
			"--server",
			"http://"+to.api,
		).CombinedOutput()
		if err == nil {
			break
		}
		if ctx.Err() != nil {
			t.Fatalf("%s does not come to %s: %v, %s", tenant, to.name, err, out)
		}
		sleep(ctx, 200*time.Millisecond) // partitions are moving
	}
	token := r.token(t, tenant, "ada", caller.RoleAdmin)
	for elsewhere := 1; elsewhere > 0; sleep(ctx, 50*time.Millisecond) {
		err := r.callNode(
			ctx,
			0,
			token,
			"KnowledgeBaseService/GetKnowledgeBase",
			&v1.GetKnowledgeBaseRequest{Name: "knowledgeBases/box"},
			&v1.GetKnowledgeBaseResponse{},
		)
		if err == nil {
			err = pool.QueryRow(ctx, "SELECT count(*) FROM owner WHERE tenant = $1 AND node NOT LIKE $2",
				tenant, to.name+"#%").Scan(&elsewhere)
		}
		if err != nil {
			t.Fatalf("%s does not come to %s: %v", tenant, to.name, err)
		}
	}
}

func (r *revocations) run(t *testing.T, round int, h revocationScenario) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	taken := r.createCredentials(ctx, t, round)
	stop := make(chan struct{})
	var running sync.WaitGroup
	knock := func(k *revocation) {
		for n := range r.cluster.members {
			p := r.cluster.newKnocker(n, k.token, "box", r.one[n], r.two[n])
			k.probers = append(k.probers, p)
			running.Go(func() { p.run(ctx, stop) })
		}
	}
	running.Go(func() { r.write(ctx, taken[0].tenant, stop) })
	end := sync.OnceFunc(func() { close(stop); running.Wait() })
	defer end()
	r.awaitAccepted(ctx, t, taken, knock)
	if h.freeze > 0 {
		if _, err := r.cluster.members[h.freeze-1].signal(syscall.SIGSTOP, false); err != nil {
			t.Fatal(err)
		}
		defer func() { _, _ = r.cluster.members[h.freeze-1].signal(syscall.SIGCONT, false) }()
	}
	r.revokeAll(ctx, t, taken)
	if h.kill {
		if err := r.cluster.members[1].kill(); err != nil {
			t.Fatal(err)
		}
	}
	if h.freeze > 0 {
		sleep(ctx, h.awake)
		if _, err := r.cluster.members[h.freeze-1].signal(syscall.SIGCONT, false); err != nil {
			t.Fatal(err)
		}
	}
	if h.kill {
		sleep(ctx, 3*time.Second)
		if err := r.cluster.members[1].start(); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.cluster.heal(ctx); err != nil {
		t.Fatal(err)
	}
	r.await(ctx, t, taken)
	end()
	for _, k := range taken {
		r.report(t, k)
	}
}

// awaitAccepted starts the probers, and waits until every node has accepted each credential. A key that
// expires before that proves nothing, and is replaced with a longer-lived one.
func (r *revocations) awaitAccepted(ctx context.Context, t *testing.T, taken []*revocation, knock func(*revocation)) {
	t.Helper()
	for _, k := range taken {
		knock(k)
	}
	sleep(ctx, 1500*time.Millisecond) // long enough for every access method
	for i, k := range taken {
		for life := keyLife; slices.ContainsFunc(k.probers, (*accessProber).neverAccepted); sleep(ctx, 20*time.Millisecond) {
			if ctx.Err() != nil {
				t.Fatalf("%s: not every node lets a call through before", k.what)
			}
			if k.revoke == nil && time.Now().After(k.at) {
				life *= 2
				k = r.expiring(ctx, t, k.tenant, life)
				knock(k)
			}
		}
		taken[i] = k
	}
}

// revokeAll revokes all credentials concurrently.
func (r *revocations) revokeAll(ctx context.Context, t *testing.T, taken []*revocation) {
	t.Helper()
	var acks sync.WaitGroup
	for _, k := range taken {
		if k.revoke == nil {
			continue
		}
		acks.Go(func() {
			if err := k.revoke(ctx); err != nil {
				t.Errorf("%s: %v", k.what, err)
			}
			k.at = time.Now()
		})
	}
	acks.Wait()
}

// write keeps a knowledge base busy with events.
func (r *revocations) write(ctx context.Context, tenant string, stop <-chan struct{}) {
	token, err := r.authority.Issue(auth.Grant{Tenant: tenant, Subject: "ada", Roles: []string{caller.RoleAdmin}})
	if err != nil {
		return
	}
	for i := 0; ctx.Err() == nil; i++ {
		select {
		case <-stop:
			return
		case <-time.After(pace(probeInterval)):
		}
		_ = r.callNode(
			ctx,
			0,
			token.Reveal(),
			"KnowledgeBaseService/UpdateKnowledgeBase",
			&v1.UpdateKnowledgeBaseRequest{
				KnowledgeBase: &v1.KnowledgeBase{Name: "knowledgeBases/box", Description: fmt.Sprint(i)},
				UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{"description"}}},
			&v1.UpdateKnowledgeBaseResponse{},
		)
	}
}

// await waits until all nodes reject all credentials with all methods.
func (r *revocations) await(ctx context.Context, t *testing.T, taken []*revocation) {
	t.Helper()
	for deadline := time.Now().Add(40 * time.Second); ; sleep(ctx, 50*time.Millisecond) {
		var open []string
		for _, k := range taken {
			for _, p := range k.probers {
				if !p.rejectedEverywhere(k.wantReason, k.at) {
					open = append(open, fmt.Sprintf("%s, node %d: last %s", k.what, p.node+1, p.last()))
				}
			}
		}
		if len(open) == 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Errorf("not refused:\n%s", strings.Join(open, "\n"))
			return
		}
	}
}

func (r *revocations) report(t *testing.T, k *revocation) {
	t.Helper()
	var text []string
	for _, p := range k.probers {
		longest, shown, stream := p.check(t, k.what, k.at)
		text = append(text, fmt.Sprintf("node %d: last call %d ms, last event %d ms, stream ended %d ms", p.node+1,
			longest.Milliseconds(), shown.Milliseconds(), stream.Milliseconds()))
	}
	t.Logf("%s, from the acknowledgement: %s", k.what, strings.Join(text, "; "))
}
