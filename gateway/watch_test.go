package gateway_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// fakeJournal is the event journal of a scripted knowledge base. next is called with the number of each
// read, to fail or delay it. If it is nil, reads return immediately.
type fakeJournal struct {
	uid      string
	head     int64
	progress []*v1.Progress
	next     func(ctx context.Context, read int, r *nodev1.ReadEvents) error
	reads    atomic.Int64 // streams of one test may overlap
}

func (s *fakeJournal) ask(ctx context.Context, a grainCall) (proto.Message, error) {
	r := a.kb().GetReadEvents()
	read := int(s.reads.Add(1))
	if s.next != nil {
		if err := s.next(ctx, read, r); err != nil {
			return nil, err
		}
	}
	out := &nodev1.ReadEventsResult{Uid: s.uid, Revision: s.head, ProgressCursor: "c1"}
	for rev := r.GetAfterRevision() + 1; r.GetAfterRevision() >= 0 && rev <= s.head; rev++ {
		out.Events = append(out.Events, &v1.Event{Revision: rev, Type: "document.added"})
	}
	if r.GetIncludeProgress() && r.GetProgressCursor() != "c1" {
		out.Progress = s.progress
	}
	return &nodev1.KnowledgeBaseReply{Revision: s.head, Result: &nodev1.KnowledgeBaseReply_Events{Events: out}}, nil
}

// hang blocks until ctx ends or the read's wait is over.
func hang(ctx context.Context, wait time.Duration) error {
	t := time.NewTimer(wait)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (env *testEnv) watch(
	ctx context.Context,
	req *v1.WatchEventsRequest,
) granaryv1connect.EventServiceWatchEventsClientStream {
	env.Helper()
	req.KnowledgeBase = "handbook"
	stream, err := granaryv1connect.NewEventServiceClient(env.client(env.token("viewer"))).WatchEvents(ctx, req)
	if err != nil {
		env.Fatal(err)
	}
	return stream
}

func TestWatchFromTheStartIsGaplessAndResumesAnywhere_A6(t *testing.T) {
	env := start(t)
	s := &fakeJournal{uid: "u1", head: 5, progress: []*v1.Progress{{Document: "d1"}, {Document: "d2"}}}
	s.next = func(ctx context.Context, read int, r *nodev1.ReadEvents) error {
		if read == 1 {
			return nil
		}
		return hang(ctx, r.GetWait().AsDuration())
	}
	env.grains.setScript(s.ask)
	ctx, cancel := context.WithCancel(t.Context())
	stream := env.watch(ctx, &v1.WatchEventsRequest{FromStart: true, IncludeProgress: true})
	var tokens []string
	for want := int64(1); want <= 5; want++ {
		m, err := stream.Receive()
		if err != nil || m.GetEvent().GetRevision() != want {
			t.Fatalf("want %d: %v %v", want, m, err)
		}
		tokens = append(tokens, m.GetResumeToken())
	}
	for _, want := range []string{"d1", "d2"} {
		if m, err := stream.Receive(); err != nil || m.GetProgress().GetDocument() != want {
			t.Fatalf("want %s: %v %v", want, m, err)
		}
	}
	cancel()
	if r := env.grains.all()[0].kb().GetReadEvents(); r.GetWait().AsDuration() != 0 || r.GetAfterRevision() != 0 {
		t.Errorf("first read %v", r)
	}
	for after, token := range tokens[:4] {
		ctx, cancel := context.WithCancel(t.Context())
		env.grains.setScript((&fakeJournal{uid: "u1", head: 5}).ask)
		m, err := env.watch(ctx, &v1.WatchEventsRequest{ResumeToken: token}).Receive()
		if err != nil || m.GetEvent().GetRevision() != int64(after)+2 {
			t.Errorf("resumed after %d: %v %v", after+1, m, err)
		}
		cancel()
	}
}

func TestWatchFromNowOnBeginsWithAHeartbeatAndMissesNothing(t *testing.T) {
	env := start(t)
	s := &fakeJournal{uid: "u1", head: 7}
	s.next = func(_ context.Context, read int, _ *nodev1.ReadEvents) error {
		if read == 2 {
			s.head = 8
		}
		return nil
	}
	env.grains.setScript(s.ask)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stream := env.watch(ctx, &v1.WatchEventsRequest{})
	m, err := stream.Receive()
	if err != nil || m.GetHeartbeat().GetRevision() != 7 || m.GetResumeToken() == "" {
		t.Fatalf("first %v %v", m, err)
	}
	if m, err = stream.Receive(); err != nil || m.GetEvent().GetRevision() != 8 {
		t.Fatalf("second %v %v", m, err)
	}
}

func TestHeartbeatsComeInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := startInMemory(t)
		s := &fakeJournal{uid: "u1", head: 1, next: func(ctx context.Context, _ int, r *nodev1.ReadEvents) error {
			return hang(ctx, r.GetWait().AsDuration())
		}}
		env.grains.setScript(s.ask)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		begin := time.Now() // the first one is sent when the stream opens
		stream := env.watch(ctx, &v1.WatchEventsRequest{Heartbeat: durationpb.New(time.Second)})
		for range 2 {
			if m, err := stream.Receive(); err != nil || m.GetHeartbeat() == nil {
				t.Fatal(m, err)
			}
		}
		if took := time.Since(begin); took != time.Second {
			t.Errorf("the second heartbeat came after %v, want 1 s", took)
		}
		for _, a := range env.grains.all() {
			if wait := a.kb().GetReadEvents().GetWait().AsDuration(); wait > time.Second {
				t.Errorf("a read may wait %v, beyond the next heartbeat", wait)
			}
		}
	})
}

