package actors_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/actors/webhook"
	"granary.dev/granary/internal/domain/apierror"
	tenancy "granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/testkit/testsize"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// receiver is a fake webhook sender: it records deliveries and answers for each endpoint.
type receiver struct {
	mu     sync.Mutex
	answer map[string]func(heard) int // by URL; 0: no answer. None: 200
	got    []heard
}

// heard is a delivery that arrived, whatever the response was.
type heard struct {
	url, id string
	at      time.Time
	Type    string `json:"type"`
	Data    struct {
		KnowledgeBase, Document, DisplayName string
		Revision                             int64
		Metadata                             map[string]any
		Error                                *struct{ Reason string }
	} `json:"data"`
}

func (r *receiver) Check(url string) error {
	if !strings.HasPrefix(url, "https://") {
		return &pipeline.Error{Stage: "fetch", Reason: apierror.ReasonURLNotValid, Message: "the URL cannot be fetched"}
	}
	return nil
}

func (r *receiver) Send(ctx context.Context, l webhook.Message) (webhook.Response, error) {
	h := heard{url: l.URL, id: l.ID, at: time.Now()}
	if err := json.Unmarshal(l.Body, &h); err != nil {
		return webhook.Response{}, err
	}
	select { // the way there
	case <-time.After(10 * time.Millisecond):
	case <-ctx.Done():
		return webhook.Response{}, ctx.Err()
	}
	r.mu.Lock()
	r.got = append(r.got, h)
	answer := r.answer[l.URL]
	r.mu.Unlock()
	status := 200
	if answer != nil {
		status = answer(h)
	}
	if status == 0 {
		return webhook.Response{}, &pipeline.Error{
			Stage:   "fetch",
			Reason:  "TIMEOUT",
			Message: "the server was too slow",
			Err:     errors.New("slow"),
		}
	}
	return webhook.Response{Status: status}, nil
}

// says decides what an address says from now on.
func (r *receiver) says(url string, answer func(heard) int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.answer == nil {
		r.answer = make(map[string]func(heard) int)
	}
	r.answer[url] = answer
}

func always(status int) func(heard) int { return func(heard) int { return status } }

// heard returns the deliveries that an endpoint received, as "type document".
func (r *receiver) heard(url string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []string
	for _, h := range r.got {
		if h.url == url {
			about := h.Data.Document
			if about == "" {
				about = h.Data.KnowledgeBase
			}
			all = append(all, h.Type+" "+about[strings.LastIndexByte(about, '/')+1:])
		}
	}
	return all
}

func (r *receiver) deliveries() []heard {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.got)
}

func (r *receiver) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.got = nil
}

const hooks = "https://hooks.example.com/"

// hook makes a webhook.
func (w *world) hook(id string, about *granaryv1.Webhook) *granaryv1.Webhook {
	w.t.Helper()
	if about == nil {
		about = &granaryv1.Webhook{}
	}
	if about.Url == "" {
		about.Url = hooks + id
	}
	r := w.tenantCall(
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_CreateWebhook{CreateWebhook: &nodev1.CreateWebhook{
			Request: &granaryv1.CreateWebhookRequest{Webhook: about}, Id: id, Salt: []byte("salt")}}},
	)
	if r.GetWebhook() == nil {
		w.t.Fatalf("no webhook: %v", r)
	}
	return r.GetWebhook().GetWebhook()
}

func (w *world) getHook(id string) *granaryv1.Webhook {
	w.t.Helper()
	r := w.tenantCall(
		&nodev1.TenantCall{
			Operation: &nodev1.TenantCall_GetWebhook{GetWebhook: &granaryv1.GetWebhookRequest{Name: id}},
		},
	)
	return r.GetWebhook().GetWebhook()
}

func (w *world) deliveries(id string) []*granaryv1.WebhookDelivery {
	w.t.Helper()
	r := w.tenantCall(
		&nodev1.TenantCall{
			Operation: &nodev1.TenantCall_ListWebhookDeliveries{
				ListWebhookDeliveries: &granaryv1.ListWebhookDeliveriesRequest{Parent: id},
			},
		},
	)
	if r.GetWebhookDeliveries() == nil {
		w.t.Fatalf("deliveries: %v", r)
	}
	return r.GetWebhookDeliveries().GetDeliveries()
}

func (w *world) resend(id string, r *granaryv1.ResendWebhookDeliveriesRequest) *nodev1.TenantReply {
	w.t.Helper()
	r.Name = id
	return w.tenantCall(
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_ResendWebhookDeliveries{ResendWebhookDeliveries: r}},
	)
}

