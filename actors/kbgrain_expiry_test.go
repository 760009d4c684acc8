package actors_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// addWithTTL adds a document with its own TTL.
func (c *client) addWithTTL(id, text string, ttl time.Duration) error {
	m := c.addCall(id, text)
	m.GetAddDocument().GetSpec().Expiration = &granaryv1.DocumentSpec_Ttl{Ttl: durationpb.New(ttl)}
	_, err := c.call(m)
	return err
}

func (c *client) setRetention(age time.Duration, from granaryv1.RetentionBasis) error {
	_, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_Update{Update: &granaryv1.UpdateKnowledgeBaseRequest{
				KnowledgeBase: &granaryv1.KnowledgeBase{Retention: &granaryv1.Retention{
					MaxAge: durationpb.New(age),
					From:   from,
				}},
				UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"retention"}}}},
		},
	)
	return err
}

// I3: a document disappears from searches when it expires, and is erased without a client's call, even
// after a restart, a crash or passivation. Other documents stay.
func TestADocumentExpiresByItself_I3(t *testing.T) {
	t.Parallel()
	for name, between := range map[string]func(*testEnv){
		"active":     func(*testEnv) {},
		"passivated": func(*testEnv) { time.Sleep(30 * time.Minute) },
		"restarted":  (*testEnv).restart,
		"crashed":    (*testEnv).crash,
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{waker: true, idleTimeout: 10 * time.Minute}, func(t *testing.T, env *testEnv) {
				c := env.kb("notes")
				created, err := c.create()
				if err != nil {
					t.Fatal(err)
				}
				start := time.Now()
				m := c.addCall("short", page("alpha", 3))
				m.GetAddDocument().GetSpec().Expiration = &granaryv1.DocumentSpec_Ttl{
					Ttl: durationpb.New(2 * time.Hour),
				}
				if _, err := c.call(m); err != nil {
					t.Fatal(err)
				}
				c.mustAdd("long", "alpha "+page("beta", 3))
				c.ready("short")
				c.ready("long")
				if d, err := c.get("short"); err != nil || !d.GetExpireTime().AsTime().Equal(start.Add(2*time.Hour)) {
					t.Errorf("expire_time: %v, %v", d.GetExpireTime(), err)
				}
				between(env)
				time.Sleep(time.Until(start.Add(2*time.Hour - time.Second)))
				c.wantFound("alpha", "long@1", "short@1")
				time.Sleep(time.Second)
				c.wantFound("alpha", "long@1") // immediately, before it is erased
				between(env)
				time.Sleep(2 * time.Minute)
				synctest.Wait()
				if n := env.countEvents("notes", "document.deleted"); n != 1 {
					t.Errorf("%d documents are erased", n)
				}
				if env.countChunkRows(created.GetUid()) != 3 ||
					env.countBlobs([]string{m.GetAddDocument().GetSource().GetBlob()}) != 0 {
					t.Errorf("%d rows are left, or its source is", env.countChunkRows(created.GetUid()))
				}
			})
		})
	}
}

// I3: an idle knowledge base's wake-up row is due at its next expiry, and is removed when nothing will
// expire.
func TestTheWakeUpOfAKnowledgeBaseIsDueAtItsNextExpiry_I3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{waker: true, idleTimeout: time.Minute}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		due := func() []time.Duration {
			synctest.Wait()
			rows, err := env.store.DueWakeups(t.Context(), time.Now().Add(1000*time.Hour), 10)
			if err != nil {
				t.Fatal(err)
			}
			var out []time.Duration
			for _, r := range rows {
				out = append(out, time.Until(r.Due).Round(time.Minute))
			}
			return out
		}
		for i, ttl := range []time.Duration{6 * time.Hour, 4 * time.Hour, 2 * time.Hour} {
			id := fmt.Sprintf("d%d", i)
			if err := c.addWithTTL(id, page(id, 1), ttl); err != nil {
				t.Fatal(err)
			}
			c.ready(id)
		}
		if got := due(); len(got) != 1 || got[0] != 2*time.Hour {
			t.Errorf("due in %v", got)
		}
		time.Sleep(3 * time.Hour)
		if got := due(); len(got) != 1 || got[0] != time.Hour {
			t.Errorf("after the first expired, due in %v", got)
		}
		time.Sleep(4 * time.Hour)
		if got := due(); len(got) != 0 {
			t.Errorf("after the last expired, due in %v", got)
		}
		if n := env.countEvents("notes", "document.deleted"); n != 3 {
			t.Errorf("%d documents are erased", n)
		}
	})
}

