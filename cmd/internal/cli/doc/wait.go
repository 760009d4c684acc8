package doc

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// waitHeartbeat is the shortest the API allows: the first message proves
	// that events are being followed.
	waitHeartbeat = time.Second
	// followWithin is how long adding waits for that proof. Without it the
	// documents are read once instead, which costs a call each.
	followWithin = 3 * time.Second
)

// waiter waits until documents are processed, by the events of their knowledge
// base. It is started before the first document is added, so that it sees all
// of their events; what it may still have missed it reads.
type waiter struct {
	session *cmdutil.Session
	kb      string
	show    *display
	cancel  context.CancelFunc
	ended   chan struct{} // the following has ended, with err
	err     error
	live    chan struct{} // closed by the first message
	early   bool          // live before the first document was added

	mu      sync.Mutex
	expects map[string]expected                       // by document name
	last    map[string]*granaryv1.WatchEventsResponse // newest terminal event of documents not expected yet
	told    map[string]bool                           // reasons to wait
	changed chan struct{}                             // gets a token when expects shrinks
	empty   []string                                  // documents without text, which may be archives
	ready   int
	same    int // of those: next versions of pages that proved to be as they were
	failed  int
}

// expected is a document version whose end is awaited.
type expected struct {
	name    string // as the user knows it
	version int64
	next    bool // it was made for this command, of a document that was there
}

// ending is the state that a version of a document is in, perhaps its last.
type ending struct {
	version   int64
	state     granaryv1.DocumentState
	unchanged bool // its URL delivered what was there already
	err       *granaryv1.DocumentError
	warnings  []string                       // what was left out of it, or guessed
	msg       *granaryv1.WatchEventsResponse // that says so; nil when the document does
}

func endingIn(msg *granaryv1.WatchEventsResponse) ending {
	e := msg.GetEvent()
	return ending{
		version:   e.GetVersion(),
		state:     e.GetState(),
		unchanged: e.GetType() == "document.unchanged",
		err:       e.GetError(),
		msg:       msg,
		warnings:  slices.Collect(strings.Lines(e.GetDetails()["warnings"])),
	}
}

func endingOf(d *granaryv1.Document) ending {
	return ending{
		version:   d.GetVersion(),
		state:     d.GetState(),
		unchanged: d.GetUnchanged(),
		err:       d.GetError(),
		warnings:  d.GetWarnings(),
	}
}

func newWaiter(s *cmdutil.Session, kb string, show *display) *waiter {
	return &waiter{
		session: s,
		kb:      kb,
		show:    show,
		ended:   make(chan struct{}),
		live:    make(chan struct{}),
		changed: make(chan struct{}, 1),
		told:    map[string]bool{},
		expects: map[string]expected{},
		last:    map[string]*granaryv1.WatchEventsResponse{},
	}
}

// start follows the events, and returns when they flow or after followWithin.
func (w *waiter) start(ctx context.Context) {
	ctx, w.cancel = context.WithCancel(ctx)
	var once sync.Once
	f := &cmdutil.EventFollower{
		Session:   w.session,
		Request:   &granaryv1.WatchEventsRequest{KnowledgeBase: w.kb, IncludeProgress: w.show.bar},
		Heartbeat: waitHeartbeat,
		Handle: func(msg *granaryv1.WatchEventsResponse) error {
			w.seen(msg)
			once.Do(func() { close(w.live) })
			return nil
		},
		Lost: w.show.note,
	}
	go func() {
		defer close(w.ended)
		w.err = f.Run(ctx)
	}()
	timer := time.NewTimer(followWithin)
	defer timer.Stop()
	select {
	case <-w.live:
		w.early = true
	case <-w.ended:
	case <-timer.C:
	case <-ctx.Done():
	}
}

// stop ends the following.
func (w *waiter) stop() {
	w.cancel()
	<-w.ended
}

// expect makes w wait for a document that was added.
func (w *waiter) expect(name string, added addition) {
	w.mu.Lock()
	defer w.mu.Unlock()
	doc := added.document
	w.expects[doc.GetName()] = expected{
		name:    name,
		version: doc.GetVersion(),
		next:    !added.duplicate && doc.GetVersion() > 1,
	}
	if msg := w.last[doc.GetName()]; msg != nil {
		w.settle(doc.GetName(), endingIn(msg))
	}
	w.settle(doc.GetName(), endingOf(doc))
}

// seen takes a message of the stream.
func (w *waiter) seen(msg *granaryv1.WatchEventsResponse) {
	if p := msg.GetProgress(); p != nil {
		w.show.progress(p)
	}
	e := msg.GetEvent()
	if e == nil || e.GetDocument() == "" {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !resource.IsTerminal(e.GetState()) {
		w.held(e.GetError())
		return
	}
	// An event may overtake the answer to the call that caused it.
	if old := w.last[e.GetDocument()]; old.GetEvent().GetVersion() <= e.GetVersion() {
		w.last[e.GetDocument()] = msg
	}
	w.settle(e.GetDocument(), endingIn(msg))
}

// held says once why documents are tried again later: that may take as long as a service is
// away. The caller holds w.mu.
func (w *waiter) held(err *granaryv1.DocumentError) {
	if err.GetRetryable() && !w.told[err.GetReason()] {
		w.told[err.GetReason()] = true
		w.show.note("processing is delayed: " + output.OneLine(output.ErrorText(&granaryv1.DocumentError{
			Reason:  err.GetReason(),
			Message: err.GetMessage(),
		})))
	}
}

// settle ends the waiting for a document if this is the end of the awaited
// version, or of a later one. The caller holds w.mu.
func (w *waiter) settle(doc string, e ending) {
	want, ok := w.expects[doc]
	if !ok || e.version < want.version || !resource.IsTerminal(e.state) {
		return
	}
	delete(w.expects, doc)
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

// wait returns when all expected documents have ended, or with what made that
// impossible to know.
func (w *waiter) wait(ctx context.Context) error {
	read := w.early
	for {
		if w.left() == 0 {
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

// readAll asks for each expected document once, for what happened before the
// events flowed.
func (w *waiter) readAll(ctx context.Context) error {
	w.mu.Lock()
	names := slices.Collect(maps.Keys(w.expects))
	w.mu.Unlock()
	for _, name := range names {
		res, err := cmdutil.CallWithRetry(
			ctx,
			w.session,
			w.session.Docs.GetDocument,
			&granaryv1.GetDocumentRequest{Name: name},
		)
		if err != nil {
			return err
		}
		w.mu.Lock()
		w.settle(name, endingOf(res.GetDocument()))
		w.mu.Unlock()
	}
	return nil
}

// left is how many documents have not ended.
func (w *waiter) left() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.expects)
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
	var members []*granaryv1.Document
	for _, name := range empty {
		list, err := cmdutil.ListAll(ctx, w.session, w.session.Docs.ListDocuments,
			&granaryv1.ListDocumentsRequest{
				Parent:       w.kb,
				PageSize:     cmdutil.PageSize,
				OriginPrefix: kb.MemberOrigin(path.Base(name), ""),
			})
		if err != nil {
			return err
		}
		for _, d := range list.GetDocuments() {
			if d.GetArchive() == name && d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_DELETING {
				members = append(members, d)
			}
		}
	}
	w.show.extend(len(members))
	for _, d := range members {
		w.expect(d.GetDisplayName(), addition{document: d, duplicate: true})
	}
	return w.wait(ctx)
}