func TestWatchRidesOutAnOwnersMove_E2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := startInMemory(t)
		s := &fakeJournal{uid: "u1", head: 2, next: func(_ context.Context, read int, _ *nodev1.ReadEvents) error {
			switch read {
			case 1, 2:
				return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, "moving")
			case 3:
				return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonBusy, "full")
			}
			return nil
		}}
		env.grains.setScript(s.ask)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		stream := env.watch(ctx, &v1.WatchEventsRequest{FromStart: true})
		for want := int64(1); want <= 2; want++ {
			if m, err := stream.Receive(); err != nil || m.GetEvent().GetRevision() != want {
				t.Fatal(m, err)
			}
		}
	})
}

func TestWatchErrors(t *testing.T) {
	env := start(t)
	token := func(uid string) string {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		env.grains.setScript((&fakeJournal{uid: uid, head: 3}).ask)
		m, err := env.watch(ctx, &v1.WatchEventsRequest{}).Receive()
		if err != nil {
			t.Fatal(err)
		}
		return m.GetResumeToken()
	}
	other, own := token("u2"), token("u1")
	s := &fakeJournal{uid: "u1", head: 3}
	for name, c := range map[string]struct {
		script func(context.Context, grainCall) (proto.Message, error)
		req    *v1.WatchEventsRequest
		code   connect.Code
		reason string
	}{
		"malformed token":        {s.ask, &v1.WatchEventsRequest{ResumeToken: "?"}, connect.CodeInvalidArgument, apierror.ReasonResumeTokenInvalid},
		"another incarnation's":  {s.ask, &v1.WatchEventsRequest{ResumeToken: other}, connect.CodeInvalidArgument, apierror.ReasonResumeTokenInvalid},
		"from a future revision": {(&fakeJournal{uid: "u1", head: 2}).ask, &v1.WatchEventsRequest{ResumeToken: own}, connect.CodeInvalidArgument, apierror.ReasonResumeTokenInvalid},
		"heartbeat out of range": {s.ask, &v1.WatchEventsRequest{Heartbeat: durationpb.New(time.Millisecond)}, connect.CodeInvalidArgument, apierror.ReasonRequestInvalid},
		"no such knowledge base": {func(context.Context, grainCall) (proto.Message, error) {
			return errorReply(5, apierror.ReasonKnowledgeBaseNotFound, "none"), nil
		}, &v1.WatchEventsRequest{}, connect.CodeNotFound, apierror.ReasonKnowledgeBaseNotFound},
	} {
		env.grains.setScript(c.script)
		_, err := env.watch(t.Context(), c.req).Receive()
		if connect.CodeOf(err) != c.code || detailsOf(t, err).info.GetReason() != c.reason {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAWatchEndsWhenItsKnowledgeBaseIsReplaced(t *testing.T) {
	env := start(t)
	s := &fakeJournal{uid: "u1", head: 1}
	s.next = func(_ context.Context, read int, _ *nodev1.ReadEvents) error {
		if read == 2 {
			s.uid = "u2"
		}
		return nil
	}
	env.grains.setScript(s.ask)
	stream := env.watch(t.Context(), &v1.WatchEventsRequest{FromStart: true})
	if _, err := stream.Receive(); err != nil {
		t.Fatal(err)
	}
	_, err := stream.Receive()
	if connect.CodeOf(err) != connect.CodeNotFound {
		t.Errorf("%v", err)
	}
}

func TestDisconnectEndsAWatchAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := startInMemory(t)
		reading, ended := make(chan struct{}), make(chan error, 1)
		s := &fakeJournal{uid: "u1", head: 1, next: func(ctx context.Context, read int, _ *nodev1.ReadEvents) error {
			if read == 1 {
				return nil
			}
			close(reading)
			<-ctx.Done()
			ended <- ctx.Err()
			return ctx.Err()
		}}
		env.grains.setScript(s.ask)
		ctx, cancel := context.WithCancel(t.Context())
		if _, err := env.watch(ctx, &v1.WatchEventsRequest{}).Receive(); err != nil {
			t.Fatal(err)
		}
		<-reading
		cancel()
		synctest.Wait()
		select {
		case err := <-ended:
			if !errors.Is(err, context.Canceled) {
				t.Errorf("the read ended by its own time, not with its client: %v", err)
			}
		default:
			t.Fatal("the read goes on")
		}
	})
}

