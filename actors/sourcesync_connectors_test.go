package actors_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	driveName   = "knowledgeBases/notes/connectors/drive"
	driveGroups = "connector/notes/drive/"
)

var errOutage = connector.Errorf(connector.Unavailable, "the page failed")

func (c *client) connect(password string) error {
	_, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_CreateConnector{CreateConnector: &granaryv1.CreateConnectorRequest{
				ConnectorId: "drive", Connector: &granaryv1.Connector{
					Type:     "drive",
					Settings: map[string]string{"url": "https://drive.example.com", "password": password},
				}}},
		},
	)
	return err
}

func (env *testEnv) connected() *client {
	env.t.Helper()
	c := env.createKB("notes")
	if err := c.connect("hunter2"); err != nil {
		env.t.Fatal(err)
	}
	return c
}

func (c *client) must(m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	c.t.Helper()
	r, err := c.call(m)
	if err != nil {
		c.t.Fatal(err)
	}
	return r
}

func (c *client) connector() *granaryv1.Connector {
	c.t.Helper()
	return c.must(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_GetConnector{
				GetConnector: &granaryv1.GetConnectorRequest{Name: driveName},
			},
		},
	).GetConnector()
}

func (c *client) reconfigure(to *granaryv1.Connector, path string) error {
	to.Name = driveName
	_, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_UpdateConnector{UpdateConnector: &granaryv1.UpdateConnectorRequest{
				Connector: to, UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{path}}}},
		},
	)
	return err
}

func (c *client) beginRun(force, incremental bool) {
	c.t.Helper()
	c.must(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_RunConnector{
				RunConnector: &granaryv1.RunConnectorRequest{Name: driveName, Force: force, Incremental: incremental},
			},
		},
	)
}

func (c *client) awaitRun() *granaryv1.ConnectorRun {
	c.t.Helper()
	for range 600 {
		synctest.Wait()
		if r := c.connector().GetLastRun(); r.GetEndTime() != nil {
			return r
		}
		time.Sleep(5 * time.Second)
	}
	c.t.Fatal("the run does not end")
	return nil
}

func (c *client) run(force, incremental bool) *granaryv1.ConnectorRun {
	c.t.Helper()
	c.beginRun(force, incremental)
	return c.awaitRun()
}

// mirrored describes the documents by the ids of their items.
func (c *client) mirrored() map[string]string {
	c.t.Helper()
	out := make(map[string]string)
	for _, d := range c.documents() {
		rule := c.must(
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_GetAccessRule{
					GetAccessRule: &granaryv1.GetAccessRuleRequest{Id: d.GetAccess().GetId()},
				},
			},
		)
		var readers string
		for _, list := range rule.GetAccessRule().GetAllow() {
			readers += strings.ReplaceAll(fmt.Sprint(list.GetPrincipals()), driveGroups, "")
		}
		out[strings.TrimPrefix(d.GetOrigin(), "connector://drive/")] = fmt.Sprint(d.GetDisplayName(), " ",
			d.GetSourceUrl(), " ", d.GetSha256(), " ", readers)
	}
	return out
}

// members returns the direct members of a source's group in the directory.
func (env *testEnv) members(group string) string {
	r := env.tenantCall(
		&nodev1.TenantCall{
			Operation: &nodev1.TenantCall_ListGroupMembers{
				ListGroupMembers: &granaryv1.ListGroupMembersRequest{Group: driveGroups + group},
			},
		},
	)
	return strings.ReplaceAll(strings.Join(r.GetGroupMembers().GetMembers(), " "), driveGroups, "")
}

func (c *client) wantMirror(when string) {
	c.t.Helper()
	d, want := c.env.drive, make(map[string]string)
	for id, f := range d.files {
		want[id] = fmt.Sprintf("%s https://drive.example.com/%s %x %v",
			f.path, f.path, sha256.Sum256([]byte(f.text)), f.readers)
		for queue := slices.Clone(f.readers); len(queue) > 0; queue = queue[1:] {
			if group, ok := strings.CutPrefix(queue[0], "group:"); ok {
				queue = append(queue, d.groups[group]...)
				if c.env.members(group) != strings.Join(d.groups[group], " ") {
					c.t.Fatalf("%s: group %s has %q, want %q", when, group, c.env.members(group), d.groups[group])
				}
			}
		}
	}
	if got := c.mirrored(); !maps.Equal(got, want) {
		c.t.Fatalf("%s: documents\n%v, want\n%v", when, got, want)
	}
}

