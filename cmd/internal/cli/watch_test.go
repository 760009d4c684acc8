package cli

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/client/sources"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

type watchFunc = func(context.Context, *granaryv1.WatchEventsRequest, func(*granaryv1.WatchEventsResponse) error) error

func progressOf(id string, state granaryv1.DocumentState, fraction float64) *granaryv1.WatchEventsResponse {
	return &granaryv1.WatchEventsResponse{
		Item: &granaryv1.WatchEventsResponse_Progress{Progress: &granaryv1.Progress{
			Document:    "knowledgeBases/handbook/documents/" + id,
			DisplayName: id,
			Version:     1,
			State:       state,
			Fraction:    fraction,
		}},
		ResumeToken: "p-" + id,
	}
}

// connection scripts one connection of a watch: it sends its messages, and ends with its error.
type connection struct {
	msgs []*granaryv1.WatchEventsResponse
	err  error // nil: stays open
}

// connections returns a watch handler that plays the next script for each new connection.
func connections(list ...connection) watchFunc {
	var n atomic.Int32
	return func(ctx context.Context, _ *granaryv1.WatchEventsRequest, send func(*granaryv1.WatchEventsResponse) error) error {
		i := int(n.Add(1)) - 1
		if i >= len(list) {
			return connect.NewError(connect.CodeInternal, "one connection too many")
		}
		for _, m := range list[i].msgs {
			if err := send(m); err != nil {
				return err
			}
		}
		if list[i].err != nil {
			return list[i].err
		}
		<-ctx.Done()
		return ctx.Err()
	}
}

// C4, A6: a watch prints events and progress, resumes after the last message
// when the connection is lost, and ends with 0 on ^C.
func TestWatchResumesAfterTheLastMessage(t *testing.T) {
	lost := rpcError(t, connect.CodeUnavailable, "UNAVAILABLE", "going away", 0)
	for name, style := range map[string]testEnv{"pipe": {}, "terminal": {terminal: true, width: 100}} {
		t.Run(name, func(t *testing.T) {
			plainEvent := eventOf("x", 0, 0)
			plainEvent.GetEvent().Document, plainEvent.GetEvent().Type = "", "config.changed"
			plainEvent.GetEvent().Details = map[string]string{"field": "top_n\x1b[2J", "by": "me"}
			f := &fake{}
			f.watch = connections(
				connection{
					[]*granaryv1.WatchEventsResponse{
						heartbeatOf(),
						eventOf("a.md", 1, queued),
						progressOf("a.md", embedding, 0.4),
					},
					lost,
				},
				connection{[]*granaryv1.WatchEventsResponse{eventOf("a.md", 1, ready)}, lost},
				connection{nil, lost},
				connection{[]*granaryv1.WatchEventsResponse{eventOf("b.pdf", 2, failed), plainEvent}, nil},
			)
			style.stopAt = "field=top_n"
			var sleeps []time.Duration
			style.sleeps = &sleeps
			r := granary(t, f.serve(t, false), style, "watch", "handbook", "--from-start")
			wantCode(t, r, cmdutil.ExitOK)
			golden(t, "watch."+name, r.stdout+"--- stderr\n"+r.stderr)
			reqs := got[*granaryv1.WatchEventsRequest](f)
			var tokens []string
			for _, q := range reqs {
				tokens = append(tokens, fmt.Sprintf("%s/%v", q.GetResumeToken(), q.GetFromStart()))
			}
			if s := strings.Join(tokens, " "); s != "/true p-a.md/false after-a.md/false after-a.md/false" {
				t.Errorf("resumed from %s", s)
			}
			if !reqs[0].GetIncludeProgress() || reqs[0].GetHeartbeat().AsDuration() != 15*time.Second ||
				len(sleeps) != 3 {
				t.Errorf("request %v, pauses %v", reqs[0], sleeps)
			}
		})
	}
}

