package actors_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

type batchChange = granaryv1.BatchChangeDocumentsRequest

func (c *client) changeMany(r *batchChange) (*granaryv1.BatchChangeDocumentsResponse, error) {
	reply, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_BatchChange{BatchChange: r}})
	return reply.GetChanged(), err
}

func (c *client) mustChangeMany(r *batchChange, changed, skipped int32) {
	c.t.Helper()
	got, err := c.changeMany(r)
	if err != nil || got.GetChangedCount() != changed || got.GetSkippedCount() != skipped ||
		got.GetNextPageToken() != "" {
		c.t.Fatalf("%v: %v, %v; want %d changed and %d skipped", r.GetAction(), got, err, changed, skipped)
	}
}

func (c *client) addAllReady(ids ...string) {
	for _, id := range ids {
		c.mustAdd(id, page(id, 1))
		c.ready(id)
	}
}

func TestJ1_DocumentListCountsAndSkips(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("a")
		c.addAllReady("Note1", "plan", "note2", "NOTE3")
		r := &granaryv1.ListDocumentsRequest{
			NameContains: "oTe",
			Skip:         1,
			Order:        granaryv1.ListOrder_LIST_ORDER_NEWEST_FIRST,
		}
		if got := c.listedIDs(r); !slices.Equal(got, []string{"note2", "Note1"}) {
			t.Errorf("listed %v", got)
		}
		if got := c.listedIDs(&granaryv1.ListDocumentsRequest{Skip: 4}); len(got) > 0 {
			t.Errorf("beyond the end: %v", got)
		}
		for _, after := range []string{"", "plan"} {
			got, err := c.list(&granaryv1.ListDocumentsRequest{Count: true, PageSize: 1, After: after})
			if err != nil || len(got.GetDocuments()) != 1 || got.GetNextPageToken() == "" ||
				got.GetStateCounts()["READY"] != 4 {
				t.Errorf("one page of several, after %q: %v, %v", after, got, err)
			}
		}
		r.Count, r.States = true, []granaryv1.DocumentState{granaryv1.DocumentState_DOCUMENT_STATE_FAILED}
		if got, err := c.list(r); err != nil || len(got.GetDocuments()) > 0 ||
			!maps.Equal(got.GetStateCounts(), map[string]int64{"READY": 3}) {
			t.Errorf("counted %v, %v", got, err)
		}
	})
}

func TestJ1_BatchChangeSkipsExcludedDocuments(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("a")
		c.addAllReady("note1", "note2", "plan")
		seen, all := c.ready("plan").GetRevision(), &granaryv1.DocumentFilter{}
		hold := make(chan struct{})
		env.faults.on("Parse", func(_ op, do func() error) error {
			<-hold
			return do()
		})
		c.mustAdd("note3", page("late", 1))
		c.mustChangeMany(&batchChange{Filter: all, Action: granaryv1.DocumentAction_DOCUMENT_ACTION_CANCEL}, 1, 3)
		close(hold)
		c.mustChangeMany(&batchChange{Filter: all, Action: granaryv1.DocumentAction_DOCUMENT_ACTION_RETRY}, 1, 3)
		c.mustChangeMany(
			&batchChange{
				Names:  []string{"plan", "plan", "gone"},
				Action: granaryv1.DocumentAction_DOCUMENT_ACTION_REPROCESS,
			},
			1,
			0,
		)
		if c.ready("note3").GetVersion() != 2 || c.ready("plan").GetVersion() != 2 {
			t.Error("they were not processed again once")
		}
		c.mustChangeMany(&batchChange{
			Filter: &granaryv1.DocumentFilter{NameContains: "note", Revision: seen, ExceptNames: []string{"note2"}},
			Action: granaryv1.DocumentAction_DOCUMENT_ACTION_DELETE,
		}, 1, 0)
		if got := c.listedIDs(
			&granaryv1.ListDocumentsRequest{},
		); !slices.Equal(
			got,
			[]string{"note2", "plan", "note3"},
		) {
			t.Errorf("left are %v", got)
		}
	})
}

func TestJ1_BatchMetadataEditIsPagedAndKeepsOtherKeys(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("a")
		for i := range 40 {
			c.addAllReady(fmt.Sprint("d", i))
		}
		edit := func(value *granaryv1.MetadataValue, keys ...string) *batchChange {
			r := &batchChange{
				Filter:      &granaryv1.DocumentFilter{},
				Action:      granaryv1.DocumentAction_DOCUMENT_ACTION_EDIT_METADATA,
				SetMetadata: map[string]*granaryv1.MetadataValue{},
			}
			for _, key := range keys {
				r.SetMetadata[key] = value
			}
			return r
		}
		five := &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Number{Number: 5}}
		c.mustChangeMany(edit(five, "kept", "old", "k0"), 40, 0)
		c.mustChangeMany(edit(five, "kept"), 0, 40)

		var keys []string
		for i := range kb.MaxMetadata - 1 {
			keys = append(keys, fmt.Sprint("k", i))
		}
		large := edit(
			&granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Text{Text: strings.Repeat("0", 1024)}},
			keys...)
		if _, err := c.changeMany(large); !apierror.Is(err, apierror.ReasonRequestInvalid) {
			t.Fatalf("one value too many: %v", err)
		}
		large.RemoveMetadata = []string{"old"}
		first, err := c.changeMany(large)
		if large.PageToken = first.GetNextPageToken(); err != nil || large.GetPageToken() == "" {
			t.Fatalf("the first page: %v, %v", first, err)
		}
		c.mustChangeMany(large, 40-first.GetChangedCount(), 0)
		if got := c.ready("d39").GetTypedMetadata(); got["kept"].GetNumber() != 5 || got["old"] != nil ||
			len(got["k0"].GetText()) != 1024 {
			t.Errorf("kept %v, old %v, k0 %v", got["kept"], got["old"], got["k0"])
		}
	})
}