// mutate makes one random change to the source.
func (d *fakeDrive) mutate(r *rand.Rand) {
	id := strconv.Itoa(r.IntN(10))
	readers := [][]string{{"everyone"}, {"user:ann"}, {"group:ops"}, {"group:all", "user:bob"}, {}}[r.IntN(5)]
	if r.IntN(30) == 0 { // rare, because no run is incremental while permissions are unreadable
		readers = nil
	}
	f, exists := d.files[id]
	switch n := r.IntN(6); {
	case !exists:
		f = driveFile{path: id + ".txt", text: fmt.Sprint("text ", r.Int()), readers: readers}
	case n == 0:
		d.remove(id)
		return
	case n == 1:
		f.text = fmt.Sprint("text ", r.Int())
	case n == 2:
		f.path = fmt.Sprintf("folder%d/%d.txt", r.IntN(3), r.IntN(3)) // paths may collide
	case n == 3:
		f.readers = readers
	case n == 4:
		f.text, f.readers = fmt.Sprint("text ", r.Int()), readers
	default:
		d.change(func() { d.groups["ops"] = []string{fmt.Sprint("user:u", r.IntN(9))} })
		return
	}
	d.put(id, f)
}

// faultyRun runs the connector with one random fault, and checks that it deletes nothing that it may not.
func (c *client) faultyRun(r *rand.Rand) {
	d, before := c.env.drive, c.mirrored()
	var steps atomic.Int64
	at, kind := int64(1+r.IntN(8)), r.IntN(6)
	d.failWith(func(ctx context.Context, step string) error {
		switch n := steps.Add(1); {
		case kind == 0 && n >= at && step == "list", kind == 1 && n >= at && step != "list":
			return errOutage
		case kind == 2 && n == at:
			return throttled(time.Minute)
		case kind == 3 && n >= at:
			return throttled(time.Second)
		case kind == 4 && n >= at:
			<-ctx.Done()
			return ctx.Err()
		}
		return nil
	})
	if kind == 5 {
		d.change(func() { d.oldest = len(d.log) })
	}
	c.beginRun(true, r.IntN(4) > 0)
	if kind == 4 {
		synctest.Wait()
		d.mutate(r)
		d.failWith(func(ctx context.Context, _ string) error { return ctx.Err() })
		c.env.crash()
	}
	run, after := c.awaitRun(), c.mirrored()
	d.failWith(nil)
	for id := range before {
		if _, exists := d.files[id]; after[id] == "" && (exists || run.GetError() != nil) {
			c.t.Fatalf("fault %d deleted item %s: %v", kind, id, run)
		}
	}
}

// GRANARY_TEST_CONNECTOR_SEEDS sets the number of histories.
func TestTheNextCompleteRunMirrorsTheSourceAfterAnyFaults_K6(t *testing.T) {
	seeds, _ := strconv.Atoi(os.Getenv("GRANARY_TEST_CONNECTOR_SEEDS"))
	for seed := range uint64(max(seeds, 2)) {
		withEnv(t, envOptions{}, func(_ *testing.T, env *testEnv) {
			r, c := rand.New(rand.NewPCG(seed, 1)), env.connected()
			env.drive.groups["all"] = []string{"group:ops", "user:zoe"}
			for round := range 6 {
				for range 2 {
					for range 4 {
						env.drive.mutate(r)
					}
					c.faultyRun(r)
				}
				when := fmt.Sprintf("seed %d, round %d", seed, round)
				if run := c.run(true, true); run.GetError() != nil || run.GetFailedCount() > 0 {
					env.t.Fatalf("%s: %v", when, run)
				}
				c.wantMirror(when)
			}
		})
	}
}