// A connection that breaks without an error from the server is resumed too.
func TestWatchResumesABrokenConnection(t *testing.T) {
	for _, http1 := range []bool{false, true} {
		ctx, cancel := context.WithCancel(t.Context())
		var n atomic.Int32
		f := &fake{
			watch: func(ctx context.Context, r *granaryv1.WatchEventsRequest, send func(*granaryv1.WatchEventsResponse) error) error {
				if n.Add(1) == 2 {
					cancel()
					return nil
				}
				if err := send(eventOf("a.md", 1, ready)); err != nil {
					return err
				}
				panic(http.ErrAbortHandler) // net/http cuts the stream
			},
		}
		r := granary(t, f.serve(t, http1), testEnv{ctx: ctx}, "watch", "handbook")
		wantCode(t, r, cmdutil.ExitOK)
		reqs := got[*granaryv1.WatchEventsRequest](f)
		if len(reqs) != 2 || reqs[1].GetResumeToken() != "after-a.md" {
			t.Errorf("http1=%v: %v\n%s", http1, reqs, r.stderr)
		}
	}
}

func TestWatchJSONIsOneObjectALine(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	f := &fake{
		watch: func(_ context.Context, r *granaryv1.WatchEventsRequest, send func(*granaryv1.WatchEventsResponse) error) error {
			if r.GetResumeToken() != "T" || r.GetIncludeProgress() {
				return connect.NewError(connect.CodeInvalidArgument, r.String())
			}
			_ = send(heartbeatOf())
			_ = send(eventOf("a.md", 1, queued))
			return connect.NewError(connect.CodeNotFound, "the knowledge base was deleted")
		},
	}
	defer cancel()
	r := granary(
		t,
		f.serve(t, false),
		testEnv{ctx: ctx},
		"watch",
		"handbook",
		"--resume",
		"T",
		"--no-progress",
		"--json",
	)
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "granary: NOT_FOUND: the knowledge base was deleted")
	var msg granaryv1.WatchEventsResponse
	if err := protojson.Unmarshal([]byte(r.stdout), &msg); err != nil ||
		!proto.Equal(&msg, eventOf("a.md", 1, queued)) {
		t.Errorf("%v in %q", err, r.stdout)
	}
}

// A permanent error from the server ends a watch. Only transient errors are retried.
func TestWatchEndsOnAPermanentError(t *testing.T) {
	for _, code := range []connect.Code{connect.CodeNotFound, connect.CodeInvalidArgument, connect.CodeUnauthenticated, connect.CodeResourceExhausted, connect.CodeInternal} {
		f := &fake{
			watch: connections(
				connection{[]*granaryv1.WatchEventsResponse{heartbeatOf()}, rpcError(t, code, "SOME_REASON", "no", 0)},
			),
		}
		r := granary(t, f.serve(t, false), testEnv{}, "watch", "handbook")
		wantCode(t, r, cmdutil.ExitFailed)
		wantContains(t, r.stderr, "granary: SOME_REASON: no")
	}
}

// --wait ends when all documents are processed: events may come before the
// answer to the upload that caused them, and for other versions and documents.
func TestAddWaitsForAllDocuments(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "a.md", "a")
	write(t, dir, "b.md", "b")
	a, b := sources.ID("a.md"), sources.ID("b.md")
	uploaded := make(chan struct{}, 2)
	f := &fake{
		upload: func(s *granaryv1.DocumentSpec, _ []byte) (*granaryv1.UploadDocumentResponse, error) {
			uploaded <- struct{}{}
			return &granaryv1.UploadDocumentResponse{
				Document: &granaryv1.Document{
					Name:    s.GetKnowledgeBase() + "/documents/" + s.GetDocumentId(),
					Version: 2,
					State:   queued,
				},
			}, nil
		},
		watch: func(ctx context.Context, _ *granaryv1.WatchEventsRequest, send func(*granaryv1.WatchEventsResponse) error) error {
			_ = send(heartbeatOf())
			<-uploaded
			<-uploaded
			held := eventOf(a, 2, queued)
			held.GetEvent().Error = &granaryv1.DocumentError{
				Reason:    "EMBEDDER_UNAVAILABLE",
				Message:   "away",
				Retryable: true,
			}
			for _, m := range []*granaryv1.WatchEventsResponse{
				held, held, eventOf(a, 1, failed), eventOf("other", 2, failed), eventOf(a, 2, embedding), eventOf(b, 2, granaryv1.DocumentState_DOCUMENT_STATE_READY_EMPTY), eventOf(a, 3, ready),
			} {
				_ = send(m)
			}
			<-ctx.Done()
			return ctx.Err()
		},
	}
	r := granary(t, f.serve(t, false), testEnv{}, "doc", "add", "handbook", dir, "--wait")
	wantCode(t, r, cmdutil.ExitOK)
	wantContains(t, r.stdout, "ready        a.md\n", "ready_empty  b.md\n")
	wantContains(t, r.stderr, "; 2 processed, 0 not")
	if n := strings.Count(r.stderr, "processing is delayed: EMBEDDER_UNAVAILABLE: away"); n != 1 {
		t.Errorf("said %d times why processing is delayed:\n%s", n, r.stderr)
	}
	reqs := got[proto.Message](f)
	if _, first := reqs[0].(*granaryv1.WatchEventsRequest); !first {
		t.Error("events were not followed from before the first document on")
	}
	if n := len(got[*granaryv1.GetDocumentRequest](f)); n != 0 {
		t.Errorf("%d documents were read in vain", n)
	}
}