// settled lets everything happen that needs no more than a moment.
func settled() {
	time.Sleep(2 * time.Second)
	synctest.Wait()
}

// postbox counts what the tenant has stored for its webhooks.
func (w *world) postbox() (names []string) {
	w.t.Helper()
	all, err := w.disk.Counters(w.t.Context(), tenantIdentity())
	if err != nil {
		w.t.Fatal(err)
	}
	for _, c := range all {
		if strings.HasPrefix(c.Name, "webhook/") {
			names = append(names, c.Name)
		}
	}
	return names
}

func (w *world) wantHeard(what string, url string, want ...string) {
	w.t.Helper()
	if got := w.receiver.heard(url); !slices.Equal(got, want) {
		w.t.Errorf("%s: heard %q, want %q", what, got, want)
	}
}

// C1: who has a webhook is told of what happens from then on, of each document in order, by
// type of event and knowledge base; and nothing is stored once it was told.
func TestWebhooksAreToldWhatHappens_C1(t *testing.T) {
	t.Parallel()
	bubble(t, setup{}, func(t *testing.T, w *world) {
		before := w.created("before")
		before.mustAdd("old", "alpha")
		settled()
		w.hook("all", nil)
		w.hook("failed", &granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentFailed}})
		w.hook("notes", &granaryv1.Webhook{
			EventTypes:     []string{tenancy.EventDocumentReady, tenancy.EventKBDeleted},
			KnowledgeBases: []string{"knowledgeBases/notes"},
		})
		c := w.created("notes")
		c.mustAdd("one", "beta one")
		settled()
		before.mustAdd("two", "gamma two")
		settled()
		if _, err := c.call(
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_DeleteDocument{
					DeleteDocument: &granaryv1.DeleteDocumentRequest{Name: "knowledgeBases/notes/documents/one"},
				},
			},
		); err != nil {
			t.Fatal(err)
		}
		settled()
		if _, err := c.call(
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_Delete{Delete: &granaryv1.DeleteKnowledgeBaseRequest{}},
			},
		); err != nil {
			t.Fatal(err)
		}
		settled()
		w.wantHeard(
			"everything",
			hooks+"all",
			"knowledge_base.created notes",
			"document.added one",
			"document.ready one",
			"document.added two",
			"document.ready two",
			"document.deleted one",
			"knowledge_base.deleted notes",
		)
		w.wantHeard("a type that did not happen", hooks+"failed")
		w.wantHeard("some types of one knowledge base",
			hooks+"notes", "document.ready one", "knowledge_base.deleted notes")
		if left := w.postbox(); len(left) > 0 {
			t.Errorf("still stored: %q", left)
		}
		ids := make(map[string]string)
		for _, h := range w.receiver.deliveries() {
			if was, ok := ids[h.url+h.id]; ok {
				t.Errorf("%s and %s have one id", was, h.Type)
			}
			ids[h.url+h.id] = h.Type
			if h.Type == tenancy.EventDocumentReady && (h.Data.DisplayName == "" || h.Data.Revision == 0) {
				t.Errorf("told of a document: %+v", h)
			}
		}
		if d := w.deliveries(
			"notes",
		); len(d) != 1 || d[0].GetEventType() != tenancy.EventKBDeleted ||
			d[0].GetStatusCode() != 200 {
			t.Errorf("deliveries after the knowledge base is gone: %v", d)
		}
	})
}

// An address that takes nothing is tried less and less often, holds up nobody else, and gets
// all of it in order when it is back.
func TestAnAddressThatWasAwayGetsEverythingInOrder(t *testing.T) {
	t.Parallel()
	bubble(t, setup{}, func(t *testing.T, w *world) {
		w.receiver.says(hooks+"away", always(0))
		w.hook("away", &granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentReady}})
		w.hook("well", &granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentReady}})
		c := w.created("notes")
		var want []string
		for i := range 12 {
			id := fmt.Sprintf("d%02d", i)
			c.mustAdd(id, "alpha "+id)
			c.settle(id)
			want = append(want, "document.ready "+id)
		}
		time.Sleep(10 * time.Hour)
		w.wantHeard("the other", hooks+"well", want...)
		if n := len(w.receiver.heard(hooks + "away")); n < 20 || n > 60 {
			t.Errorf("%d tries in ten hours", n)
		}
		if left := w.postbox(); len(left) != 2 {
			t.Errorf("stored for an address that is away: %q", left)
		}
		if h := w.getHook("away"); h.GetFailingSince() == nil || h.GetDisabled() {
			t.Errorf("%v", h)
		}
		if d := w.deliveries(
			"away",
		); len(d) != 3 || d[0].GetState() != granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_RETRYING ||
			d[0].GetErrorReason() != "TIMEOUT" {
			t.Errorf("deliveries: %v", d)
		}
		w.restart()
		w.receiver.clear()
		w.receiver.says(hooks+"away", nil)
		w.getHook("away") // nobody wakes the tenant here
		time.Sleep(2 * time.Hour)
		w.wantHeard("after it is back", hooks+"away", want...)
		if left := w.postbox(); len(left) > 0 {
			t.Errorf("still stored: %q", left)
		}
	})
}

