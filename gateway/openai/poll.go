package openai

import (
	"context"
	"net/http"
	"strconv"
	"time"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// longPollTimeout is the long-poll timeout. The client learns of completion immediately, and its polls use few of
	// the tenant's calls.
	longPollTimeout = 8 * time.Second
	// pollAfter is the interval between two polls.
	pollAfter = 300 * time.Millisecond
)

// polls reports whether the request comes from the polling helper of the Python or Node.js client, which follows the
// server's interval.
func polls(r *http.Request) bool {
	return r.Header.Get("X-Stainless-Poll-Helper") != "" && r.Header.Get("X-Stainless-Custom-Poll-Interval") == ""
}

// await reads something in a vector store, and how many of its documents are in progress. For a polling client it waits
// until they are done and reads again. of is the document concerned, if there is just one.
func (s *server) await(
	w http.ResponseWriter,
	r *http.Request,
	store, of string,
	look func() (open int64, err error),
) error {
	if !polls(r) {
		_, err := look()
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), longPollTimeout)
	defer cancel()
	events, failure := s.events.WatchEvents(ctx, &v1.WatchEventsRequest{KnowledgeBase: store})
	if failure == nil {
		_, failure = events.Receive() // from this first message on, no event is missed
	}
	open, err := look()
	if failure != nil || err != nil || open == 0 {
		return err
	}
	for open > 0 {
		got, err := events.Receive()
		if err != nil { // timed out, or the server is stopping
			break
		}
		e := got.GetEvent()
		if e.GetState() != v1.DocumentState_DOCUMENT_STATE_UNSPECIFIED && statusOf(e.GetState()) != inProgress &&
			(of == "" || of == e.GetDocument()) {
			open--
		}
	}
	// The stream has cleared the response's write deadline.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(readTime))
	if open, err = look(); open > 0 {
		w.Header().Set("Openai-Poll-After-Ms", strconv.FormatInt(pollAfter.Milliseconds(), 10))
	}
	return err
}
