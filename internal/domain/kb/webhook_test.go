package kb_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// tenantOf folds decided events, by their stored form.
type tenantOf struct {
	*testing.T
	*kb.Tenant
}

func (t tenantOf) do(events []kb.Event, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range events {
		typ, data, err := kb.EncodeEvent(e)
		if err == nil {
			e, err = kb.DecodeEvent(typ, data)
		}
		if err == nil {
			err = t.Apply(t.Revision()+1, e)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestRulesOfWebhooks_C1(t *testing.T) {
	w := tenantOf{t, kb.NewTenant("acme", kb.TierStarter)}
	hook := kb.Webhook{ID: "a", URL: "https://example.com/", Secrets: []kb.WebhookSecret{{Salt: []byte("one")}}, Created: epoch,
		WebhookFilter: kb.WebhookFilter{EventTypes: []string{kb.EventDocumentReady}, KnowledgeBases: []string{"notes"}}}
	w.do(w.CreateWebhook(hook))
	for reason, wrong := range map[string]kb.Webhook{
		kb.ReasonRequestInvalid: {ID: "b", WebhookFilter: kb.WebhookFilter{EventTypes: []string{"document.indexed"}}},
		kb.ReasonUnavailable:    {ID: "a"},
	} {
		if _, err := w.CreateWebhook(wrong); !kb.Is(err, reason) {
			t.Errorf("%+v: %v", wrong, err)
		}
	}
	if _, err := w.UpdateWebhook("a", func(h *kb.Webhook) { h.KnowledgeBases = []string{"No id"} }); !kb.Is(err, kb.ReasonRequestInvalid) {
		t.Errorf("no id: %v", err)
	}
	if events, err := w.UpdateWebhook("a", func(h *kb.Webhook) { h.Disable("", epoch) }); err != nil || len(events) > 0 {
		t.Errorf("no change: %v %v", events, err)
	}
	w.do(w.UpdateWebhook("a", func(h *kb.Webhook) { h.Disable(kb.WebhookGone, epoch) }))
	if h, err := w.Webhook("a"); err != nil || h.Disabled != kb.WebhookGone || !h.DisabledAt.Equal(epoch) || !reflect.DeepEqual(h.WebhookFilter, hook.WebhookFilter) {
		t.Errorf("%+v %v", h, err)
	}
	for i := 1; i < 20; i++ {
		w.do(w.CreateWebhook(kb.Webhook{ID: fmt.Sprint("c", i)}))
	}
	if _, err := w.CreateWebhook(kb.Webhook{ID: "d"}); !kb.Is(err, kb.ReasonTooMany) {
		t.Errorf("the 21st: %v", err)
	}
	encode := w.Freeze()
	w.do(w.DeleteWebhook("a"), nil)
	if _, err := w.Webhook("a"); !kb.Is(err, kb.ReasonWebhookNotFound) || len(w.DeleteWebhook("a")) > 0 {
		t.Errorf("after its end: %v", err)
	}
	image, err := encode()
	if err != nil {
		t.Fatal(err)
	}
	if back, err := kb.RestoreTenant("acme", kb.TierStarter, image); err != nil || len(back.Webhooks()) != 20 {
		t.Errorf("of a snapshot: %v", err)
	}
	if err := kb.Fit(kb.FormatFirst, []kb.Event{&kb.WebhookSet{Webhook: hook}}); !kb.Is(err, kb.ReasonUpgradeUnfinished) {
		t.Errorf("while the first release may go on: %v", err)
	}
}

func TestFormerSecretsOfAWebhookEndInTheirTime(t *testing.T) {
	w := tenantOf{t, kb.NewTenant("acme", kb.TierStarter)}
	w.do(w.CreateWebhook(kb.Webhook{ID: "a", Secrets: []kb.WebhookSecret{{Salt: []byte("0")}}}))
	good := func(at time.Time) (salts []string) {
		h, _ := w.Webhook("a")
		for _, s := range h.Salts(at) {
			salts = append(salts, string(s))
		}
		return salts
	}
	w.do(w.RotateWebhook("a", []byte("1"), time.Hour, epoch))
	w.do(w.RotateWebhook("a", []byte("2"), 24*time.Hour, epoch))
	for after, want := range map[time.Duration][]string{0: {"2", "1", "0"}, 2 * time.Hour: {"2", "1"}, 25 * time.Hour: {"2"}} {
		if got := good(epoch.Add(after)); !slices.Equal(got, want) {
			t.Errorf("after %v: %q, want %q", after, got, want)
		}
	}
	w.do(w.RotateWebhook("a", []byte("3"), 0, epoch))
	if got := good(epoch); !slices.Equal(got, []string{"3"}) {
		t.Errorf("the others ended at once: %q", got)
	}
	for i := range 10 {
		w.do(w.RotateWebhook("a", fmt.Append(nil, i), time.Hour, epoch))
	}
	if got := good(epoch); len(got) != 5 {
		t.Errorf("%d are good at a time", len(got))
	}
}
