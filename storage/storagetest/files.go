package storagetest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

func fileTests() []testCase {
	return []testCase{
		{"L1_FilesAreSetReplacedAndDroppedWithEvents", filesAreUpdated},
		{"L1_FilesAreListedInBothOrders", filesAreListed},
		{"L1_NobodyUsesAFileThatIsDropped", droppedFilesAreNotUsed},
		{"L1_WhoUsedAFileBeforeItWasDroppedIsKnown", dropRacesWithUse},
		{"INV13_FilesOfTenantsDoNotMixAndAreErasedWithTheirs", eraseRemovesFiles},
		{"L1_FilesOutliveTheStoreThatWroteThem", filesAreDurable},
	}
}

// owner acquires the tenant's grain, which owns its files.
func (s *suite) owner(t *testing.T, tenant string) storeapi.Fence {
	t.Helper()
	f, _ := s.acquire(t, storeapi.Identity{Kind: "tenant", Tenant: tenant, ID: tenant})
	return f
}

func file(id string, expires time.Time) storeapi.File {
	return storeapi.File{ID: id, Expires: expires, Data: []byte("about " + id)}
}

func wantFiles(t *testing.T, got []storeapi.File, err error, want ...storeapi.File) {
	t.Helper()
	must(t, err)
	same := func(a, b storeapi.File) bool {
		return a.ID == b.ID && a.Expires.Equal(b.Expires) && string(a.Data) == string(b.Data)
	}
	if !slices.EqualFunc(got, want, same) {
		t.Fatalf("files are %v, want %v", got, want)
	}
}

func (s *suite) wantListed(t *testing.T, tenant string, want ...storeapi.File) {
	t.Helper()
	got, err := s.Files.ListFiles(s.ctx, tenant, storeapi.FileQuery{Limit: 100})
	wantFiles(t, got, err, want...)
}

func filesAreUpdated(t *testing.T, s *suite) {
	f := s.owner(t, "acme")
	a, b, c := file("a", time.Time{}), file("b", at(time.Hour)), file("c", at(0))
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{Events: events(0, 1), SetFiles: []storeapi.File{b, a, c}}))
	s.wantListed(t, "acme", a, b, c)
	got, err := s.Files.Files(s.ctx, "acme", []string{"b", "unknown", "b"})
	wantFiles(t, got, err, b)
	got, err = s.Files.ExpiringFiles(s.ctx, "acme", 10)
	wantFiles(t, got, err, c, b)
	got, err = s.Files.ExpiringFiles(s.ctx, "acme", 1)
	wantFiles(t, got, err, c)
	// Replaced, dropped, and dropped and set at once, where setting wins.
	later := file("b", time.Time{})
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{
		Head:      1,
		SetFiles:  []storeapi.File{later},
		DropFiles: []string{"a", "b", "unknown"},
	}))
	s.wantListed(t, "acme", later, c)
	for what, batch := range map[string]storeapi.Batch{
		"at a wrong head":      {Head: 7, SetFiles: []storeapi.File{a}, DropFiles: []string{"c"}},
		"a file without an id": {Head: 1, SetFiles: []storeapi.File{a, {}}, DropFiles: []string{"c"}},
		"with a blob that is not there": {
			Head:       1,
			SetFiles:   []storeapi.File{a},
			DropFiles:  []string{"c"},
			ClaimBlobs: []string{"none"},
		},
	} {
		if err := s.Journal.Append(s.ctx, f, batch); err == nil {
			t.Errorf("%s: taken", what)
		}
	}
	s.wantListed(t, "acme", later, c)
}

func filesAreListed(t *testing.T, s *suite) {
	f := s.owner(t, "acme")
	var all []storeapi.File
	for i := range 10 {
		all = append(all, file(fmt.Sprintf("f%d", i), time.Time{}))
	}
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{SetFiles: all}))
	for _, c := range []struct {
		q    storeapi.FileQuery
		want []storeapi.File
	}{
		{storeapi.FileQuery{Limit: 3}, all[:3]},
		{storeapi.FileQuery{After: "f2", Limit: 3}, all[3:6]},
		{storeapi.FileQuery{After: "f20", Limit: 3}, all[3:6]}, // a cursor that no longer exists
		{storeapi.FileQuery{After: "f8", Limit: 3}, all[9:]},
		{storeapi.FileQuery{After: "f9", Limit: 3}, nil},
		{storeapi.FileQuery{Backward: true, Limit: 2}, []storeapi.File{all[9], all[8]}},
		{storeapi.FileQuery{After: "f8", Backward: true, Limit: 2}, []storeapi.File{all[7], all[6]}},
		{storeapi.FileQuery{After: "f0", Backward: true, Limit: 2}, nil},
		{storeapi.FileQuery{}, nil},
	} {
		got, err := s.Files.ListFiles(s.ctx, "acme", c.q)
		wantFiles(t, got, err, c.want...)
	}
}

