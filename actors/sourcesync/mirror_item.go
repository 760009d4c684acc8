package sourcesync

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// originPrefix starts the origins of a connector's documents. The item's id follows.
func originPrefix(connectorID string) string { return kb.ItemScheme + connectorID + "/" }

// storable returns s, or its hash if it is long or not printable.
func storable(s string, maxBytes int) string {
	if len(s) <= maxBytes && utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl) {
		return s
	}
	sum := sha256.Sum256([]byte(s))
	return "sha256:" + hex.EncodeToString(sum[:])
}

// printable makes text from a source fit for names and messages.
func printable(s string, maxBytes int) string {
	return clip.Bytes(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s, "\uFFFD")), maxBytes)
}

func itemName(item connector.Item) string { return printable(cmp.Or(item.Path, item.ID), 1000) }

// safeLink returns a link if it is a web address without credentials, because clients render it.
func safeLink(link string) string {
	u, err := url.Parse(link)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil ||
		len(link) > 2048 ||
		!utf8.ValidString(link) {
		return ""
	}
	return link
}

// wanted is what an item's document should look like.
type wanted struct {
	origin, name string
	rule         *kb.AccessRule
	item         kb.SourceItem
}

func (w *wanted) ruleID() string {
	if w.rule == nil {
		return ""
	}
	return w.rule.ID
}

// hasContent reports whether a document has the item's content, as far as fingerprints tell.
func hasContent(d *kb.Document, item connector.Item) bool {
	return d != nil && d.Item != nil && item.Fingerprint != "" && d.Item.Fingerprint == storable(item.Fingerprint, 256)
}

// hasDescription reports whether a document has the item's name, link and permissions.
func (m *mirror) hasDescription(d *kb.Document, w *wanted) bool {
	if d.Site != m.Site.ID || d.IsWithheld() || d.Item == nil {
		return false
	}

	stored := *d.Item
	stored.Fingerprint = w.item.Fingerprint
	return d.Name == w.name && stored == w.item && (w.rule == nil || d.HasStatedRule(w.rule))
}

func (m *mirror) originOf(item connector.Item) string {
	return originPrefix(m.Site.ID) + storable(item.ID, 2048)
}

// willFetch implements connector.Config.WillFetch.
func (m *mirror) willFetch(item connector.Item) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.patterns.selects(item.Path) && !hasContent(m.known[m.originOf(item)], item)
}

// match returns an item's origin and document, and records whether the document is to stay.
func (m *mirror) match(item connector.Item) (origin string, d *kb.Document, selected bool) {
	origin, selected = m.originOf(item), !item.Deleted && m.patterns.selects(item.Path)
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.held, origin)
	if d = m.known[origin]; d != nil {
		m.present[d.Origin] = selected
	}
	if !selected && !item.Deleted {
		m.result.Skipped++
	}
	return origin, d, selected
}

// syncItem brings an item's document up to date, and records the outcome.
func (m *mirror) syncItem(item connector.Item) { m.sync(item, true) }

// syncListed is syncItem that counts toward the run's progress.
func (m *mirror) syncListed(item connector.Item) {
	m.syncItem(item)
	m.done.Add(1)
}

// syncAccess is syncItem for an item whose content is not known.
func (m *mirror) syncAccess(item connector.Item) { m.sync(item, false) }

func (m *mirror) sync(item connector.Item, withContent bool) {
	m.reads <- struct{}{}
	endRead := sync.OnceFunc(func() { <-m.reads })
	defer endRead()

	if m.ctx.Err() != nil || m.isUnreachable() {
		return
	}
	origin, d, selected := m.match(item)
	if !selected {
		return
	}
	w := &wanted{
		origin: origin,
		name:   itemName(item),
		item: kb.SourceItem{
			Fingerprint: storable(item.Fingerprint, 256),
			Link:        safeLink(item.Link),
			SetsAccess:  item.Access != nil,
		},
	}
	described := false
	err := m.guard(func() (err error) {
		m.addDetails(w, &item, d)
		if w.rule, err = m.ruleFor(item, w.name); err == nil && d != nil && !m.hasDescription(d, w) {
			err = m.put(w, item, nil) // first, so that a revoked permission does not depend on the fetch
		}
		if described = err == nil; !described || !withContent || hasContent(d, item) {
			return err
		}
		return m.fetchWithRetries(item, w, d == nil, endRead)
	})
	if !errors.Is(err, errHeld) {
		m.record(w.name, cmp.Or(err, m.readers.describe(w.item.RefusedReader)), described)
	}
	if connector.KindOf(err) == connector.Unavailable {
		m.countUnavailable(err)
	}
}