// One event that is refused while others are taken holds up none of them, is tried for three
// days, and can be sent again when the cause is mended.
func TestOneRefusedEventHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	bubble(t, setup{}, func(t *testing.T, w *world) {
		w.receiver.says(hooks+"a", func(h heard) int {
			if strings.HasSuffix(h.Data.Document, "/bad") {
				return 500
			}
			return 204
		})
		w.hook("a", &granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentReady}})
		c := w.created("notes")
		for _, id := range []string{"one", "bad", "two"} {
			c.mustAdd(id, "alpha "+id)
			c.settle(id)
		}
		settled()
		if got := w.receiver.heard(hooks + "a"); !slices.Contains(got,
			"document.ready one") || !slices.Contains(got, "document.ready two") {
			t.Errorf("the others: %q", got)
		}
		w.crash() // the event is known to be late by the next one, too
		c.mustAdd("three", "alpha three")
		time.Sleep(4 * 24 * time.Hour)
		var tries int
		for _, got := range w.receiver.heard(hooks + "a") {
			if got == "document.ready bad" {
				tries++
			}
		}
		if tries != 10 {
			t.Errorf("%d tries", tries)
		}
		var bad *granaryv1.WebhookDelivery
		for _, d := range w.deliveries("a") {
			if strings.HasSuffix(d.GetSubject(), "/bad") {
				bad = d
			}
		}
		if bad.GetState() != granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_FAILED ||
			bad.GetStatusCode() != 500 ||
			int(bad.GetAttempts()) != tries {
			t.Errorf("given up after %d: %v", tries, bad)
		}
		if h := w.getHook("a"); h.GetDisabled() || h.GetFailingSince() != nil {
			t.Errorf("%v", h)
		}
		w.receiver.clear()
		w.receiver.says(hooks+"a", nil)
		if r := w.resend(
			"a",
			&granaryv1.ResendWebhookDeliveriesRequest{
				What: &granaryv1.ResendWebhookDeliveriesRequest_Delivery{Delivery: bad.GetName()},
			},
		); r.GetDone() == nil {
			t.Fatalf("resend: %v", r)
		}
		settled()
		w.wantHeard("sent again", hooks+"a", "document.ready bad")
		if got := w.receiver.deliveries(); len(got) != 1 || !strings.HasSuffix(bad.GetName(), "/"+got[0].id) {
			t.Errorf("sent again as %v, was %s", got, bad.GetName())
		}
	})
}

