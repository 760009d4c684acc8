package sourcesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/domain/kb"
)

const (
	// A run reads maxReads items from its source at a time. Its other workers store what they have read, which
	// lets the store and the knowledge base group their commits.
	maxReads  = 4
	workers   = 64
	queueSize = 4 // items that wait for one worker
	// maxListed ends a listing that never would.
	maxListed = 10_000_000
	// throttleAttempts is how often a listing or a fetch starts while the source keeps throttling.
	throttleAttempts = 3
	// maxInteractiveWait is the longest that a check or a preview waits to repeat a request, because its caller waits too.
	maxInteractiveWait = time.Minute
	maxWarnings        = 10 // of the connector, in the notes of a run
	// A scheduled run lists everything if the last full listing is this old. It repairs what changes do not show.
	fullListingInterval        = 24 * time.Hour
	partialFullListingInterval = time.Hour // for a source whose changes lack deletions or permissions
)

// mirror is the part of a run that reads a source through package connector. It streams the listing, and holds only
// an entry for each document.
type mirror struct {
	*Run
	typ    connector.Type
	source connector.Connector
	groups *groupSync
	reads  chan struct{} // a semaphore of maxReads

	accounts *accountSync
	folders  *folderWatch
	readers  *readerCheck   // nil if the source cannot tell who may read an item
	gaps     connector.Gaps // of the listing

	health       sync.Mutex // held while the source is checked; guards healthChecks
	healthChecks int

	// Guarded by Run.mu.
	present        map[string]bool        // by origin: whether a document's item was last listed as existing
	held           map[string]heldArchive // by origin
	unsettled      bool                   // a change was not stored, so the cursor must not pass it
	stale          bool                   // a permission change may not have been stored
	notBefore      time.Time
	warned         int
	warning        string // the first one, with its path
	sourceWarnings []string
}

func newMirror(r *Run) *mirror {
	return &mirror{
		Run:     r,
		reads:   make(chan struct{}, maxReads),
		present: make(map[string]bool),
		held:    make(map[string]heldArchive),

		accounts: newAccountSync(r),
	}
}

// open makes the connector. The caller closes its connections with the returned function.
func (m *mirror) open() (closeIdle func(), err error) {
	if m.typ, err = m.cfg.findType(m.connection().Type); err != nil {
		return nil, err
	}
	guarded := m.cfg.NewClient()
	client := &http.Client{
		Transport:     pacedTransport{next: guarded.Transport, pacer: m.pacer, counts: &m.cfg.counts},
		CheckRedirect: guarded.CheckRedirect,
	}
	m.source, err = m.typ.Open(connector.Config{
		Values:    allSettings(m.Site),
		Client:    client,
		Dial:      m.dial,
		Sleep:     m.sleep,
		Warn:      m.warn,
		WillFetch: m.willFetch,

		NameAccount: m.accounts.add,
		Recordings:  m.patterns.recordings(),
	})
	m.readers = newReaderCheck(m)
	return func() {
		guarded.CloseIdleConnections()
		if closer, ok := m.source.(io.Closer); ok {
			_ = closer.Close() // the connector has only read
		}
	}, err
}

// dial implements connector.Config.Dial. The rate limit counts a connection as one request.
func (m *mirror) dial(ctx context.Context, address string) (net.Conn, error) {
	if err := m.pacer.wait(ctx); err != nil {
		return nil, err
	}
	return m.cfg.Dial(ctx, address)
}

// sleep implements connector.Config.Sleep. It gives up at once on a wait that the caller would not see end.
func (m *mirror) sleep(ctx context.Context, d time.Duration) error {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < d || m.Number == 0 && d > maxInteractiveWait {
		return context.DeadlineExceeded
	}
	return grain.Sleep(ctx, d)
}

// warn implements connector.Config.Warn.
func (m *mirror) warn(message string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch message = printable(message, 800); {
	case slices.Contains(m.sourceWarnings, message):
	case len(m.sourceWarnings) < maxWarnings:
		m.sourceWarnings = append(m.sourceWarnings, message)
	case len(m.sourceWarnings) == maxWarnings:
		m.sourceWarnings = append(m.sourceWarnings, "further warnings are not shown")
	}
}