func TestWatchOverHTTP1WithJSON_A6(t *testing.T) {
	env := start(t)
	s := &fakeJournal{uid: "u1", head: 1, next: func(_ context.Context, read int, _ *nodev1.ReadEvents) error {
		if read > 1 {
			return apierror.Errorf(apierror.CodeNotFound, apierror.ReasonKnowledgeBaseNotFound, "deleted")
		}
		return nil
	}}
	env.grains.setScript(s.ask)
	body := `{"knowledgeBase":"handbook","fromStart":true}`
	_, out := env.do("POST", "/granary.v1.EventService/WatchEvents", "\x00\x00\x00\x00"+string(rune(len(body)))+body,
		"Content-Type", "application/connect+json", "Authorization", "Bearer "+env.token("viewer"))
	if !strings.Contains(out, `"document.added"`) || !strings.Contains(out, apierror.ReasonKnowledgeBaseNotFound) {
		t.Errorf("%q", out)
	}
}

func TestShutdownWithAnOpenWatch_H3(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := startInMemory(t, defaultGrace)
		s := &fakeJournal{uid: "u1", head: 1, next: func(ctx context.Context, read int, _ *nodev1.ReadEvents) error {
			if read == 1 {
				return nil
			}
			<-ctx.Done()
			return ctx.Err()
		}}
		env.grains.setScript(s.ask)
		stream := env.watch(t.Context(), &v1.WatchEventsRequest{})
		first, err := stream.Receive()
		if err != nil {
			t.Fatal(err)
		}
		begin := time.Now()
		done := make(chan error, 1)
		go func() { done <- env.gateway.Shutdown(context.Background()) }()
		_, err = stream.Receive()
		if d := detailsOf(t, err); connect.CodeOf(err) != connect.CodeUnavailable ||
			d.retry.GetRetryDelay().AsDuration() <= 0 {
			t.Errorf("the stream ended with %v", err)
		}
		if took := time.Since(begin); took != 500*time.Millisecond {
			t.Errorf("the stream was cut after %v, want the grace period of 0.5 s", took)
		}
		if err := <-done; err != nil {
			t.Errorf("Shutdown: %v", err)
		}
		env.wantStoppedInTime(begin)
		if first.GetResumeToken() == "" {
			t.Error("no token to resume with")
		}
		if err := env.gateway.Shutdown(context.Background()); err != nil {
			t.Errorf("again: %v", err)
		}
	})
}
