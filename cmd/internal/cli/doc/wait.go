package doc

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/client/documents"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// waitHeartbeat is the shortest interval that the API allows, because the first message confirms the
	// subscription.
	waitHeartbeat = time.Second
	// subscribeTimeout is how long uploads wait for that confirmation. If it comes later, the documents are read
	// once instead.
	subscribeTimeout = 3 * time.Second
)

// waiter waits until documents are processed, by watching the events of their knowledge base. It starts before
// the first upload, so that it sees all their events. If the subscription is late, it also fetches the
// documents.
type waiter struct {
	session *cmdutil.Session
	kb      string
	show    *display
	cancel  context.CancelFunc
	ended   chan struct{} // closed when the watch has ended; err is then set
	err     error
	live    chan struct{} // closed by the first message
	early   bool          // the watch was live before the first upload

	mu       sync.Mutex
	pending  map[string]expected                       // by document name
	last     map[string]*granaryv1.WatchEventsResponse // latest terminal event by document, which may precede expect
	reported map[string]bool                           // retry reasons that were already printed
	changed  chan struct{}                             // signaled when a document is finished
	empty    []string                                  // documents without text, which may be archives
	ready    int
	same     int // ready web pages that turned out to be unchanged
	failed   int
}

// expected is a document version that the waiter waits for.
type expected struct {
	name    string // display name
	sha256  string
	created time.Time
	version int64
	next    bool // this command created a new version of an existing document
}

// versionStatus is the state of a document version, which may or may not be terminal.
type versionStatus struct {
	version   int64
	state     granaryv1.DocumentState
	unchanged bool // its URL returned the same content as before
	err       *granaryv1.DocumentError
	warnings  []string                       // what the parser skipped or guessed
	msg       *granaryv1.WatchEventsResponse // the event that reported the state; nil if it was fetched
}

func statusFromEvent(msg *granaryv1.WatchEventsResponse) versionStatus {
	e := msg.GetEvent()
	return versionStatus{
		version:   e.GetVersion(),
		state:     e.GetState(),
		unchanged: e.GetType() == "document.unchanged",
		err:       e.GetError(),
		msg:       msg,
		warnings:  slices.Collect(strings.Lines(e.GetDetails()["warnings"])),
	}
}

func statusFromDocument(d *granaryv1.Document) versionStatus {
	return versionStatus{
		version:   d.GetVersion(),
		state:     documents.AwaitedState(d),
		unchanged: d.GetUnchanged(),
		err:       d.GetError(),
		warnings:  d.GetWarnings(),
	}
}

func newWaiter(s *cmdutil.Session, kb string, show *display) *waiter {
	return &waiter{
		session:  s,
		kb:       kb,
		show:     show,
		ended:    make(chan struct{}),
		live:     make(chan struct{}),
		changed:  make(chan struct{}, 1),
		reported: map[string]bool{},
		pending:  map[string]expected{},
		last:     map[string]*granaryv1.WatchEventsResponse{},
	}
}

// start subscribes to the events. It returns at the first message, or after subscribeTimeout.
func (w *waiter) start(ctx context.Context) {
	ctx, w.cancel = context.WithCancel(ctx)
	var once sync.Once
	f := &cmdutil.EventFollower{
		Session:   w.session,
		Request:   &granaryv1.WatchEventsRequest{KnowledgeBase: w.kb, IncludeProgress: w.show.bar},
		Heartbeat: waitHeartbeat,
		Handle: func(msg *granaryv1.WatchEventsResponse) error {
			w.handleEvent(msg)
			once.Do(func() { close(w.live) })
			return nil
		},
		Lost: w.show.note,
	}
	go func() {
		defer close(w.ended)
		w.err = f.Run(ctx)
	}()

	timer := time.NewTimer(subscribeTimeout)
	defer timer.Stop()
	select {
	case <-w.live:
		w.early = true
	case <-w.ended:
	case <-timer.C:
	case <-ctx.Done():
	}
}

// stop cancels the watch and waits for it to end.
func (w *waiter) stop() {
	w.cancel()
	<-w.ended
}

// expect makes w wait for a document that was added.
func (w *waiter) expect(name string, added addition) {
	w.mu.Lock()
	defer w.mu.Unlock()
	doc := added.document
	w.pending[doc.GetName()] = expected{
		name:    name,
		sha256:  doc.GetSha256(),
		created: doc.GetCreateTime().AsTime(),
		version: doc.GetVersion(),
		next:    !added.duplicate && doc.GetVersion() > 1,
	}
	if msg := w.last[doc.GetName()]; msg != nil {
		w.settle(doc.GetName(), statusFromEvent(msg))
	}
	w.settle(doc.GetName(), statusFromDocument(doc))
}