func TestConnectorSecretsAreCheckedRotatedAndNeverReturned_K6(t *testing.T) {
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		if err := c.connect("wrong"); !apierror.Is(err, string(connector.WrongCredentials)) ||
			env.countEvents("notes", "site.set") != 0 {
			t.Fatalf("wrong credentials: %v", err)
		}
		if err := c.connect("hunter2"); err != nil {
			t.Fatal(err)
		}
		set := func(key, value string) error {
			return c.reconfigure(&granaryv1.Connector{Settings: map[string]string{key: value}}, "settings")
		}
		if err := set("url", "https://other.example.com"); !apierror.Is(err, string(connector.InvalidSetting)) {
			t.Errorf("the stored password may follow a new address: %v", err)
		}
		env.drive.change(func() { env.drive.password = "hunter3" })
		for range 3 {
			if run := c.run(false, false); run.GetError().GetReason() != string(connector.WrongCredentials) {
				t.Errorf("with a revoked password: %v", run)
			}
		}
		if s := env.grains.Stats().Connectors; s.Failed != 3 || s.Failing != 1 {
			t.Errorf("stats: %+v", s)
		}
		if err := set("password", "typo"); !apierror.Is(err, string(connector.WrongCredentials)) {
			t.Errorf("rotation to a wrong password: %v", err)
		}
		if err := set("password", "hunter3"); err != nil {
			t.Fatal(err)
		}
		env.restart()
		if run := c.run(false, false); run.GetError() != nil {
			t.Errorf("after the rotation: %v", run)
		}
		events, err := c.read(0, 0)
		if shown := fmt.Sprint(c.connector(), events); err != nil || strings.Contains(shown, "hunter") ||
			!slices.Equal(c.connector().GetSecretKeys(), []string{"password"}) {
			t.Errorf("shown: %s, %v", shown, err)
		}
		sites := c.must(
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_ListSites{ListSites: &granaryv1.ListSitesRequest{}},
			},
		)
		if len(sites.GetSites().GetSites()) > 0 {
			t.Errorf("the connector is listed as a website: %v", sites)
		}
	})
}

func TestARunWritesOnlyChangesAndGuardsDeletionsAndPermissions_K6(t *testing.T) {
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c, d := env.connected(), env.drive
		d.groups["ops"] = []string{"user:ann"}
		for i := range 5 {
			d.put(strconv.Itoa(i), driveFile{fmt.Sprintf("docs/%d.txt", i), fmt.Sprint("text ",
				i), []string{"group:ops"}})
		}
		c.run(false, false)
		before := len(env.events("notes"))
		if run := c.run(false, false); run.GetUnchangedCount() != 5 || d.fetched != 5 ||
			len(env.events("notes")) != before+2 {
			t.Errorf(
				"a run without changes: %v, %d fetches, %d events",
				run,
				d.fetched,
				len(env.events("notes"))-before,
			)
		}

		d.put("0", driveFile{"docs/0.txt", "new text", []string{"user:bob"}})
		d.failWith(failingAt("fetch", errOutage))
		if run := c.run(false, true); run.GetFailedCount() != 1 || run.GetAccessChangedCount() != 1 ||
			!strings.HasSuffix(c.mirrored()["0"], "[group:ops][user:bob]") {
			t.Errorf("a revocation must not wait for the fetch, and a grant must: %v, %v", run, c.mirrored())
		}
		d.failWith(failingAt("group", errOutage))
		if c.run(false, true); env.members("ops") != "" {
			t.Errorf("an unreadable group keeps %s", env.members("ops"))
		}
		asOf := c.connector().GetPermissionsSyncTime().AsTime()
		time.Sleep(time.Minute)
		d.failWith(failingAt("list", errOutage))
		if c.run(false, true); !c.connector().GetPermissionsSyncTime().AsTime().Equal(asOf) {
			t.Error("a failed listing made the permissions look recent")
		}
		d.failWith(nil)
		if c.run(false, true); !c.connector().GetPermissionsSyncTime().AsTime().After(asOf) {
			t.Error("a complete run left the age of the permissions")
		}
		c.wantMirror("after the faults")

		for _, id := range []string{"1", "2", "3"} {
			d.remove(id)
		}
		for range 2 { // the cursor must not pass the withheld deletions
			if run := c.run(false, true); run.GetError().GetReason() != kb.ReasonMassDeletion ||
				len(c.mirrored()) != 5 {
				t.Errorf("without force: %v", run)
			}
			if got := c.mirrored(); !strings.HasSuffix(got["1"], " []") || !strings.HasSuffix(got["4"], "[group:ops]") {
				t.Errorf("the kept documents are not hidden, or others are: %v", got)
			}
		}
		fetched := d.fetched
		d.put("1", driveFile{"docs/1.txt", "text 1", []string{"group:ops"}})
		if c.run(false, true); !strings.HasSuffix(c.mirrored()["1"], "[group:ops]") || d.fetched != fetched {
			t.Errorf("after an item has returned: %v", c.mirrored())
		}
		d.remove("1")
		c.run(true, true)
		c.wantMirror("with force")

		if err := c.reconfigure(&granaryv1.Connector{Exclude: []string{"4.*"}}, "exclude"); err != nil {
			t.Fatal(err)
		}
		if run := c.run(false, true); run.GetDeletedCount() != 1 || run.GetSkippedCount() != 1 {
			t.Errorf("after excluding an unchanged item: %v", run)
		}
		c.run(false, true)
		if groups := env.tenantCall(
			&nodev1.TenantCall{Operation: &nodev1.TenantCall_ListGroups{ListGroups: &granaryv1.ListGroupsRequest{}}},
		); len(
			groups.GetGroups().GetGroups(),
		) > 0 {
			t.Errorf("unused groups remain: %v", groups)
		}
	})
}

