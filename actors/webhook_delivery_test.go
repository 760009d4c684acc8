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

// fakeReceiver is a fake webhook sender: it records deliveries and answers for each endpoint.
type fakeReceiver struct {
	mu     sync.Mutex
	answer map[string]func(receivedDelivery) int // by URL, default 200; status 0 means no response
	got    []receivedDelivery
}

// receivedDelivery is a delivery that arrived, whatever the response was.
type receivedDelivery struct {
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

func (r *fakeReceiver) Check(url string) error {
	if !strings.HasPrefix(url, "https://") {
		return &pipeline.Error{Stage: "fetch", Reason: apierror.ReasonURLNotValid, Message: "the URL cannot be fetched"}
	}
	return nil
}

func (r *fakeReceiver) Send(ctx context.Context, l webhook.Message) (webhook.Response, error) {
	h := receivedDelivery{url: l.URL, id: l.ID, at: time.Now()}
	if err := json.Unmarshal(l.Body, &h); err != nil {
		return webhook.Response{}, err
	}
	select { // network latency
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

// respondWith sets the status codes that an endpoint returns from now on.
func (r *fakeReceiver) respondWith(url string, answer func(receivedDelivery) int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.answer == nil {
		r.answer = make(map[string]func(receivedDelivery) int)
	}
	r.answer[url] = answer
}

func always(status int) func(receivedDelivery) int {
	return func(receivedDelivery) int { return status }
}

// received returns the deliveries that an endpoint received, as "type document".
func (r *fakeReceiver) received(url string) []string {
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

func (r *fakeReceiver) deliveries() []receivedDelivery {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.got)
}

func (r *fakeReceiver) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.got = nil
}

const hooks = "https://hooks.example.com/"

func (env *testEnv) createWebhook(id string, about *granaryv1.Webhook) *granaryv1.Webhook {
	env.t.Helper()
	if about == nil {
		about = &granaryv1.Webhook{}
	}
	if about.Url == "" {
		about.Url = hooks + id
	}
	r := env.tenantCall(
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_CreateWebhook{CreateWebhook: &nodev1.CreateWebhook{
			Request: &granaryv1.CreateWebhookRequest{Webhook: about}, Id: id, Salt: []byte("salt")}}},
	)
	if r.GetWebhook() == nil {
		env.t.Fatalf("no webhook: %v", r)
	}
	return r.GetWebhook().GetWebhook()
}

func (env *testEnv) getWebhook(id string) *granaryv1.Webhook {
	env.t.Helper()
	r := env.tenantCall(
		&nodev1.TenantCall{
			Operation: &nodev1.TenantCall_GetWebhook{GetWebhook: &granaryv1.GetWebhookRequest{Name: id}},
		},
	)
	return r.GetWebhook().GetWebhook()
}

func (env *testEnv) deliveries(id string) []*granaryv1.WebhookDelivery {
	env.t.Helper()
	r := env.tenantCall(
		&nodev1.TenantCall{
			Operation: &nodev1.TenantCall_ListWebhookDeliveries{
				ListWebhookDeliveries: &granaryv1.ListWebhookDeliveriesRequest{Parent: id},
			},
		},
	)
	if r.GetWebhookDeliveries() == nil {
		env.t.Fatalf("deliveries: %v", r)
	}
	return r.GetWebhookDeliveries().GetDeliveries()
}

func (env *testEnv) resend(id string, r *granaryv1.ResendWebhookDeliveriesRequest) *nodev1.TenantReply {
	env.t.Helper()
	r.Name = id
	return env.tenantCall(
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_ResendWebhookDeliveries{ResendWebhookDeliveries: r}},
	)
}

// waitBriefly lets two seconds pass, which is enough for pending deliveries.
func waitBriefly() {
	time.Sleep(2 * time.Second)
	synctest.Wait()
}

// webhookRows returns the names of the rows that the tenant has stored for its webhooks.
func (env *testEnv) webhookRows() (names []string) {
	env.t.Helper()
	all, err := env.store.Counters(env.t.Context(), tenantIdentity())
	if err != nil {
		env.t.Fatal(err)
	}
	for _, c := range all {
		if strings.HasPrefix(c.Name, "webhook/") {
			names = append(names, c.Name)
		}
	}
	return names
}

