package actors_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	tenancy "granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (c *client) attachAll(batch string, files ...tenancy.File) (*granaryv1.BatchCreateDocumentsResponse, error) {
	call := &nodev1.AddDocuments{Batch: batch}
	for _, f := range files {
		call.Documents = append(call.Documents, &nodev1.AddDocument{
			Spec:   &granaryv1.DocumentSpec{DocumentId: f.ID},
			Source: &nodev1.SourceRef{File: f.ID},
		})
	}
	r, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_AddDocuments{AddDocuments: call}})
	return r.GetAdded(), err
}

func (c *client) list(r *granaryv1.ListDocumentsRequest) (*granaryv1.ListDocumentsResponse, error) {
	reply, err := c.call(
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListDocuments{ListDocuments: r}},
	)
	return reply.GetDocuments(), err
}

// listedIDs reads a list to its end, a page at a time.
func (c *client) listedIDs(r *granaryv1.ListDocumentsRequest) (ids []string) {
	c.t.Helper()
	for {
		page, err := c.list(r)
		if err != nil {
			c.t.Fatal(err)
		}
		for _, d := range page.GetDocuments() {
			ids = append(ids, lastOf(d.GetName()))
		}
		if r.PageToken = page.GetNextPageToken(); r.GetPageToken() == "" {
			return ids
		}
	}
}

func lastOf(name string) string {
	for i := len(name) - 1; i >= 0; i-- {
		if name[i] == '/' {
			return name[i+1:]
		}
	}
	return name
}

func TestL1_DocumentsThatWereAddedTogetherAreCountedAndCancelledTogether(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{children: 1}, func(t *testing.T, env *testEnv) {
		c := env.createKB("a")
		c.mustAdd("other", page("other", 1))
		c.ready("other")
		var files []tenancy.File
		for i := range 5 {
			files = append(files, env.addFile(fmt.Sprintf("f%d.txt", i), page(fmt.Sprintf("word%d", i), 1)))
		}
		gone := files[0]
		gone.ID = "file-gone"
		if _, err := c.attachAll("b0", files[0], gone); !apierror.Is(err, apierror.ReasonFileNotFound) {
			t.Fatalf("with a file that is not there: %v", err)
		}
		hold := make(chan struct{})
		env.faults.on("Parse", func(_ op, do func() error) error {
			<-hold
			return do()
		})
		got, err := c.attachAll("b1", files[:4]...)
		if err != nil || got.GetBatch() != "b1" || got.GetStateCounts()["QUEUED"] != 4 {
			t.Fatalf("%v, %v", got, err)
		}
		if page, err := c.list(
			&granaryv1.ListDocumentsRequest{Batch: "b0"},
		); err != nil ||
			len(page.GetDocuments())+len(page.GetStateCounts()) != 0 {
			t.Errorf("nothing was to be added: %v, %v", page, err)
		}
		r, err := c.call(
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_BatchCancel{
					BatchCancel: &granaryv1.BatchCancelDocumentsRequest{Batch: "b1"},
				},
			},
		)
		if want := map[string]int64{
			"CANCELLED": 4,
		}; err != nil ||
			!maps.Equal(r.GetCancelled().GetStateCounts(), want) {
			t.Errorf("cancelled: %v, %v", r, err)
		}
		close(hold)
		// Files that are attached again move to the new batch.
		if got, err = c.attachAll("", files[3], files[4]); err != nil || got.GetBatch() == "" {
			t.Fatal(got, err)
		}
		c.ready(files[3].ID)
		c.ready(files[4].ID)
		page, err := c.list(&granaryv1.ListDocumentsRequest{Batch: got.GetBatch(), PageSize: 1})
		if want := map[string]int64{
			"READY": 2,
		}; err != nil || !maps.Equal(page.GetStateCounts(), want) ||
			len(page.GetDocuments()) != 1 {
			t.Errorf("%v, %v", page, err)
		}
		env.restart()
		if ids := c.listedIDs(
			&granaryv1.ListDocumentsRequest{Batch: "b1", PageSize: 2},
		); !slices.Equal(
			ids,
			[]string{files[0].ID, files[1].ID, files[2].ID},
		) {
			t.Errorf("of the first batch are %q", ids)
		}
	})
}