// addDetails completes what is stored of an item, and hides the item if its source refuses one of its readers.
func (m *mirror) addDetails(w *wanted, item *connector.Item, d *kb.Document) {
	hasDetails := item.Location != "" || m.typ.PrivateHistory || m.readers != nil
	if !hasDetails || !m.cfg.Core.Allows(kb.FeatureItemDetails) {
		return
	}

	w.item.Location = printable(item.Location, 1000)
	w.item.PrivateHistory = m.typ.PrivateHistory && item.Access != nil
	if m.readers == nil || item.Access == nil {
		return
	}

	w.item.RefusedReader = m.readers.review(*item, d)
	if w.item.RefusedReader != "" && m.readers.hides {
		item.Access = connector.Nobody()
	}
}

// ruleFor converts an item's permissions, and stores the groups that they name.
func (m *mirror) ruleFor(item connector.Item, name string) (*kb.AccessRule, error) {
	if item.Access == nil {
		return nil, nil
	}
	rule, warning := m.groups.convert(item.Access)
	if warning = cmp.Or(item.Warning, warning); warning != "" {
		m.mu.Lock()
		m.warned++
		if m.warned == 1 {
			m.warning = name + ": " + printable(warning, 300)
		}
		m.unsettled = m.unsettled || item.Warning != "" && rule.Size() == 0 // the next run may be able to read them
		m.mu.Unlock()
	}
	return rule, m.groups.ensure(rule)
}

// record records the outcome of an item. described means that its permissions are up to date.
func (m *mirror) record(name string, err error, described bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil {
		m.result.Unchanged++ // the knowledge base subtracts the items that the run added or changed
		return
	}
	m.recordFailure(name, err)
	kind := connector.KindOf(err)
	// Fetching these again would not help. They wait for a change or for the next full listing.
	permanent := kind == connector.TooLarge || kind == connector.MissingScope || kind == connector.Unsupported ||
		kind == connector.AccessMismatch
	m.unsettled, m.stale = m.unsettled || !permanent, m.stale || !described
	if kind == connector.WrongCredentials {
		m.unreachable = describeError(err)
	}
}

func (m *mirror) note(format string, args ...any) {
	m.result.Notes = append(m.result.Notes, fmt.Sprintf(format, args...))
}

// fetchWithRetries stores an item with its content. It calls endRead once it no longer needs the source.
func (m *mirror) fetchWithRetries(item connector.Item, w *wanted, isNew bool, endRead func()) error {
	if full := m.quotaError(); full != nil && isNew {
		return full
	}
	for attempt := 1; ; attempt++ {
		content, err := m.fetch(item, endRead)
		if err == nil && isNew && m.holdArchive(item, content.blob.SHA256) {
			_ = m.cfg.Blobs.DeleteBlob(m.ctx, m.scope.Tenant, content.blob.ID) // on failure it is garbage-collected
			return errHeld
		}
		if err == nil {
			return m.put(w, item, content)
		}
		if !m.waitIfThrottled(err, attempt) {
			return err
		}
	}
}

// fetchedContent is an item's content as a committed blob.
type fetchedContent struct {
	contentFields
	blob storeapi.BlobInfo
}