// An address that takes nothing for five days, or says that it is gone, is disabled and says
// so; what happened meanwhile can be had when it is back. Who only refuses a single event, there
// being no other, may take the next.
func TestDeadAddressesAreDisabled(t *testing.T) {
	t.Parallel()
	bubble(t, setup{}, func(t *testing.T, w *world) {
		w.receiver.says(hooks+"dead", always(503))
		w.receiver.says(hooks+"gone", always(410))
		for _, id := range []string{"dead", "gone"} {
			w.hook(id, &granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentReady}})
		}
		w.receiver.says(hooks+"sole", always(500))
		w.hook("sole", &granaryv1.Webhook{EventTypes: []string{tenancy.EventKBCreated}})
		c := w.created("notes")
		begun := time.Now()
		for _, id := range []string{"one", "two"} {
			c.mustAdd(id, "alpha "+id)
			c.settle(id)
		}
		settled()
		if h := w.getHook(
			"gone",
		); h.GetDisabledReason() != tenancy.WebhookGone ||
			len(w.receiver.heard(hooks+"gone")) != 1 {
			t.Errorf("%v after %q", h, w.receiver.heard(hooks+"gone"))
		}
		time.Sleep(4 * 24 * time.Hour)
		if h := w.getHook("dead"); h.GetDisabled() {
			t.Errorf("after four days: %v", h)
		}
		time.Sleep(2 * 24 * time.Hour)
		h := w.getHook("dead")
		if h.GetDisabledReason() != tenancy.WebhookFailing || h.GetFailingSince() == nil {
			t.Errorf("after six days: %v", h)
		}
		if h, d := w.getHook(
			"sole",
		), w.deliveries(
			"sole",
		); h.GetDisabled() || h.GetFailingSince() != nil ||
			len(d) != 1 ||
			d[0].GetState() != granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_FAILED {
			t.Errorf("a single event that was refused: %v, %v", h, d)
		}
		w.receiver.clear()
		c.mustAdd("three", "alpha three")
		time.Sleep(2 * 24 * time.Hour)
		w.wantHeard("a disabled one", hooks+"dead")
		since := &granaryv1.ResendWebhookDeliveriesRequest{
			What: &granaryv1.ResendWebhookDeliveriesRequest_Since{Since: timestamppb.New(begun)},
		}
		if r := w.resend("dead", since); r.GetError().GetReason() != apierror.ReasonWebhookDisabled {
			t.Errorf("sent again to a disabled one: %v", r)
		}
		w.receiver.says(hooks+"dead", nil)
		w.tenantCall(
			&nodev1.TenantCall{
				Operation: &nodev1.TenantCall_UpdateWebhook{UpdateWebhook: &granaryv1.UpdateWebhookRequest{
					Webhook: &granaryv1.Webhook{
						Name: "webhooks/dead",
					},
					UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"disabled"}},
				}},
			},
		)
		settled()
		w.wantHeard("on again", hooks+"dead")
		if r := w.resend("dead", since); r.GetDone() == nil {
			t.Fatalf("resend: %v", r)
		}
		settled()
		w.wantHeard("since it was dead",
			hooks+"dead", "document.ready one", "document.ready two", "document.ready three")
		if left := w.postbox(); len(left) > 0 {
			t.Errorf("still stored: %q", left)
		}
	})
}

// A planned stop lets the delivery in flight finish, and the next owner continues after it.
func TestAPlannedStopRepeatsNoDelivery(t *testing.T) {
	t.Parallel()
	bubble(t, setup{waker: true}, func(t *testing.T, w *world) {
		w.hook("a", &granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentAdded}})
		c := w.created("notes")
		var want []string
		w.receiver.says(hooks+"a", func(heard) int { time.Sleep(300 * time.Millisecond); return 200 })
		for i := range 6 {
			id := fmt.Sprint("d", i)
			c.mustAdd(id, "alpha "+id)
			want = append(want, "document.added "+id)
		}
		time.Sleep(time.Second)
		w.restart()
		time.Sleep(time.Minute)
		w.wantHeard("before and after", hooks+"a", want...)
	})
}

// C1: whenever the node dies, a webhook hears of everything at least once, and of nothing
// under two ids.
func TestNoEventIsLostWhenANodeDiesAtAnyStep_C1(t *testing.T) {
	t.Parallel()
	for step := 1; ; step += testsize.Of(3, 13) {
		over := false
		bubble(t, setup{waker: true}, func(t *testing.T, w *world) {
			w.hook(
				"a",
				&granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentReady, tenancy.EventDocumentDeleted}},
			)
			c := w.created("notes")
			settled()
			w.faults.dieAt(step, step%2 == 0)
			_, _ = c.add("one", "alpha one")
			time.Sleep(5 * time.Second)
			over = !w.faults.burntOut()
			w.crash()
			c.mustAdd("one", "alpha one")
			c.mustAdd("two", "alpha two")
			time.Sleep(time.Minute)
			got := w.receiver.heard(hooks + "a")
			for _, want := range []string{"document.ready one", "document.ready two"} {
				if !slices.Contains(got, want) {
					t.Errorf("died at step %d: %q, without %q", step, got, want)
				}
			}
			ids := make(map[string]string)
			for _, h := range w.receiver.deliveries() {
				if was, ok := ids[h.Data.Document+h.Type]; ok && was != h.id {
					t.Errorf("died at step %d: %s of %s as %s and %s", step, h.Type, h.Data.Document, was, h.id)
				}
				ids[h.Data.Document+h.Type] = h.id
			}
			if left := w.postbox(); len(left) > 0 {
				t.Errorf("died at step %d: still stored: %q", step, left)
			}
		})
		if over || t.Failed() {
			return
		}
	}
}