func droppedFilesAreNotUsed(t *testing.T, s *suite) {
	f := s.owner(t, "acme")
	a, b := file("a", at(0)), file("b", time.Time{})
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{SetFiles: []storeapi.File{a, b}}))
	for _, kb := range []string{"k2", "k1", "k2"} {
		got, err := s.Files.UseFiles(s.ctx, grain("acme", kb), []string{"a", "unknown"})
		wantFiles(t, got, err, a)
	}
	users := func(file, after string, limit int, want ...string) {
		t.Helper()
		got, err := s.Files.FileUsers(s.ctx, "acme", file, after, limit)
		must(t, err)
		if !slices.Equal(got, want) {
			t.Errorf("%s is used by %q, want %q", file, got, want)
		}
	}
	users("a", "", 10, "k1", "k2")
	users("a", "", 1, "k1")
	users("a", "k1", 10, "k2")
	users("b", "", 10)
	users("unknown", "", 10)
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{DropFiles: []string{"a"}}))
	got, err := s.Files.UseFiles(s.ctx, grain("acme", "k3"), []string{"a", "b"})
	wantFiles(t, got, err, b)
	users("a", "", 10, "k1", "k2")
	must(t, s.Files.EndFileUses(s.ctx, "acme", "a"))
	users("a", "", 10)
	users("b", "", 10, "k3")
	// Erasing a knowledge base ends its uses.
	k3, _ := s.acquire(t, grain("acme", "k3"))
	must(t, s.Journal.Erase(s.ctx, k3))
	users("b", "", 10)
}

// dropRacesWithUse drops files while knowledge bases use them. Every use that got a file must be listed
// afterwards.
func dropRacesWithUse(t *testing.T, s *suite) {
	f := s.owner(t, "acme")
	const files, users = 8, 4
	var all []storeapi.File
	var ids []string
	for i := range files {
		all = append(all, file(fmt.Sprintf("f%d", i), time.Time{}))
		ids = append(ids, all[i].ID)
	}
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{SetFiles: all}))
	type result struct {
		kb  string
		got []storeapi.File
		err error
	}
	results := make(chan result, users)
	for i := range users {
		go func() {
			kb := fmt.Sprintf("k%d", i)
			got, err := s.Files.UseFiles(s.ctx, grain("acme", kb), ids)
			results <- result{kb, got, err}
		}()
	}
	err := s.Journal.Append(s.ctx, f, storeapi.Batch{DropFiles: ids})
	known := make(map[string]bool)
	for _, id := range ids {
		list, err := s.Files.FileUsers(s.ctx, "acme", id, "", 100)
		must(t, err)
		for _, kb := range list {
			known[kb+" "+id] = true
		}
	}
	for range users {
		r := <-results
		must(t, r.err)
		for _, f := range r.got {
			if !known[r.kb+" "+f.ID] {
				t.Errorf("%s got %s, and nobody knows", r.kb, f.ID)
			}
		}
	}
	must(t, err)
}

func eraseRemovesFiles(t *testing.T, s *suite) {
	a, b := file("a", time.Time{}), storeapi.File{ID: "a", Data: []byte("another's")}
	acme, other := s.owner(t, "acme"), s.owner(t, "other")
	must(t, s.Journal.Append(s.ctx, acme, storeapi.Batch{SetFiles: []storeapi.File{a}}))
	must(t, s.Journal.Append(s.ctx, other, storeapi.Batch{SetFiles: []storeapi.File{b}}))
	s.wantListed(t, "acme", a)
	s.wantListed(t, "other", b)
	for _, tenant := range []string{"acme", "other"} {
		if _, err := s.Files.UseFiles(s.ctx, grain(tenant, "k1"), []string{"a"}); err != nil {
			t.Fatal(err)
		}
	}
	k, _ := s.acquire(t, grain("acme", "acme")) // a knowledge base with its tenant's name
	must(t, s.Journal.Erase(s.ctx, k))
	s.wantListed(t, "acme", a)
	must(t, s.Journal.Erase(s.ctx, acme))
	s.wantListed(t, "acme")
	s.wantListed(t, "other", b)
	if users, err := s.Files.FileUsers(s.ctx, "acme", "a", "", 10); err != nil || len(users) != 0 {
		t.Errorf("still used by %q, %v", users, err)
	}
	if users, err := s.Files.FileUsers(s.ctx, "other", "a", "", 10); err != nil || len(users) != 1 {
		t.Errorf("the other tenant's is used by %q, %v", users, err)
	}
}

func filesAreDurable(t *testing.T, s *suite) {
	f := s.owner(t, "acme")
	want := file("a", at(time.Minute))
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{SetFiles: []storeapi.File{want}}))
	s.checkDurable(t, func(s *suite) { s.wantListed(t, "acme", want) })
}