func (env *testEnv) wantReceived(what string, url string, want ...string) {
	env.t.Helper()
	if got := env.receiver.received(url); !slices.Equal(got, want) {
		env.t.Errorf("%s: heard %q, want %q", what, got, want)
	}
}

// C1: a webhook receives the events after its creation, in order for each document, filtered by type and
// knowledge base. Delivered events are not retained.
func TestWebhooksReceiveEvents_C1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		before := env.createKB("before")
		before.mustAdd("old", "alpha")
		waitBriefly()
		env.createWebhook("all", nil)
		env.createWebhook("failed", &granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentFailed}})
		env.createWebhook("notes", &granaryv1.Webhook{
			EventTypes:     []string{tenancy.EventDocumentReady, tenancy.EventKBDeleted},
			KnowledgeBases: []string{"knowledgeBases/notes"},
		})
		c := env.createKB("notes")
		c.mustAdd("one", "beta one")
		waitBriefly()
		before.mustAdd("two", "gamma two")
		waitBriefly()
		if _, err := c.call(
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_DeleteDocument{
					DeleteDocument: &granaryv1.DeleteDocumentRequest{Name: "knowledgeBases/notes/documents/one"},
				},
			},
		); err != nil {
			t.Fatal(err)
		}
		waitBriefly()
		if _, err := c.call(
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_Delete{Delete: &granaryv1.DeleteKnowledgeBaseRequest{}},
			},
		); err != nil {
			t.Fatal(err)
		}
		waitBriefly()
		env.wantReceived(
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
		env.wantReceived("a type that did not happen", hooks+"failed")
		env.wantReceived("some types of one knowledge base",
			hooks+"notes", "document.ready one", "knowledge_base.deleted notes")
		if left := env.webhookRows(); len(left) > 0 {
			t.Errorf("still stored: %q", left)
		}
		ids := make(map[string]string)
		for _, h := range env.receiver.deliveries() {
			if was, ok := ids[h.url+h.id]; ok {
				t.Errorf("%s and %s have one id", was, h.Type)
			}
			ids[h.url+h.id] = h.Type
			if h.Type == tenancy.EventDocumentReady && (h.Data.DisplayName == "" || h.Data.Revision == 0) {
				t.Errorf("told of a document: %+v", h)
			}
		}
		if d := env.deliveries("notes"); len(d) != 1 || d[0].GetEventType() != tenancy.EventKBDeleted ||
			d[0].GetStatusCode() != 200 {
			t.Errorf("deliveries after the knowledge base is gone: %v", d)
		}
	})
}

// An unavailable endpoint is retried with backoff, blocks no other, and gets all events in order when it
// recovers.
func TestRecoveredEndpointGetsAllEventsInOrder(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		env.receiver.respondWith(hooks+"away", always(0))
		env.createWebhook("away", &granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentReady}})
		env.createWebhook("well", &granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentReady}})
		c := env.createKB("notes")
		var want []string
		for i := range 12 {
			id := fmt.Sprintf("d%02d", i)
			c.mustAdd(id, "alpha "+id)
			c.settle(id)
			want = append(want, "document.ready "+id)
		}
		time.Sleep(10 * time.Hour)
		env.wantReceived("the other", hooks+"well", want...)
		if n := len(env.receiver.received(hooks + "away")); n < 20 || n > 60 {
			t.Errorf("%d tries in ten hours", n)
		}
		if left := env.webhookRows(); len(left) != 2 {
			t.Errorf("stored for an address that is away: %q", left)
		}
		if h := env.getWebhook("away"); h.GetFailingSince() == nil || h.GetDisabled() {
			t.Errorf("%v", h)
		}
		if d := env.deliveries("away"); len(d) != 3 ||
			d[0].GetState() != granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_RETRYING ||
			d[0].GetErrorReason() != "TIMEOUT" {
			t.Errorf("deliveries: %v", d)
		}
		env.restart()
		env.receiver.clear()
		env.receiver.respondWith(hooks+"away", nil)
		env.getWebhook("away") // activates the tenant, since this test has no waker
		time.Sleep(2 * time.Hour)
		env.wantReceived("after it is back", hooks+"away", want...)
		if left := env.webhookRows(); len(left) > 0 {
			t.Errorf("still stored: %q", left)
		}
	})
}

