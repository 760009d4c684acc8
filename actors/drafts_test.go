package actors_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// draft is the name of a draft of the client's knowledge base.
func (c *client) draft(id string) string { return "knowledgeBases/" + c.id + "/drafts/" + id }

func (c *client) newDraft(id string, ttl time.Duration) error {
	q := &granaryv1.CreateDraftRequest{DraftId: id}
	if ttl > 0 {
		q.Ttl = durationpb.New(ttl)
	}
	_, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_CreateDraft{CreateDraft: q}})
	return err
}

func (c *client) draftAdd(id, name, text string) *granaryv1.AddDraftSourceResponse {
	c.t.Helper()
	r, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_AddDraftSource{AddDraftSource: &nodev1.AddDraftSource{
				Parent: c.draft(
					id,
				),
				Spec:   &granaryv1.DocumentSpec{DocumentId: name, DisplayName: name + ".txt"},
				Source: c.upload(text),
			}},
		},
	)
	if err != nil {
		c.t.Fatalf("add to draft %s: %v", id, err)
	}
	return r.GetDraftSource()
}

func (c *client) getDraft(id string) (*granaryv1.Draft, error) {
	r, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_GetDraft{GetDraft: &granaryv1.GetDraftRequest{Name: c.draft(id)}},
		},
	)
	return r.GetDraft(), err
}

func (c *client) drafts() (names []string) {
	c.t.Helper()
	r, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_ListDrafts{ListDrafts: &granaryv1.ListDraftsRequest{}},
		},
	)
	if err != nil {
		c.t.Fatalf("list drafts: %v", err)
	}
	for _, d := range r.GetDrafts().GetDrafts() {
		names = append(names, d.GetName())
	}
	return names
}

func (c *client) estimate(id string) *granaryv1.EstimateDraftResponse {
	c.t.Helper()
	r, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_EstimateDraft{
				EstimateDraft: &granaryv1.EstimateDraftRequest{Name: c.draft(id)},
			},
		},
	)
	if err != nil {
		c.t.Fatalf("estimate %s: %v", id, err)
	}
	return r.GetDraftEstimate()
}

func commitDraft(c *client, id string) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_CommitDraft{CommitDraft: &granaryv1.CommitDraftRequest{Name: c.draft(id)}},
	}
}

// unclaimedBlobs returns the tenant's blobs that belong to no document.
func (env *testEnv) unclaimedBlobs() []string {
	env.t.Helper()
	list, err := env.store.ClaimedBlobs(env.t.Context(), storeapi.Identity{Tenant: tenant}, "", 1000)
	if err != nil {
		env.t.Fatal(err)
	}
	return list
}

// C3: a draft survives a crash and expires with its TTL. It counts against the tenant's limit until then.
func TestC3_DraftIsKeptUntilItExpires(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		if err := c.newDraft("may", 0); err != nil {
			t.Fatal(err)
		}
		c.draftAdd("may", "a", page("alpha", 3))
		if e := c.estimate("may"); e.GetNewCount() != 1 || e.GetChunkCount() == 0 {
			t.Fatalf("estimate: %v", e)
		}
		if err := c.newDraft("may", 0); !apierror.Is(err, apierror.ReasonDraftExists) {
			t.Errorf("a second one of the name: %v", err)
		}
		time.Sleep(time.Second) // the parse result is saved after the response
		env.crash()
		c = env.kb("notes")
		d, err := c.getDraft("may")
		if err != nil || d.GetSourceCount() != 1 || !d.GetSources()[0].GetRead() {
			t.Fatalf("after a crash: %v %v", d, err)
		}
		for i := range kb.MaxDrafts - 1 {
			if err := c.newDraft(fmt.Sprintf("d%d", i), time.Hour); err != nil {
				t.Fatal(err)
			}
		}
		other := env.createKB("other")
		if err := other.newDraft("one-more", 0); !apierror.Is(err, apierror.ReasonTooMany) {
			t.Errorf("one draft too many: %v", err)
		}
		if n := len(c.drafts()); n != kb.MaxDrafts {
			t.Errorf("%d drafts are listed", n)
		}
		time.Sleep(time.Hour)
		if err := other.newDraft("one-more", 0); err != nil {
			t.Errorf("when others' time is over: %v", err)
		}
		if names := c.drafts(); len(names) != 1 || names[0] != c.draft("may") {
			t.Errorf("after an hour there are %v", names)
		}
		time.Sleep(kb.DefaultDraftLife)
		if _, err := c.getDraft("may"); !apierror.Is(err, apierror.ReasonDraftNotFound) {
			t.Errorf("after its time: %v", err)
		}
		if _, err := c.call(commitDraft(c, "may")); !apierror.Is(err, apierror.ReasonDraftNotFound) {
			t.Errorf("committed after its time: %v", err)
		}
	})
}

