package combinations

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The operations on a ZIP archive and on a connector's files.

const archiveID, archiveName = "pack", "pack.zip"

var memberPaths = []string{"one.txt", "two.txt", "three.txt"}

func (w *world) zip(members map[string]*text) string {
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for _, name := range slices.Sorted(maps.Keys(members)) {
		f, err := z.Create(name)
		w.check(nil, err)
		w.check(io.WriteString(f, members[name].content()))
		w.note("%s = %s", name, members[name].marker)
	}
	w.check(nil, z.Close())
	return b.String()
}

// addArchive adds the archive, or adds it again with one member new or changed. Each other member is kept or left out.
func (w *world) addArchive() {
	members := map[string]*text{}
	for _, m := range w.ofKind(member) {
		if pick(w, true, true, true, false) {
			members[m.key] = m.current
		}
	}
	members[pick(w, memberPaths...)] = w.newText()
	if w.find(archive, archiveID) == nil {
		members[pick(w, memberPaths...)] = w.newText()
		if pick(w, true, false) && !isLeftOut("connector: archive") {
			w.archiveFile = "in/" + archiveName
		}
	}
	if w.syncsArchive() {
		w.note("synced")
		w.storeFile(w.archiveFile, w.zip(members))
		w.putArchive(edition{}, members, nil)
		w.sync()
		return
	}
	e := edition{id: w.archiveDocument(), rule: w.pickRuleOrNone(), public: pick(w, true, false)}
	w.note("%v, public %t", e.rule, e.public)
	w.check(w.admin.Documents.CreateDocument(w.Context(), upload(w.spec(archiveName, e), w.zip(members))))
	w.putArchive(e, members, nil)
}

func (w *world) syncsArchive() bool { return w.archiveFile != "" }

func (w *world) hasUploadedArchive() bool { return has(archive)(w) && !w.syncsArchive() }

// archiveDocument returns the id of the archive, which a connector may have chosen.
func (w *world) archiveDocument() string {
	if a := w.find(archive, archiveID); a != nil {
		return path.Base(a.name)
	}
	return archiveID
}

// putArchive models a new version of the archive. It leaves the members alone that are hidden from who adds it.
func (w *world) putArchive(e edition, members map[string]*text, hidden map[*document]*text) {
	a := w.document(archive, archiveID)
	w.put(a, &text{}, e.rule, e.public)
	for _, name := range memberPaths {
		m, t := w.find(member, name), members[name]
		switch {
		case m == nil && t == nil, hidden[m] != nil:
		case t == nil:
			w.erase(m)
		case m == nil:
			m = w.document(member, name)
			m.guard = a.guard
			w.put(m, t, nil, e.public)
		default:
			if m.label = m.label.or(a.label...); !m.ownRule {
				m.access = m.access.or(a.access...)
			} else { // it may narrow the member's rule, but never widens it
				m.access = m.access.or(nobody)
			}
			if t.doc == nil {
				t.doc, t.guard = m, m.guard
			} else {
				t.guard, t.withdrawn = t.or(m.guard), false
			}
		}
	}
}

// setMemberRule notes that a member has a rule of its own. One that equals the archive's cannot be told from it.
func (w *world) setMemberRule(m *document, r *rule) {
	m.ownRule = !slices.Contains(w.find(archive, archiveID).access, r)
}

// setArchiveRule extends a deliberate change to the members that have no rule of their own.
func (w *world) setArchiveRule(r *rule) {
	for _, m := range w.ofKind(member) {
		if m.ownRule = m.ownRule && !slices.Contains(m.access, r); m.ownRule {
			continue
		}
		m.access = m.access.or(r)
		for _, t := range w.textsOf(m) {
			t.access = t.access.or(r)
		}
	}
}

// changeArchiveMetadata may change the metadata of all members.
func (w *world) changeArchiveMetadata() {
	a, public := w.find(archive, archiveID), pick(w, true, false)
	w.note("public %t", public)
	w.update("metadata", &granaryv1.Document{Name: a.name, Metadata: metadata(public)})
	for _, m := range w.ofKind(member) {
		before := m.label
		if w.setLabel(m, public); slices.Contains(a.label, labelRule(public)) { // perhaps nothing has changed
			m.label, m.current.withdrawn = m.label.or(before...), false
		}
	}
	w.setLabel(a, public)
}

// hiddenMembers returns the members that the editor does not see, with their texts.
func (w *world) hiddenMembers() map[*document]*text {
	hidden := map[*document]*text{}
	for _, m := range w.ofKind(member) {
		if _, err := w.editor.Documents.GetDocument(
			w.Context(),
			&granaryv1.GetDocumentRequest{Name: m.name},
		); err != nil {
			hidden[m] = m.current
		}
	}
	return hidden
}