// A single rejected event blocks no others, is retried for three days, and can be resent after that.
func TestRejectedEventBlocksNoOther(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		env.receiver.respondWith(hooks+"a", func(h receivedDelivery) int {
			if strings.HasSuffix(h.Data.Document, "/bad") {
				return 500
			}
			return 204
		})
		env.createWebhook("a", &granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentReady}})
		c := env.createKB("notes")
		for _, id := range []string{"one", "bad", "two"} {
			c.mustAdd(id, "alpha "+id)
			c.settle(id)
		}
		waitBriefly()
		if got := env.receiver.received(hooks + "a"); !slices.Contains(got,
			"document.ready one") || !slices.Contains(got, "document.ready two") {
			t.Errorf("the others: %q", got)
		}
		env.crash() // the next activation also knows that the event is being retried
		c.mustAdd("three", "alpha three")
		time.Sleep(4 * 24 * time.Hour)
		var tries int
		for _, got := range env.receiver.received(hooks + "a") {
			if got == "document.ready bad" {
				tries++
			}
		}
		if tries != 10 {
			t.Errorf("%d tries", tries)
		}
		var bad *granaryv1.WebhookDelivery
		for _, d := range env.deliveries("a") {
			if strings.HasSuffix(d.GetSubject(), "/bad") {
				bad = d
			}
		}
		if bad.GetState() != granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_FAILED ||
			bad.GetStatusCode() != 500 ||
			int(bad.GetAttempts()) != tries {
			t.Errorf("given up after %d: %v", tries, bad)
		}
		if h := env.getWebhook("a"); h.GetDisabled() || h.GetFailingSince() != nil {
			t.Errorf("%v", h)
		}
		env.receiver.clear()
		env.receiver.respondWith(hooks+"a", nil)
		if r := env.resend(
			"a",
			&granaryv1.ResendWebhookDeliveriesRequest{
				What: &granaryv1.ResendWebhookDeliveriesRequest_Delivery{Delivery: bad.GetName()},
			},
		); r.GetDone() == nil {
			t.Fatalf("resend: %v", r)
		}
		waitBriefly()
		env.wantReceived("sent again", hooks+"a", "document.ready bad")
		if got := env.receiver.deliveries(); len(got) != 1 || !strings.HasSuffix(bad.GetName(), "/"+got[0].id) {
			t.Errorf("sent again as %v, was %s", got, bad.GetName())
		}
	})
}