// A document that fails makes the command fail with the reason, so that it never reports success when nothing
// was indexed.
func TestAddWaitFailsWithTheReasons(t *testing.T) {
	dir := t.TempDir()
	for _, n := range []string{"a.md", "b.md", "c.md", "d.md"} {
		write(t, dir, n, n)
	}
	f := &fake{
		upload: func(s *granaryv1.DocumentSpec, d []byte) (*granaryv1.UploadDocumentResponse, error) {
			res, err := accept(nil)(s, d)
			if s.GetDisplayName() == "d.md" { // already exists, and failed earlier
				res.Duplicate, res.Document.State = true, failed
				res.Document.Error = &granaryv1.DocumentError{Reason: "ENCRYPTED"}
			}
			return res, err
		},
		watch: watchOf(eventOf(sources.ID("a.md"), 1, ready), eventOf(sources.ID("b.md"), 1, failed),
			eventOf(sources.ID("c.md"), 1, granaryv1.DocumentState_DOCUMENT_STATE_CANCELLED)),
	}
	r := granary(t, f.serve(t, false), testEnv{}, "doc", "add", "handbook", dir, "--wait")
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(
		t,
		r.stderr,
		"failed       b.md: MALFORMED: not a PDF (parse)\n",
		"failed       c.md: processing ended in state CANCELLED\n",
		"failed       d.md: ENCRYPTED\n",
		"; 1 processed, 3 not",
		"granary: 3 of 4 documents were not processed",
	)
	wantContains(t, r.stdout, "ready        a.md")
}

// If the watch starts only after the uploads, the documents are fetched to catch up.
func TestAddWaitReadsWhatItMissed(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "a.md", "a")
	read, uploaded := make(chan struct{}), make(chan struct{})
	f := &fake{
		upload: func(s *granaryv1.DocumentSpec, d []byte) (*granaryv1.UploadDocumentResponse, error) {
			defer close(uploaded)
			return accept(nil)(s, d)
		},
		answer: func(req proto.Message) (proto.Message, error) {
			if _, ok := req.(*granaryv1.GetKnowledgeBaseRequest); ok {
				return &granaryv1.GetKnowledgeBaseResponse{}, nil
			}
			defer close(read)
			return &granaryv1.GetDocumentResponse{
				Document: &granaryv1.Document{
					Name:    req.(*granaryv1.GetDocumentRequest).GetName(),
					Version: 1,
					State:   ready,
				},
			}, nil
		},
	}
	f.watch = func(ctx context.Context, _ *granaryv1.WatchEventsRequest, send func(*granaryv1.WatchEventsResponse) error) error {
		<-uploaded // delay the first message until after the upload
		return watchOf()(ctx, nil, send)
	}
	r := granary(t, f.serve(t, false), testEnv{}, "doc", "add", "handbook", dir, "--wait")
	wantCode(t, r, cmdutil.ExitOK)
	<-read
	wantContains(t, r.stdout, "ready        a.md")
}

// If the watch fails, --wait fails instead of reporting success.
func TestAddWaitFailsWithoutEvents(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "a.md", "a")
	f := &fake{upload: accept(nil)}
	r := granary(t, f.serve(t, false), testEnv{}, "doc", "add", "handbook", dir, "--wait")
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "1 added", "granary: UNIMPLEMENTED: not scripted")
}