// handleEvent handles one message of the watch.
func (w *waiter) handleEvent(msg *granaryv1.WatchEventsResponse) {
	if p := msg.GetProgress(); p != nil {
		w.show.progress(p)
	}

	e := msg.GetEvent()
	if e == nil || e.GetDocument() == "" {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if _, isExpected := w.pending[e.GetDocument()]; isExpected {
		w.show.countStage(e)
	}
	if !resource.IsTerminal(e.GetState()) {
		w.reportRetry(e.GetError())
		return
	}

	// An event may arrive before the response to the call that caused it.
	isDeletion := e.GetState() == granaryv1.DocumentState_DOCUMENT_STATE_DELETING
	if old := w.last[e.GetDocument()]; isDeletion || old.GetEvent().GetVersion() <= e.GetVersion() {
		w.last[e.GetDocument()] = msg
	}

	w.settle(e.GetDocument(), statusFromEvent(msg))
}

// reportRetry prints each reason for a delayed retry once, because the delay may last as long as a service is
// unavailable. The caller holds w.mu.
func (w *waiter) reportRetry(err *granaryv1.DocumentError) {
	if err.GetRetryable() && !w.reported[err.GetReason()] {
		w.reported[err.GetReason()] = true
		w.show.note("processing is delayed: " + output.OneLine(output.ErrorText(&granaryv1.DocumentError{
			Reason:  err.GetReason(),
			Message: err.GetMessage(),
		})))
	}
}

// settle stops waiting for doc if e is a terminal state of the expected version or a later one, or its deletion.
// The caller holds w.mu.
func (w *waiter) settle(doc string, e versionStatus) {
	want, ok := w.pending[doc]
	applies := e.version >= want.version || documents.IsDeletion(e.msg.GetEvent(), want.created)
	if !ok || !applies || !resource.IsTerminal(e.state) {
		return
	}

	delete(w.pending, doc)
	if e.state == granaryv1.DocumentState_DOCUMENT_STATE_READY_EMPTY {
		w.empty = append(w.empty, doc)
	}

	if resource.Succeeded(e.state) {
		w.ready++
	} else {
		w.failed++
	}

	if e.unchanged = e.unchanged && want.next; e.unchanged {
		w.same++
	}

	w.show.ended(want.name, e)
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

// wait blocks until all expected documents are in a terminal state, or the watch fails.
func (w *waiter) wait(ctx context.Context) error {
	read := w.early
	for {
		if w.remaining() == 0 {
			return nil
		}
		var live chan struct{}
		if !read {
			live = w.live
		}
		select {
		case <-w.changed:
		case <-live:
			read = true
			if err := w.readAll(ctx); err != nil {
				return err
			}
		case <-w.ended:
			return w.err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// readAll fetches each expected document once, to catch up on events from before the subscription.
func (w *waiter) readAll(ctx context.Context) error {
	w.mu.Lock()
	var known []*granaryv1.Document
	for name, want := range w.pending {
		known = append(known, &granaryv1.Document{Name: name, Sha256: want.sha256})
	}
	w.mu.Unlock()

	current, err := documentCalls(w.session).Reread(ctx, w.kb, known)

	w.mu.Lock()
	defer w.mu.Unlock()
	for _, d := range current {
		w.settle(d.GetName(), statusFromDocument(d))
	}
	return err
}

// remaining returns the number of documents that are not in a terminal state yet.
func (w *waiter) remaining() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.pending)
}

// waitWithMembers waits for the expected documents, and then for the members of those that are archives.
// An archive ends as READY_EMPTY once its members are queued.
func (w *waiter) waitWithMembers(ctx context.Context) error {
	if err := w.wait(ctx); err != nil {
		return err
	}

	w.mu.Lock()
	empty := w.empty
	w.mu.Unlock()
	members, err := documentCalls(w.session).ListMembers(ctx, w.kb, empty)
	if err != nil {
		return err
	}

	w.show.extend(len(members))
	for _, d := range members {
		w.expect(d.GetDisplayName(), addition{document: d, duplicate: true})
	}

	return w.wait(ctx)
}