// An endpoint that fails for five days or returns 410 is disabled with a reason, and missed events can be
// resent later. An endpoint that rejects its only event stays enabled.
func TestDeadEndpointsAreDisabled(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		env.receiver.respondWith(hooks+"dead", always(503))
		env.receiver.respondWith(hooks+"gone", always(410))
		for _, id := range []string{"dead", "gone"} {
			env.createWebhook(id, &granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentReady}})
		}
		env.receiver.respondWith(hooks+"sole", always(500))
		env.createWebhook("sole", &granaryv1.Webhook{EventTypes: []string{tenancy.EventKBCreated}})
		c := env.createKB("notes")
		begun := time.Now()
		for _, id := range []string{"one", "two"} {
			c.mustAdd(id, "alpha "+id)
			c.settle(id)
		}
		waitBriefly()
		if h := env.getWebhook("gone"); h.GetDisabledReason() != tenancy.WebhookGone ||
			len(env.receiver.received(hooks+"gone")) != 1 {
			t.Errorf("%v after %q", h, env.receiver.received(hooks+"gone"))
		}
		time.Sleep(4 * 24 * time.Hour)
		if h := env.getWebhook("dead"); h.GetDisabled() {
			t.Errorf("after four days: %v", h)
		}
		time.Sleep(2 * 24 * time.Hour)
		h := env.getWebhook("dead")
		if h.GetDisabledReason() != tenancy.WebhookFailing || h.GetFailingSince() == nil {
			t.Errorf("after six days: %v", h)
		}
		if h, d := env.getWebhook("sole"), env.deliveries("sole"); h.GetDisabled() || h.GetFailingSince() != nil ||
			len(d) != 1 || d[0].GetState() != granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_FAILED {
			t.Errorf("a single event that was refused: %v, %v", h, d)
		}
		env.receiver.clear()
		c.mustAdd("three", "alpha three")
		time.Sleep(2 * 24 * time.Hour)
		env.wantReceived("a disabled one", hooks+"dead")
		since := &granaryv1.ResendWebhookDeliveriesRequest{
			What: &granaryv1.ResendWebhookDeliveriesRequest_Since{Since: timestamppb.New(begun)},
		}
		if r := env.resend("dead", since); r.GetError().GetReason() != apierror.ReasonWebhookDisabled {
			t.Errorf("sent again to a disabled one: %v", r)
		}
		env.receiver.respondWith(hooks+"dead", nil)
		env.tenantCall(
			&nodev1.TenantCall{
				Operation: &nodev1.TenantCall_UpdateWebhook{UpdateWebhook: &granaryv1.UpdateWebhookRequest{
					Webhook: &granaryv1.Webhook{
						Name: "webhooks/dead",
					},
					UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"disabled"}},
				}},
			},
		)
		waitBriefly()
		env.wantReceived("on again", hooks+"dead")
		if r := env.resend("dead", since); r.GetDone() == nil {
			t.Fatalf("resend: %v", r)
		}
		waitBriefly()
		env.wantReceived("since it was dead",
			hooks+"dead", "document.ready one", "document.ready two", "document.ready three")
		if left := env.webhookRows(); len(left) > 0 {
			t.Errorf("still stored: %q", left)
		}
	})
}

// A planned stop lets the delivery in flight finish, and the next owner continues after it.
func TestAPlannedStopRepeatsNoDelivery(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
		env.createWebhook("a", &granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentAdded}})
		c := env.createKB("notes")
		var want []string
		env.receiver.respondWith(
			hooks+"a",
			func(receivedDelivery) int { time.Sleep(300 * time.Millisecond); return 200 },
		)
		for i := range 6 {
			id := fmt.Sprint("d", i)
			c.mustAdd(id, "alpha "+id)
			want = append(want, "document.added "+id)
		}
		time.Sleep(time.Second)
		env.restart()
		time.Sleep(time.Minute)
		env.wantReceived("before and after", hooks+"a", want...)
	})
}

// C1: after a crash at any step, each event is delivered at least once, and always with the same id.
func TestNoEventIsLostWhenANodeDiesAtAnyStep_C1(t *testing.T) {
	t.Parallel()
	for step := 1; ; step += testsize.Of(3, 13) {
		over := false
		withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
			env.createWebhook(
				"a",
				&granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentReady, tenancy.EventDocumentDeleted}},
			)
			c := env.createKB("notes")
			waitBriefly()
			env.faults.crashAt(step, step%2 == 0)
			_, _ = c.add("one", "alpha one")
			time.Sleep(5 * time.Second)
			over = !env.faults.hasCrashed()
			env.crash()
			c.mustAdd("one", "alpha one")
			c.mustAdd("two", "alpha two")
			time.Sleep(time.Minute)
			got := env.receiver.received(hooks + "a")
			for _, want := range []string{"document.ready one", "document.ready two"} {
				if !slices.Contains(got, want) {
					t.Errorf("died at step %d: %q, without %q", step, got, want)
				}
			}
			ids := make(map[string]string)
			for _, h := range env.receiver.deliveries() {
				if was, ok := ids[h.Data.Document+h.Type]; ok && was != h.id {
					t.Errorf("died at step %d: %s of %s as %s and %s", step, h.Type, h.Data.Document, was, h.id)
				}
				ids[h.Data.Document+h.Type] = h.id
			}
			if left := env.webhookRows(); len(left) > 0 {
				t.Errorf("died at step %d: still stored: %q", step, left)
			}
		})
		if over || t.Failed() {
			return
		}
	}
}
