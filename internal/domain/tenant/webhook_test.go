package tenant_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/tenant"
)

// tenantOf applies events to a tenant through their stored form.
type tenantOf struct {
	*testing.T
	*tenant.Tenant
}

func (t tenantOf) do(events []kb.Event, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range events {
		typ, data, err := event.Encode(e)
		if err == nil {
			e, err = event.Decode(typ, data)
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
	w := tenantOf{t, tenant.New("acme", settings.TierStarter)}
	hook := tenant.Webhook{
		ID:      "a",
		URL:     "https://example.com/",
		Secrets: []tenant.WebhookSecret{{Salt: []byte("one")}},
		Created: epoch,
		WebhookFilter: tenant.WebhookFilter{
			EventTypes:     []string{tenant.EventDocumentReady},
			KnowledgeBases: []string{"notes"},
		},
	}
	w.do(w.CreateWebhook(hook))
	for reason, wrong := range map[string]tenant.Webhook{
		apierror.ReasonRequestInvalid: {
			ID:            "b",
			WebhookFilter: tenant.WebhookFilter{EventTypes: []string{"document.indexed"}},
		},
		apierror.ReasonUnavailable: {ID: "a"},
	} {
		if _, err := w.CreateWebhook(wrong); !apierror.Is(err, reason) {
			t.Errorf("%+v: %v", wrong, err)
		}
	}
	if _, err := w.UpdateWebhook(
		"a",
		func(h *tenant.Webhook) { h.KnowledgeBases = []string{"No id"} },
	); !apierror.Is(
		err,
		apierror.ReasonRequestInvalid,
	) {
		t.Errorf("no id: %v", err)
	}
	if events, err := w.UpdateWebhook(
		"a",
		func(h *tenant.Webhook) { h.Disable("", epoch) },
	); err != nil ||
		len(events) > 0 {
		t.Errorf("no change: %v %v", events, err)
	}
	w.do(w.UpdateWebhook("a", func(h *tenant.Webhook) { h.Disable(tenant.WebhookGone, epoch) }))
	if h, err := w.Webhook("a"); err != nil || h.Disabled != tenant.WebhookGone || !h.DisabledAt.Equal(epoch) ||
		!reflect.DeepEqual(h.WebhookFilter, hook.WebhookFilter) {
		t.Errorf("%+v %v", h, err)
	}
	for i := 1; i < 20; i++ {
		w.do(w.CreateWebhook(tenant.Webhook{ID: fmt.Sprint("c", i)}))
	}
	if _, err := w.CreateWebhook(tenant.Webhook{ID: "d"}); !apierror.Is(err, apierror.ReasonTooMany) {
		t.Errorf("the 21st: %v", err)
	}
	encode := w.Freeze()
	w.do(w.DeleteWebhook("a"), nil)
	if _, err := w.Webhook("a"); !apierror.Is(err, apierror.ReasonWebhookNotFound) || len(w.DeleteWebhook("a")) > 0 {
		t.Errorf("after its end: %v", err)
	}
	image, err := encode()
	if err != nil {
		t.Fatal(err)
	}
	if back, err := tenant.Restore("acme", settings.TierStarter, image); err != nil || len(back.Webhooks()) != 20 {
		t.Errorf("of a snapshot: %v", err)
	}
	if err := kb.Fit(
		kb.FormatFirst,
		[]kb.Event{&tenant.WebhookSet{Webhook: hook}},
	); !apierror.Is(
		err,
		apierror.ReasonUpgradeUnfinished,
	) {
		t.Errorf("while the first release may go on: %v", err)
	}
}

func TestPreviousWebhookSecretsExpire(t *testing.T) {
	w := tenantOf{t, tenant.New("acme", settings.TierStarter)}
	w.do(w.CreateWebhook(tenant.Webhook{ID: "a", Secrets: []tenant.WebhookSecret{{Salt: []byte("0")}}}))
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
