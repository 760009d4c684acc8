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
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/outage"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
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

func TestAWriteWithoutAKeyIsHeldOnlyIfItChangedNothing_H3(t *testing.T) {
	// As it arrives from another node.
	unapplied := grain.ErrorCodec{}.Decode(&nodev1.Error{
		Code:     int32(apierror.CodeUnavailable),
		Reason:   apierror.ReasonUnavailable,
		Metadata: map[string]string{"unapplied": "true"},
	})

	for name, c := range map[string]struct {
		first, later error
		succeeds     bool
	}{
		"the store returns":    {first: unapplied, succeeds: true},
		"the store stays away": {first: unapplied, later: unapplied},
		"a lost reply":         {first: toAPIError(&cluster.Error{Reason: cluster.ReasonDeadLetter})},
		"an unknown outcome":   {first: grain.ReadError()},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := outage.Config{Wait: time.Second, DatabaseDownFor: func() time.Duration { return 0 }}
			holder := outage.New(cfg, func(context.Context, string) (func(), bool) { return func() {}, true })

			next := c.first
			_, err := resendIfUnapplied(holder.In(t.Context()), "acme", func() (proto.Message, error) {
				err := next
				next = c.later
				return nil, err
			})
			if isMarked, _ := grain.CutUnapplied(err); (err == nil) != c.succeeds || isMarked {
				t.Errorf("%s: got %v, still marked: %v", name, err, isMarked)
			}
		})
	}
}