func TestTheScheduleWaitsAsLongAsASourceAsks_K6(t *testing.T) {
	withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
		c := env.connected()
		env.drive.put("1", driveFile{"1.txt", "text", []string{"group:ops"}})
		env.drive.groups["ops"] = []string{"user:ann"}
		env.drive.failWith(failingAt("fetch", throttled(20*time.Minute)))
		if err := c.reconfigure(
			&granaryv1.Connector{Interval: durationpb.New(2 * time.Minute)},
			"interval",
		); err != nil {
			t.Fatal(err)
		}
		first := c.awaitRun()
		env.drive.failWith(nil)
		time.Sleep(19 * time.Minute)
		if first.GetError().GetReason() != string(connector.Throttled) || c.connector().GetLastRun().GetNumber() != 1 {
			t.Errorf("during the backoff: %v", c.connector())
		}
		if time.Sleep(4 * time.Minute); !c.awaitRun().GetIncremental() {
			t.Errorf("a scheduled run lists everything: %v", c.connector())
		}
		c.wantMirror("after the backoff")
		if err := c.deleteKB(); err != nil {
			t.Fatal(err)
		}
		if time.Sleep(time.Minute); env.members("ops") != "" {
			t.Error("the groups outlive the knowledge base")
		}
	})
}

func TestAnItemThatAListingMissesKeepsItsDocumentWithCurrentPermissions_K6(t *testing.T) {
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c, d := env.connected(), env.drive
		for _, id := range []string{"listed", "missed", "deleted"} {
			d.put(id, driveFile{id + ".txt", id, []string{"user:ann"}})
		}
		c.run(false, false)
		d.remove("deleted")
		d.put("missed", driveFile{"missed.txt", "missed", []string{"user:bob"}})
		d.change(func() { d.unindexed = map[string]bool{"missed": true} })
		d.failWith(failingAt("verify", errOutage))
		if run := c.run(false, false); run.GetError() == nil || len(c.mirrored()) != 3 {
			t.Errorf("while items cannot be looked up: %v", run)
		}
		d.failWith(nil)
		if run := c.run(false, false); run.GetDeletedCount() != 1 || len(run.GetNotes()) != 1 || d.fetched != 3 {
			t.Errorf("%d fetches, %v", d.fetched, run)
		}
		// The content may have changed with the permissions, so they only narrow the rule until the item is listed.
		if got := c.mirrored()["missed"]; !strings.HasSuffix(got, " [user:ann][user:bob]") {
			t.Errorf("with a gap in the listing: %s", got)
		}
		d.change(func() { d.unindexed = nil })
		c.run(false, false)
		c.wantMirror("after the gap")
	})
}
