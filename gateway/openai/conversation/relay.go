package conversation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/openai/wire"
	"granary.dev/granary/gateway/restriction"
	"granary.dev/granary/internal/domain/attachment"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const (
	// heartbeat is the interval of comments in a quiet stream: proxies close idle connections.
	heartbeat = 15 * time.Second
	// writeTimeout is the longest pause of a client while it receives.
	writeTimeout = 30 * time.Second
	// maxBody leaves room for the files and pictures that front ends resend with every question.
	maxBody = 32 << 20
)

// API asks questions as the caller of an HTTP request.
type API struct {
	ask    granaryv1connect.AskServiceClient
	access granaryv1connect.AccessServiceClient
	files  granaryv1connect.FileServiceClient
}

// NewAPI returns an API that calls through client.
func NewAPI(client *connect.Client) API {
	return API{
		ask:    granaryv1connect.NewAskServiceClient(client),
		access: granaryv1connect.NewAccessServiceClient(client),
		files:  granaryv1connect.NewFileServiceClient(client),
	}
}

// Read decodes a request's body. It ignores unknown fields, unless one is a user or a filter outside the paths that the
// route reads. Only an authenticated caller can send a large body.
func (a API) Read(w http.ResponseWriter, r *http.Request, into any, alsoRead ...string) error {
	maxBytes := int64(wire.MaxBody)
	if r.ContentLength < 0 || r.ContentLength > wire.MaxBody {
		if _, err := a.access.WhoAmI(r.Context(), &v1.WhoAmIRequest{}); err != nil {
			return err
		}
		maxBytes = maxBody
	}

	var body bytes.Buffer
	r.Body = io.NopCloser(io.TeeReader(r.Body, &body)) // the server closes the original
	if err := wire.ReadKnown(w, r, into, maxBytes); err != nil {
		if e := wire.ErrorOf(err); e.Status == http.StatusRequestEntityTooLarge {
			e.Message += " " + attachment.TooLargeError().Message
			return e
		}
		return err
	}

	if path := restriction.InJSON(body.Bytes(), slices.Concat(readPaths, alsoRead)...); path != "" {
		return wire.Invalid(path, restriction.Refusal(path))
	}
	return nil
}

// Reject reports an invalid request. A caller without a valid credential learns only that.
func (a API) Reject(w http.ResponseWriter, r *http.Request, err error) {
	if wire.ErrorOf(err).Own {
		if _, denied := a.access.WhoAmI(r.Context(), &v1.WhoAmIRequest{}); denied != nil {
			err = denied
		}
	}
	wire.Fail(w, err)
}

// item is a message of the API, or the error that ended its stream: io.EOF after a complete answer.
type item struct {
	message *v1.AskResponse
	err     error
}

// Relay passes one answer on to an HTTP client.
type Relay struct {
	// First is the message with the hits, once [Relay.Steps] has returned.
	First *v1.AskResponse

	ctx       context.Context
	items     <-chan item
	out       http.ResponseWriter
	control   *http.ResponseController
	streaming bool
	writeErr  error
}

// Ask sends a question and waits for the first message. The answer ends with ctx, which the caller must cancel.
//
// A reasoning effort selects the mode. Clients send one by default, so it is ignored if the caller may not use research mode.
func (a API) Ask(ctx context.Context, w http.ResponseWriter, req *v1.AskRequest, effort string) (*Relay, error) {
	req.Steps = true
	req.RepeatFound = true
	req.Progress = true // the stream and its heartbeat begin with the first message

	if effort != "" && req.Research == nil {
		chosen := proto.CloneOf(req)
		chosen.Research = new(effort != "none" && effort != "minimal" && effort != "low")
		if r, err := a.open(ctx, w, chosen); err == nil || wire.ErrorOf(err).Code != "RESEARCH_NOT_ALLOWED" {
			return r, err
		}
	}
	return a.open(ctx, w, req)
}