func TestL1_ListsContinueAfterDeletedItemsInBothOrders(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		names := []string{"e", "b", "d", "a", "c"}
		c := env.createKB("notes")
		for _, n := range names {
			c.mustAdd(n, page(n, 1))
			c.ready(n)
			time.Sleep(time.Second)
			env.createKB("kb-" + n)
		}
		newest := granaryv1.ListOrder_LIST_ORDER_NEWEST_FIRST
		if err := c.remove("d"); err != nil {
			t.Fatal(err)
		}
		if err := env.kb("kb-d").deleteKB(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		for _, l := range []struct {
			r    *granaryv1.ListDocumentsRequest
			want []string
		}{
			{&granaryv1.ListDocumentsRequest{PageSize: 2}, []string{"e", "b", "a", "c"}},
			{&granaryv1.ListDocumentsRequest{PageSize: 1, Order: newest}, []string{"c", "a", "b", "e"}},
			{&granaryv1.ListDocumentsRequest{After: "d"}, []string{"a", "c"}},
			{&granaryv1.ListDocumentsRequest{After: "d", Order: newest, PageSize: 1}, []string{"b", "e"}},
			{&granaryv1.ListDocumentsRequest{After: "c"}, nil},
		} {
			if got := c.listedIDs(l.r); !slices.Equal(got, l.want) {
				t.Errorf("%v: %q, want %q", l.r, got, l.want)
			}
		}
		if _, err := c.list(
			&granaryv1.ListDocumentsRequest{After: "never"},
		); !apierror.Is(
			err,
			apierror.ReasonPageTokenInvalid,
		) {
			t.Errorf("after what never was: %v", err)
		}
		for _, l := range []struct {
			r    *granaryv1.ListKnowledgeBasesRequest
			want []string
		}{
			{&granaryv1.ListKnowledgeBasesRequest{PageSize: 2}, []string{"kb-a", "kb-b", "kb-c", "kb-e", "notes"}},
			{&granaryv1.ListKnowledgeBasesRequest{PageSize: 2, Order: newest}, []string{"kb-c", "kb-a", "kb-b", "kb-e", "notes"}},
			{&granaryv1.ListKnowledgeBasesRequest{After: "knowledgeBases/kb-d", Order: newest}, []string{"kb-b", "kb-e", "notes"}},
			{&granaryv1.ListKnowledgeBasesRequest{After: "kb-d", Order: granaryv1.ListOrder_LIST_ORDER_OLDEST_FIRST}, []string{"kb-a", "kb-c"}},
		} {
			var got []string
			for {
				page := env.tenantCall(&nodev1.TenantCall{Operation: &nodev1.TenantCall_List{List: l.r}}).GetList()
				for _, k := range page.GetKnowledgeBases() {
					got = append(got, lastOf(k.GetName()))
				}
				if l.r.PageToken = page.GetNextPageToken(); l.r.GetPageToken() == "" {
					break
				}
			}
			if !slices.Equal(got, l.want) {
				t.Errorf("%v: %q, want %q", l.r, got, l.want)
			}
		}
	})
}

func TestL1_IdleKnowledgeBaseExpires(t *testing.T) {
	t.Parallel()
	const day = 10 * time.Minute // shortened to keep the simulation fast
	withEnv(
		t,
		envOptions{waker: true, idleTimeout: 5 * time.Minute, trimAfter: 2 * time.Minute},
		func(t *testing.T, env *testEnv) {
			c, plain := env.kb("a"), env.createKB("plain")
			start := time.Now()
			r, err := c.call(
				&nodev1.KnowledgeBaseCall{
					Operation: &nodev1.KnowledgeBaseCall_Create{Create: &granaryv1.CreateKnowledgeBaseRequest{
						KnowledgeBaseId: "a",
						Labels:          map[string]string{"team": "search"},
						ExpireAfterIdle: durationpb.New(7 * day),
					}},
				},
			)
			if k := r.GetKnowledgeBase(); err != nil || !k.GetExpireTime().AsTime().Equal(start.Add(7*day)) ||
				k.GetLabels()["team"] != "search" {
				t.Fatalf("%v, %v", r, err)
			}
			c.mustAdd("d", page("alpha", 1))
			c.ready("d")
			search := func() error {
				m := searchCall("alpha0", 0)
				m.Header = &nodev1.Header{
					Tenant:       tenant,
					Principal:    "ann",
					RequiredRole: "viewer",
					Grants:       []*nodev1.Grant{{Role: "viewer"}},
				}
				_, err := c.call(m)
				return err
			}
			time.Sleep(6*day - time.Since(start))
			if err := search(); err != nil {
				t.Fatal(err)
			}
			env.crash() // the use was committed before the response
			time.Sleep(6 * day)
			k, err := c.describe()
			if err != nil {
				t.Fatal(err)
			}
			end := k.GetExpireTime().AsTime()
			if used := start.Add(6 * day); end.Before(used.Add(7*day)) || end.After(used.Add(7*day+7*day/60)) {
				t.Errorf("used at %v, it ends at %v", used, end)
			}
			time.Sleep(time.Until(end) - time.Second) // reading the knowledge base does not count as use
			if _, err := c.describe(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
			if err := search(); !apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
				t.Errorf("found after its end: %v", err)
			}
			time.Sleep(time.Minute)
			synctest.Wait()
			if list := env.listed(); !slices.Equal(list, []string{"knowledgeBases/plain"}) {
				t.Errorf("listed are %q", list)
			}
			if !slices.ContainsFunc(env.receipts(), func(r kb.Receipt) bool {
				return r.Target == "knowledgeBases/a" && r.Reason == kb.ErasedExpired
			}) {
				t.Error("no receipt says that it expired")
			}
			// An idle expiry that is set later counts from then, and can be removed.
			set := func(idle time.Duration) *granaryv1.KnowledgeBase {
				change := &granaryv1.KnowledgeBase{Name: "knowledgeBases/plain", Labels: map[string]string{"a": "b"}}
				if idle > 0 {
					change.ExpireAfterIdle = durationpb.New(idle)
				}
				r, err := plain.call(
					&nodev1.KnowledgeBaseCall{
						Operation: &nodev1.KnowledgeBaseCall_Update{Update: &granaryv1.UpdateKnowledgeBaseRequest{
							KnowledgeBase: change,
							UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{"labels", "expire_after_idle"}},
						}},
					},
				)
				if err != nil {
					t.Fatal(err)
				}
				return r.GetKnowledgeBase()
			}
			if k := set(day); !k.GetExpireTime().AsTime().Equal(time.Now().Add(day)) || k.GetLabels()["a"] != "b" {
				t.Errorf("%v", k)
			}
			if k := set(0); k.GetExpireTime() != nil || k.GetExpireAfterIdle() != nil {
				t.Errorf("%v", k)
			}
			time.Sleep(2 * day)
			if _, err := plain.describe(); err != nil {
				t.Error(err)
			}
		},
	)
}
