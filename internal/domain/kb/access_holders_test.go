package kb

import (
	"testing"
	"time"
)

func TestASyncGivesAReusedAddressOnlyNewItems_M9_M7(t *testing.T) {
	const kim = "user:kim@example.com"
	f, stated := newConnectorFixture(t), mustRule(t, "", nil, []string{kim})
	f.syncItem("a", stated)

	h := Handovers{kim: f.Document("a").Created.Add(time.Hour).UnixMilli()}
	sync := func(id, hash string) int {
		r := AddRequest{Origin: "connector://c/" + id, Site: "c", Source: Source{SHA256: hash}, Access: stated}
		return f.syncItem(id, f.QualifyAddition(h, r))
	}
	expect := func(user, want string) {
		t.Helper()
		if got := seenBy(f.KB, user, nil); got != want+"+x+y" {
			t.Errorf("%s sees %q, want %q", user, got, want)
		}
	}

	sync("b", "b")
	sync("c", "a") // a copy
	if n := sync("a", "a") + sync("b", "b"); n > 0 || !f.Document("b").HasStatedRule(stated) {
		t.Errorf("unchanged items cause %d events", n)
	}

	f.setConnectorRule(nil, Narrowing{Readers: stated, Handovers: &h})
	expect(kim, "ac")
	expect(h.Present(kim), "b")

	f.setConnectorRule(nil, Narrowing{Unknown: true})
	sync("a", "a")
	expect(h.Present(kim), "")
}