// run syncs the source.
func (m *mirror) run() {
	next := m.Site.Checkpoint
	m.checkpoint = &next
	closeIdle, err := m.open()
	if err != nil {
		m.result.Error = describeError(err)
		return
	}
	defer closeIdle()
	m.groups, m.folders = newGroupSync(m), newFolderWatch(m)
	cursor, err := m.listWithRetries()
	if err == nil && m.unreachable == nil {
		err = m.syncHeldArchives()
	}
	if m.warned > 0 {
		m.note("%d with permissions that could not be read completely, such as %.800s", m.warned, m.warning)
	}
	if err == nil && m.unreachable == nil {
		m.reportGaps()
		m.folders.warnOfVanished()
		m.groups.finish()
		m.finishAccounts()
	}
	if m.readers != nil && m.readers.compared > 0 {
		m.note("items whose readers were compared with the source: %d", m.readers.compared)
	}
	m.result.Notes = append(m.result.Notes, m.sourceWarnings...)
	complete := err == nil && m.unreachable == nil
	if complete && !m.folders.isFull() { // a postponed item may still need the rule of a document that it replaces
		for _, d := range m.goneDocuments() {
			m.takeOver(d)
			m.gone = append(m.gone, d.ID)
		}
	}
	if m.result.Error = cmp.Or(m.unreachable, m.quotaErr); err != nil && m.unreachable == nil {
		m.result.Error = describeError(err)
		m.result.Error.Stage = "list"
	}
	m.advance(&next, cursor, complete)
}

// advance moves the checkpoint as far as the run has stored what it listed.
func (m *mirror) advance(next *kb.Checkpoint, cursor string, complete bool) {
	full := !m.result.Incremental
	next.NotBefore = m.notBefore
	switch {
	case complete && !m.unsettled && !m.folders.isFull():
		if next.Cursor = cursor; full {
			next.Listed = m.begun
		}
	case full:
		next.Cursor = ""
	}
	switch {
	case !m.typ.Permissions || m.connection().Settings["permissions"] == "ignore":
		next.Permissions = time.Time{}
	case complete && !m.stale && (full || !m.typ.PartialChanges):
		next.Permissions = m.begun
	}
}

// listWithRetries syncs the source's changes or all its items. It lists everything if the cursor has expired, and
// starts again after the source has throttled.
func (m *mirror) listWithRetries() (string, error) {
	m.result.Incremental = m.canListChanges()
	for attempt := 1; ; attempt++ {
		cursor, err := m.listAndSync()
		err = m.folders.release(err)
		if err == nil && !m.isUnreachable() {
			err = m.verifyUnlisted(m.syncAccess)
		}
		if m.result.Incremental && connector.KindOf(err) == connector.CursorExpired {
			m.result.Incremental = false
			m.note("%.200s, so everything was listed", err)
		} else if m.isUnreachable() || !m.waitIfThrottled(err, attempt) {
			return cursor, err
		}
		clear(m.present)
		clear(m.held)
		m.gaps = connector.Gaps{}
		m.unsettled, m.stale, m.warned = false, false, 0
		m.result = kb.RunResult{Incremental: m.result.Incremental, Notes: m.result.Notes}
		m.listed.Store(0)
		m.done.Store(0)
	}
}

func (m *mirror) canListChanges() bool {
	interval := fullListingInterval
	if m.typ.PartialChanges {
		interval = partialFullListingInterval
	}
	_, can := m.source.(connector.ChangeLister)
	return can && !m.all && m.Site.Checkpoint.Cursor != "" && m.begun.Sub(m.Site.Checkpoint.Listed) < interval
}

// waitIfThrottled reports whether to try again after err, and waits as long as the source has asked. If it gives up on
// a throttling source, it ends the run.
func (m *mirror) waitIfThrottled(err error, attempt int) bool {
	delay, throttled := throttledFor(err)
	if !throttled {
		return false
	}
	if attempt >= throttleAttempts || delay > maxPause {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.unreachable, m.notBefore = describeError(err), m.cfg.Core.Now().Add(delay)
		return false
	}
	delay = max(delay, time.Duration(attempt)*10*time.Second)
	m.pacer.pause(delay)
	return grain.Sleep(m.ctx, delay) == nil
}