// fetch copies an item's content into a blob.
func (m *mirror) fetch(item connector.Item, endRead func()) (*fetchedContent, error) {
	limit := min(cmp.Or(m.cfg.MaxBytes, settings.MaxFileBytes), settings.MaxFileBytes)
	tooLarge := connector.Errorf(connector.TooLarge,
		"the item exceeds the size limit of %d bytes; exclude it, or ask an operator to raise fetch.max_bytes", limit)
	if item.Size > limit {
		return nil, tooLarge
	}

	body, err := m.source.Fetch(m.ctx, item)
	if err != nil {
		return nil, sourceError(err)
	}
	closeBody := sync.OnceFunc(func() { _ = body.Close() })
	defer closeBody()

	source, fields, err := convertContent(item, sourceReader{body})
	if err != nil {
		return nil, err
	}

	w, err := m.cfg.Blobs.CreateBlob(m.ctx, m.scope.Tenant)
	if err != nil {
		return nil, err
	}
	defer w.Abort()

	switch n, err := io.Copy(w, io.LimitReader(source, limit+1)); {
	case err != nil:
		return nil, err
	case n > limit:
		return nil, tooLarge
	}

	m.mu.Lock()
	m.failedInARow = 0
	m.mu.Unlock()

	closeBody()
	endRead()

	blob, err := w.Commit(m.ctx)
	return &fetchedContent{contentFields: fields, blob: blob}, err
}

// sourceReader tells the errors of the source from those of the store.
type sourceReader struct{ io.Reader }

func (r sourceReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err == io.EOF { //nolint:errorlint // only the bare error ends a stream
		return n, err
	}
	return n, sourceError(err)
}

// put asks the knowledge base to store an item. Without content, it stores only the name, link and permissions.
func (m *mirror) put(w *wanted, item connector.Item, content *fetchedContent) error {
	doc := &nodev1.AddDocument{Site: m.Site.ID, SiteRun: m.Number, Spec: &granaryv1.DocumentSpec{
		KnowledgeBase: wire.KBName(m.kbID),
		Origin:        w.origin,
		DisplayName:   w.name,
		Access:        wire.AccessRuleProto(w.rule),
	}}
	call := &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_SyncItem{SyncItem: &nodev1.SyncItem{
		Document:    doc,
		Attempt:     m.Attempt,
		Fingerprint: w.item.Fingerprint,
		Link:        w.item.Link,

		Location:       w.item.Location,
		RefusedReader:  w.item.RefusedReader,
		PrivateHistory: w.item.PrivateHistory,
	}}}
	if content == nil {
		call.Header = m.header("")
		reply, err := m.ask(m.ctx, call)
		if err := cmp.Or(err, wire.ErrorOf(reply.GetError())); err != nil {
			return err
		}
		m.remember(w, reply.GetAddDocument(), false)
		return nil
	}

	blob := content.blob
	doc.Spec.MediaType = content.mediaType
	doc.Spec.Metadata = content.metadata
	doc.Spec.TypedMetadata = wire.TypedMetadataProto(content.metadata, content.types)
	doc.Source = &nodev1.SourceRef{Blob: blob.ID, SizeBytes: blob.Size, Sha256: blob.SHA256}
	if !item.Modified.IsZero() { // dates the document unless its name or properties do
		doc.Source.LastModified = item.Modified.UTC().Format(http.TimeFormat)
	}
	stored, err := m.addBlob(blob.ID, "connector_item", call)
	if err == nil {
		m.remember(w, stored, true)
	}
	return err
}

// remember updates the run's snapshot of a document, because the listing may bring its item again.
func (m *mirror) remember(w *wanted, stored *nodev1.AddDocumentResult, withContent bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	item := w.item
	if old := m.known[w.origin]; !withContent {
		if item.Fingerprint = ""; old.Item != nil {
			item.Fingerprint = old.Item.Fingerprint
		}
	}
	m.known[w.origin] = &kb.Document{
		ID:     wire.ResourceID(stored.GetDocument().GetName()),
		Origin: w.origin,
		Site:   m.Site.ID,
		Name:   w.name,
		Rule:   w.ruleID(),
		Item:   &item,
	}
	m.present[w.origin] = true
	m.groups.use(w.origin, w.rule)
}