// replaceArchiveAsEditor must not change or delete a member that is hidden from the editor.
func (w *world) replaceArchiveAsEditor() {
	hidden := w.hiddenMembers()
	e, members := edition{
		id:     w.archiveDocument(),
		public: pick(w, true, false),
	}, map[string]*text{
		pick(w, memberPaths...): w.newText(),
	}
	if w.refused(w.editor.Documents.CreateDocument(w.Context(), upload(w.spec(archiveName, e), w.zip(members)))) {
		return
	}
	w.putArchive(e, members, hidden)
	w.settle()
	for m, t := range hidden {
		if m.current != t {
			w.Fatalf("the editor replaced the hidden member %s", m.key)
		}
	}
}

// deleteArchiveAsEditor must be refused if a member is hidden from the editor: settle would miss it.
func (w *world) deleteArchiveAsEditor() {
	hidden, a := w.hiddenMembers(), w.find(archive, archiveID)
	if w.refused(w.editor.Documents.DeleteDocument(w.Context(), &granaryv1.DeleteDocumentRequest{Name: a.name})) {
		return
	}
	for _, d := range w.ofKind(archive, member) {
		if hidden[d] == nil {
			w.erase(d)
		}
	}
}

// writeFile creates or changes a file of the share. The connector is created with the first one.
func (w *world) writeFile() {
	files := w.ofKind(file)
	key := fmt.Sprintf("in/file%d.txt", len(w.steps))
	if len(files) > w.random.IntN(2) {
		key = pick(w, files...).key
	}
	t := w.newText()
	w.note("%s = %s", key, t.marker)
	w.storeFile(key, t.content())
	w.put(w.document(file, key), t, nil, false)
	w.sync()
}

func (w *world) storeFile(key, content string) {
	if w.folder == "" {
		w.folder = "/" + w.connectorID() + "/"
		for _, dir := range []string{"", "in", "out"} {
			w.check(nil, w.server.share.Mkdir(w.Context(), w.folder+dir, 0o700))
		}
	}
	f, err := w.server.share.OpenFile(w.Context(), w.folder+key, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	w.check(nil, err)
	w.check(io.WriteString(f, content))
	w.check(nil, f.Close())
}

// moveFile moves a file to the other folder. It keeps its rule.
func (w *world) moveFile() {
	d := pick(w, w.ofKind(file)...)
	if d.key = w.rename(d.key); w.backup != nil {
		w.backup.moved = append(w.backup.moved, d)
	}
	w.sync()
}

func (w *world) rename(key string) string {
	to := map[string]string{"in": "out", "out": "in"}[path.Dir(key)] + "/" + path.Base(key)
	w.note("%s to %s", key, to)
	w.check(nil, w.server.share.Rename(w.Context(), w.folder+key, w.folder+to))
	return to
}

// moveArchive changes nothing in the model: members keep their rules, and erased ones stay erased.
func (w *world) moveArchive() {
	w.archiveFile = w.rename(w.archiveFile)
	w.sync()
}

func (w *world) removeArchive() {
	w.check(nil, w.server.share.RemoveAll(w.Context(), w.folder+w.archiveFile))
	w.archiveFile = ""
	for _, d := range w.ofKind(archive, member) {
		w.erase(d)
	}
	w.sync()
}

func (w *world) removeFile() {
	d := pick(w, w.ofKind(file)...)
	w.note("%s", d.key)
	w.check(nil, w.server.share.RemoveAll(w.Context(), w.folder+d.key))
	w.erase(d)
	w.sync()
}

// connectorID differs in each copy of the knowledge base, because a reused id takes over the former connector's documents.
func (w *world) connectorID() string { return fmt.Sprint("share", len(w.bases)) }

// sync runs the connector.
func (w *world) sync() {
	for _, t := range w.texts { // the run undoes a restore, and the text that returns brings its rules
		if t.copied && t.doc != nil && (t.doc.kind == file || t.doc.kind == member && w.syncsArchive()) {
			t.doc.guard = t.doc.or(t.guard)
		}
	}
	name := w.kbName() + "/connectors/" + w.connectorID()
	if !w.hasConnector {
		w.check(w.admin.Connectors.CreateConnector(w.Context(), &granaryv1.CreateConnectorRequest{
			Parent:      w.kbName(),
			ConnectorId: w.connectorID(),
			Connector: &granaryv1.Connector{
				Type:     "webdav",
				Settings: map[string]string{"url": w.server.web + "/dav" + w.folder},
			},
		}))
		w.hasConnector = true
	}
	w.check(w.admin.Connectors.RunConnector(w.Context(), &granaryv1.RunConnectorRequest{Name: name, Force: true}))
	w.await("the connector's run", func() bool {
		res, err := w.admin.Connectors.GetConnector(w.Context(), &granaryv1.GetConnectorRequest{Name: name})
		w.check(nil, err)
		run := res.GetConnector().GetLastRun()
		if run.GetError() != nil || run.GetFailedCount() > 0 {
			w.Fatalf("the connector's run failed: %v", run)
		}
		return run.GetEndTime() != nil
	})
}

// forgetConnector ends the syncing. The connector's documents stay.
func (w *world) forgetConnector() {
	for _, d := range w.ofKind(file) {
		d.kind = unsynced
	}
	w.folder, w.archiveFile, w.hasConnector = "", "", false
}