var errStopped = errors.New("sourcesync: the run has given up")

// listAndSync hands the listed items to workers.
func (m *mirror) listAndSync() (cursor string, err error) {
	m.folders.reset()
	send, wait := startWorkers(m.folders.syncOrHold)
	defer wait()

	return m.list(m.ctx, func(item connector.Item) error {
		if m.isUnreachable() {
			return errStopped
		}
		send(item)
		return nil
	})
}

// startWorkers handles items in parallel. All versions of one item go to the same worker, so the last counts.
func startWorkers(handle func(connector.Item)) (send func(connector.Item), wait func()) {
	var queues [workers]chan connector.Item
	var running sync.WaitGroup
	for i := range queues {
		queues[i] = make(chan connector.Item, queueSize)
		running.Go(func() {
			for item := range queues[i] { // even after a cancellation, so that send never blocks for good
				handle(item)
			}
		})
	}

	seed := maphash.MakeSeed()
	send = func(item connector.Item) { queues[maphash.String(seed, item.ID)%workers] <- item }
	return send, func() {
		for _, queue := range queues {
			close(queue)
		}
		running.Wait()
	}
}

// list calls visit for the source's changes or for all its items.
func (m *mirror) list(ctx context.Context, visit func(connector.Item) error) (cursor string, err error) {
	yield := func(item connector.Item) error {
		if m.listed.Add(1) > maxListed {
			return errStopped
		}
		return cmp.Or(ctx.Err(), visit(item))
	}
	if m.result.Incremental {
		cursor, err = m.source.(connector.ChangeLister).Changes(ctx, m.Site.Checkpoint.Cursor, yield)
	} else {
		cursor, err = m.source.List(ctx, yield)
	}

	if m.listed.Load() > maxListed {
		return "", connector.Errorf(connector.TooLarge, "the source lists more than %d items; choose a smaller folder",
			maxListed)
	}
	return cursor, sourceError(m.absorbGaps(err))
}

// verifyUnlisted keeps the documents whose items a full listing has missed, although the source still has them. It
// calls visit with each such item, which has the document's name and the source's current permissions.
func (m *mirror) verifyUnlisted(visit func(connector.Item)) error {
	verifier, ok := m.source.(connector.Verifier)
	if !ok || m.result.Incremental {
		return nil
	}
	var ids []string
	for origin, d := range m.known {
		if _, listed := m.present[origin]; !listed && m.ownsDocument(d) && m.patterns.selects(d.Name) && !m.isInGap(d) {
			ids = append(ids, strings.TrimPrefix(origin, originPrefix(m.Site.ID)))
		}
	}
	if len(ids) == 0 {
		return nil
	}
	kept := 0
	err := verifier.Verify(m.ctx, ids, func(item connector.Item) error {
		if d := m.known[m.originOf(item)]; d != nil {
			item.Path, item.Link, m.present[d.Origin] = d.Name, d.Link(), true
			visit(item)
			kept++
		}
		return m.ctx.Err()
	})
	if kept > 0 {
		m.warn(fmt.Sprintf("items that exist but are missing from the source's search index or listing: %d; "+
			"their documents are kept, and their text may be out of date", kept))
	}
	return sourceError(m.gaps.Absorb(err))
}

// isGone reports whether a complete listing has shown that a document's item is deleted or excluded.
func (m *mirror) isGone(d *kb.Document) bool {
	present, listed := m.present[d.Origin]
	if !m.ownsDocument(d) || present {
		return false
	}
	return listed || !m.result.Incremental && !m.waitsForGaps(d)
}

func (m *mirror) goneDocuments() []*kb.Document {
	return slices.DeleteFunc(slices.Collect(maps.Values(m.known)), func(d *kb.Document) bool { return !m.isGone(d) })
}