// C3: all documents of a draft are added in one idempotent commit, and unneeded blobs are deleted
// afterwards.
func TestC3_ADraftIsCommittedAtOnceAndOnce(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("old", page("old", 2))
		c.ready("old")
		if err := c.newDraft("may", 0); err != nil {
			t.Fatal(err)
		}
		if _, err := c.call(commitDraft(c, "may")); !apierror.Is(err, apierror.ReasonDraftEmpty) {
			t.Errorf("an empty one: %v", err)
		}
		for i := range 300 { // more than the events of an ordinary commit
			c.draftAdd("may", fmt.Sprintf("d%d", i), page(fmt.Sprintf("word%d", i), 1))
		}
		c.draftAdd("may", "old", page("old", 2))
		c.draftAdd("may", "d0", page("zero", 1)) // replaces an earlier source
		e := c.estimate("may")
		if e.GetNewCount() != 300 || e.GetUnchangedCount() != 1 || e.GetRefused() || e.GetPendingCount() != 0 {
			t.Errorf("estimate: %d new, %d unchanged, %s",
				e.GetNewCount(), e.GetUnchangedCount(), e.GetRefusalMessage())
		}
		before, batches := env.owner("notes").Head, env.faults.count("Passages")
		first, err := c.call(withKey(commitDraft(c, "may"), "k"))
		if err != nil {
			t.Fatal(err)
		}
		if n := len(first.GetDraftCommitted().GetDocuments()); n != 301 || first.GetRevision() != before+300 {
			t.Errorf("%d documents at revision %d, after %d", n, first.GetRevision(), before)
		}
		again, err := c.call(withKey(commitDraft(c, "may"), "k"))
		if err != nil || again.String() != first.String() {
			t.Errorf("the same request again: %v", err)
		}
		if _, err := c.call(commitDraft(c, "may")); !apierror.Is(err, apierror.ReasonDraftNotFound) {
			t.Errorf("another request: %v", err)
		}
		d := c.ready("d0")
		if got := e.GetSources()[0].GetChunkCount(); got != d.GetChunkCount() {
			t.Errorf("%d chunks were foretold, there are %d", got, d.GetChunkCount())
		}
		for i := range 300 {
			c.ready(fmt.Sprintf("d%d", i))
		}
		if n := env.faults.count(
			"Passages",
		) - batches; e.GetVectorOperations() != 300 || n == 0 ||
			n > 300 { // small documents share operations
			t.Errorf("%d vector operations were foretold, it took %d", e.GetVectorOperations(), n)
		}
		time.Sleep(time.Second)
		if left := env.unclaimedBlobs(); len(left) != 0 {
			t.Errorf("%d blobs are left", len(left))
		}
		if n := len(c.drafts()); n != 0 {
			t.Errorf("%d drafts are left", n)
		}
		// If all documents are unchanged, the response is still recorded under its idempotency key.
		if err := c.newDraft("same", 0); err != nil {
			t.Fatal(err)
		}
		c.draftAdd("same", "old", page("old", 2))
		for range 2 {
			r, err := c.call(withKey(commitDraft(c, "same"), "k2"))
			if err != nil || !r.GetDraftCommitted().GetDocuments()[0].GetDuplicate() {
				t.Errorf("what is there already: %v %v", r, err)
			}
		}
	})
}

// C3, I3: removing a source deletes its blobs, and deleting a knowledge base deletes its drafts.
func TestC3_I3_DraftBlobsAreDeleted(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		for _, id := range []string{"may", "june"} {
			if err := c.newDraft(id, 0); err != nil {
				t.Fatal(err)
			}
			c.draftAdd(id, "a", page("alpha", 2))
			c.draftAdd(id, "b", page("beta", 2))
			c.estimate(id)
		}
		time.Sleep(time.Second)
		if n := len(env.unclaimedBlobs()); n != 8 { // two for each source: the original and its text
			t.Fatalf("%d blobs", n)
		}
		if _, err := c.call(
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_RemoveDraftSource{
					RemoveDraftSource: &granaryv1.RemoveDraftSourceRequest{Name: c.draft("may") + "/sources/1"},
				},
			},
		); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if n := len(env.unclaimedBlobs()); n != 6 {
			t.Errorf("%d blobs after a source was taken out", n)
		}
		if _, err := c.call(
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_DeleteDraft{
					DeleteDraft: &granaryv1.DeleteDraftRequest{Name: c.draft("may")},
				},
			},
		); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if n := len(env.unclaimedBlobs()); n != 4 {
			t.Errorf("%d blobs after a draft was deleted", n)
		}
		if _, err := c.call(
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_Delete{Delete: &granaryv1.DeleteKnowledgeBaseRequest{}},
			},
		); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if n := len(env.unclaimedBlobs()); n != 0 {
			t.Errorf("%d blobs after the knowledge base was deleted", n)
		}
		c = env.createKB("notes")
		if _, err := c.getDraft("june"); !apierror.Is(err, apierror.ReasonDraftNotFound) || len(c.drafts()) != 0 {
			t.Errorf("the next knowledge base of the name has the draft: %v", err)
		}
	})
}

// C3: parsing that outlasts a call continues in the background, and the next call uses its result.
func TestC3_DraftParsingContinuesAfterTheResponse(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		if err := c.newDraft("may", 0); err != nil {
			t.Fatal(err)
		}
		c.draftAdd("may", "slow", page("slow", 2))
		c.draftAdd("may", "quick", page("quick", 2))
		slow := env.faults.hold("Parse", func(o op) bool { return strings.Contains(o.text, "slow") })
		preview := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			_, err := c.callCtx(
				ctx,
				&nodev1.KnowledgeBaseCall{
					Operation: &nodev1.KnowledgeBaseCall_PreviewDraft{
						PreviewDraft: &granaryv1.PreviewDraftRequest{Name: c.draft("may") + "/sources/1"},
					},
				},
			)
			return err
		}
		if err := preview(); !apierror.Is(err, apierror.ReasonDraftReading) {
			t.Fatalf("the first call: %v", err)
		}
		if e := c.estimate("may"); e.GetPendingCount() != 1 || e.GetNewCount() != 1 {
			t.Errorf("meanwhile: %d pending, %d new", e.GetPendingCount(), e.GetNewCount())
		}
		slow.release()
		if err := preview(); err != nil {
			t.Errorf("when it is read: %v", err)
		}
		if e := c.estimate("may"); e.GetPendingCount() != 0 || e.GetNewCount() != 2 {
			t.Errorf("in the end: %v", e)
		}
	})
}