// I3: a retention applies to existing documents, counted from its basis. The earlier of retention and TTL
// wins.
func TestRetentionAppliesToExistingDocuments_I3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("old", page("alpha old", 2))
		c.mustAdd("renewed", page("alpha renewed", 2))
		c.ready("old")
		c.ready("renewed")
		time.Sleep(10 * time.Hour)
		c.mustAdd("renewed", page("alpha again", 2))
		c.ready("renewed")
		if err := c.addWithTTL("brief", page("alpha brief", 2), 2*time.Hour); err != nil {
			t.Fatal(err)
		}
		c.ready("brief")
		c.wantFound("alpha", "brief@1", "old@1", "renewed@2")
		if err := c.setRetention(5*time.Hour, granaryv1.RetentionBasis_RETENTION_BASIS_LAST_VERSION); err != nil {
			t.Fatal(err)
		}
		c.wantFound("alpha", "brief@1", "renewed@2")
		time.Sleep(2*time.Hour + time.Minute)
		c.wantFound("alpha", "renewed@2")
		if err := c.setRetention(6*time.Hour, granaryv1.RetentionBasis_RETENTION_BASIS_CREATION); err != nil {
			t.Fatal(err)
		}
		c.wantFound("alpha")
		synctest.Wait()
		time.Sleep(time.Minute)
		synctest.Wait()
		if n := env.countEvents("notes", "document.deleted"); n != 3 {
			t.Errorf("%d documents are erased", n)
		}
		if k, err := c.describe(); err != nil || k.GetRetention().GetMaxAge().AsDuration() != 6*time.Hour {
			t.Errorf("retention %v, %v", k.GetRetention(), err)
		}
	})
}

// I3: expired documents are neither found nor readable, even while the store rejects writes and many expire
// together.
func TestExpiredDocumentsAreHiddenBeforeErasure_I3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		const n = 300 // more than one commit expires
		for i := range n {
			if err := c.addWithTTL(fmt.Sprintf("d%d", i), page(fmt.Sprintf("alpha w%d", i), 1), time.Hour); err != nil {
				t.Fatal(err)
			}
		}
		c.mustAdd("stays", page("alpha", 1))
		c.ready("stays")
		for i := range n {
			c.ready(fmt.Sprintf("d%d", i))
		}
		if n := len(c.found("alpha")); n < 40 {
			t.Errorf("%d are found", n)
		}
		deleting := env.faults.hold("DeleteAttempts", nil)
		time.Sleep(time.Hour)
		c.wantFound("alpha", "stays@1")
		if _, err := c.get("d299"); !apierror.Is(err, apierror.ReasonDocumentNotFound) {
			t.Errorf("get: %v", err)
		}
		r, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListDocuments{
			ListDocuments: &granaryv1.ListDocumentsRequest{PageSize: 1000}}})
		if err != nil || len(r.GetDocuments().GetDocuments()) != 1 {
			t.Errorf("list: %d documents, %v", len(r.GetDocuments().GetDocuments()), err)
		}
		<-deleting.entered
		deleting.release()
		env.faults.on("DeleteAttempts", nil)
		time.Sleep(time.Minute)
		synctest.Wait()
		if got := env.countEvents("notes", "document.deleted"); got != n {
			t.Errorf("%d documents are erased", got)
		}
		c.wantFound("alpha", "stays@1")
	})
}
