package webhook

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestARevisionThatIsUsedAgainGetsAnotherID_O2(t *testing.T) {
	id := func(at int64, diverged time.Time) string {
		e := &granaryv1.Event{Type: "document.added", Revision: 7, Time: timestamppb.New(time.Unix(at, 0))}
		return newPayload("acme", "kb", "uid", e, nil).distinguish(diverged).id
	}
	failover := time.Unix(100, 0)
	if before := id(99, time.Time{}); before != "msg_uid_7" || id(99, failover) != before {
		t.Errorf("an event from before the failover: %s, then %s", before, id(99, failover))
	}
	if first, second := id(101, failover), id(102, failover); first == "msg_uid_7" || first == second {
		t.Errorf("events after two failovers: %s and %s", first, second)
	}
}
