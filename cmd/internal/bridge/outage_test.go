package bridge

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/cluster"
	"granary.dev/granary/internal/outage"
)

func TestAHeldCallReportsWhatIsKnownOfItsOutcome_E4(t *testing.T) {
	unavailable, busy := grain.ReadError(), grain.BusyError()
	inDoubt := toAPIError(&cluster.Error{Reason: cluster.ReasonDeadLetter})

	for name, c := range map[string]struct{ first, later, want error }{
		"the store returns":        {unavailable, nil, nil},
		"the store stays away":     {unavailable, unavailable, unavailable},
		"a lost reply is replayed": {inDoubt, nil, nil},
		"a lost reply stays lost":  {inDoubt, unavailable, inDoubt},
		"overload is no outage":    {busy, nil, busy},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := outage.Config{Wait: time.Second, DatabaseDownFor: func() time.Duration { return 0 }}
			holder := outage.New(cfg, func(context.Context, string) (func(), bool) { return func() {}, true })

			next := c.first
			_, err := resendThroughOutage(holder.In(t.Context()), "acme", func() (proto.Message, error) {
				err := next
				next = c.later
				return nil, err
			})
			if !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		})
	}
}