func (a API) open(ctx context.Context, w http.ResponseWriter, req *v1.AskRequest) (*Relay, error) {
	r := &Relay{ctx: ctx, items: a.receive(ctx, req), out: w, control: http.NewResponseController(w)}
	// The API limits an answer's time. These calls fail only on writers without deadlines.
	_ = r.control.SetReadDeadline(time.Time{})
	_ = r.control.SetWriteDeadline(time.Time{})
	first, ok := <-r.items
	if !ok {
		return nil, ctx.Err()
	}
	r.First = first.message
	return r, first.err
}

// receive passes on the API's messages until ctx ends. Nothing follows an error.
func (a API) receive(ctx context.Context, req *v1.AskRequest) <-chan item {
	items := make(chan item)
	go func() {
		defer close(items)
		pass := func(i item) bool {
			select {
			case items <- i:
				return i.err == nil
			case <-ctx.Done():
				return false
			}
		}
		stream, err := a.ask.Ask(ctx, req)
		if err != nil {
			pass(item{err: err})
			return
		}
		defer func() { _ = stream.Close() }()
		for {
			m, err := stream.Receive()
			if !pass(item{m, err}) {
				return
			}
		}
	}()
	return items
}

// Steps calls each for every step of research, until the hits have arrived.
func (r *Relay) Steps(each func(*v1.ResearchStep)) (err error) {
	for ; err == nil && r.First.GetFound() == nil; r.First, err = r.next() {
		if step := r.First.GetStep(); step != nil {
			each(step)
		}
	}
	return err
}

// Statements calls each for every statement, and found if a second search adds hits. It returns the end of the answer.
func (r *Relay) Statements(each func(*v1.AnswerStatement), found func(*v1.AskResponse)) (end *v1.AnswerEnd, err error) {
	for {
		switch m, err := r.next(); {
		case errors.Is(err, io.EOF):
			return end, nil
		case err != nil:
			return nil, err
		case m.GetFound() != nil:
			found(m)
		case m.GetStatement() != nil:
			each(m.GetStatement())
		case m.GetEnd() != nil:
			end = m.GetEnd()
		}
	}
}

// next waits for a message, and keeps the stream alive meanwhile. It fails once a write has failed.
func (r *Relay) next() (*v1.AskResponse, error) {
	quiet := time.NewTicker(heartbeat)
	defer quiet.Stop()

	for r.writeErr == nil {
		select {
		case <-quiet.C:
			r.Write(": the answer is being written\n\n")
		case i, ok := <-r.items:
			if !ok {
				return nil, r.ctx.Err()
			}
			if i.err != nil || i.message.GetItem() != nil { // the client gets nothing of mere progress
				return i.message, i.err
			}
		}
	}
	return nil, r.writeErr
}

// BeginStream makes the response a stream of server-sent events. Without it, Event and Write do nothing.
func (r *Relay) BeginStream() {
	r.streaming = true
	r.out.Header().Set("Content-Type", "text/event-stream")
}

// Event sends a value as JSON. name may be empty.
func (r *Relay) Event(name string, v any) {
	if !r.streaming || r.writeErr != nil {
		return
	}
	var data []byte
	if data, r.writeErr = json.Marshal(v); name != "" {
		name = "event: " + name + "\n"
	}
	r.Write(name + "data: " + string(data) + "\n\n")
}

// Write sends raw text of the stream.
func (r *Relay) Write(text string) {
	if !r.streaming || r.writeErr != nil {
		return
	}
	_ = r.control.SetWriteDeadline(time.Now().Add(writeTimeout))
	if _, r.writeErr = io.WriteString(r.out, text); r.writeErr == nil {
		r.writeErr = r.control.Flush()
	}
}

// Respond sends the body of a response that is not streamed.
func (r *Relay) Respond(v any) {
	_ = r.control.SetWriteDeadline(time.Now().Add(writeTimeout))
	wire.Answer(r.out, http.StatusOK, v)
}
