package actors_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	tenancy "granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// slowReports delays each report of events, and its acknowledgement, by 300 ms.
type slowReports struct{ grain.Asker }

func (s slowReports) Ask(ctx context.Context, kind, tenant, id string, m proto.Message) (proto.Message, error) {
	if call, _ := m.(*nodev1.TenantCall); call.GetReportEvents() != nil {
		time.Sleep(300 * time.Millisecond)
		defer time.Sleep(300 * time.Millisecond)
	}
	return s.Asker.Ask(ctx, kind, tenant, id, m)
}

// C1: the first report makes the tenant read "one" and "two". The second covers "two" and "three".
func TestAReportThatOverlapsDeliveredEventsLosesNone_C1(t *testing.T) {
	t.Parallel()
	withEnv(
		t,
		envOptions{asker: func(a grain.Asker) grain.Asker { return slowReports{a} }},
		func(t *testing.T, env *testEnv) {
			c := env.createKB("notes")
			env.createWebhook("added", &granaryv1.Webhook{EventTypes: []string{tenancy.EventDocumentAdded}})
			waitBriefly()
			for _, id := range []string{"one", "two", "three"} {
				c.mustAdd(id, "alpha "+id)
				time.Sleep(200 * time.Millisecond)
			}
			time.Sleep(time.Minute)
			env.wantReceived(
				"all documents",
				hooks+"added",
				"document.added one",
				"document.added two",
				"document.added three",
			)
			if left := env.webhookRows(); len(left) > 0 {
				t.Errorf("still stored: %q", left)
			}
		},
	)
}
