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

func (env *testEnv) zip(members map[string]*text) string {
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for _, name := range slices.Sorted(maps.Keys(members)) {
		f, err := z.Create(name)
		env.check(nil, err)
		env.check(io.WriteString(f, members[name].content()))
		env.note("%s = %s", name, members[name].marker)
	}
	env.check(nil, z.Close())
	return b.String()
}

// addArchive adds the archive, or adds it again with one member new or changed. Each other member is kept or left out.
func (env *testEnv) addArchive() {
	if !has(archive)(env) && pick(env, true, false) && !isLeftOut("connector: archive") {
		env.archiveFile = "in/" + archiveName
	}
	env.writeArchive()
}

// writeArchive uploads the archive, or stores it in the share if the connector delivers it.
func (env *testEnv) writeArchive() {
	members := map[string]*text{}
	for _, m := range env.ofKind(member) {
		if pick(env, true, true, true, false) {
			members[m.key] = m.current
		}
	}
	members[pick(env, memberPaths...)] = env.newText()
	if env.find(archive, archiveID) == nil {
		members[pick(env, memberPaths...)] = env.newText()
	}
	if env.syncsArchive() {
		env.note("synced")
		env.storeFile(env.archiveFile, env.zip(members))
		env.putArchive(docVersion{}, members, nil)
		env.sync()
		return
	}
	e := docVersion{id: env.archiveDocument(), rule: env.pickRuleOrNone(), public: pick(env, true, false)}
	env.note("%v, public %t", e.rule, e.public)
	env.check(env.admin.Documents.CreateDocument(env.Context(), upload(env.spec(archiveName, e), env.zip(members))))
	env.putArchive(e, members, nil)
}

func (env *testEnv) syncsArchive() bool { return env.archiveFile != "" }

func (env *testEnv) hasUploadedArchive() bool { return has(archive)(env) && !env.syncsArchive() }

// archiveDocument returns the id of the archive, which a connector may have chosen.
func (env *testEnv) archiveDocument() string {
	if a := env.find(archive, archiveID); a != nil {
		return path.Base(a.name)
	}
	return archiveID
}

// putArchive models a new version of the archive. It leaves the members alone that are hidden from who adds it.
func (env *testEnv) putArchive(e docVersion, members map[string]*text, hidden map[*document]*text) {
	a := env.document(archive, archiveID)
	env.put(a, &text{}, e.rule, e.public)
	for _, name := range memberPaths {
		m, t := env.find(member, name), members[name]
		switch {
		case m == nil && t == nil, hidden[m] != nil:
		case t == nil:
			env.erase(m)
		case m == nil:
			m = env.document(member, name)
			m.guard, m.pastFolders = a.guard, a.pastFolders // the archive may have kept a folder's rule as its own
			env.put(m, t, nil, e.public)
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
				t.widenHeld(m.access...)
			}
		}
	}
}

// setMemberRule notes that a member has a rule of its own. One that equals the archive's cannot be told from it.
func (env *testEnv) setMemberRule(m *document, r *rule) {
	m.ownRule = !slices.ContainsFunc(env.find(archive, archiveID).access, r.isSameAs)
}

// setArchiveRule extends a deliberate change to the members that have no rule of their own.
func (env *testEnv) setArchiveRule(r *rule) {
	for _, m := range env.ofKind(member) {
		if m.ownRule = m.ownRule && !slices.ContainsFunc(m.access, r.isSameAs); m.ownRule {
			continue
		}
		m.access = m.access.or(r)
		for _, t := range env.textsOf(m) {
			t.access = t.access.or(r)
			t.widenHeld(r)
		}
	}
}

// changeArchiveMetadata may change the metadata of all members.
func (env *testEnv) changeArchiveMetadata() {
	a, public := env.find(archive, archiveID), pick(env, true, false)
	env.note("public %t", public)
	env.update("metadata", &granaryv1.Document{Name: a.name, Metadata: metadata(public)})
	for _, m := range env.ofKind(member) {
		before := m.label
		if env.setLabel(m, public); slices.Contains(a.label, labelRule(public)) { // perhaps nothing has changed
			m.label, m.current.withdrawn = m.label.or(before...), false
		}
	}
	env.setLabel(a, public)
}

// hiddenMembers returns the members that the editor does not see, with their texts.
func (env *testEnv) hiddenMembers() map[*document]*text {
	hidden := map[*document]*text{}
	for _, m := range env.ofKind(member) {
		if _, err := env.editor.Documents.GetDocument(
			env.Context(),
			&granaryv1.GetDocumentRequest{Name: m.name},
		); err != nil {
			hidden[m] = m.current
		}
	}
	return hidden
}

// replaceArchiveAsEditor must not change or delete a member that is hidden from the editor.
func (env *testEnv) replaceArchiveAsEditor() {
	hidden := env.hiddenMembers()
	e, members := docVersion{
		id:     env.archiveDocument(),
		public: pick(env, true, false),
	}, map[string]*text{
		pick(env, memberPaths...): env.newText(),
	}
	if env.rejected(
		env.editor.Documents.CreateDocument(env.Context(), upload(env.spec(archiveName, e), env.zip(members))),
	) {
		return
	}
	env.putArchive(e, members, hidden)
	env.settle()
	for m, t := range hidden {
		if m.current != t {
			env.Fatalf("the editor replaced the hidden member %s", m.key)
		}
	}
}

// deleteArchiveAsEditor must be refused if a member is hidden from the editor: settle would miss it.
func (env *testEnv) deleteArchiveAsEditor() {
	hidden, a := env.hiddenMembers(), env.find(archive, archiveID)
	if env.rejected(
		env.editor.Documents.DeleteDocument(env.Context(), &granaryv1.DeleteDocumentRequest{Name: a.name}),
	) {
		return
	}
	for _, d := range env.ofKind(archive, member) {
		if hidden[d] == nil {
			env.erase(d)
		}
	}
}

// writeFile creates or changes a file of the share. The connector is created with the first one.
func (env *testEnv) writeFile() {
	files := env.ofKind(file)
	key := fmt.Sprintf("in/file%d.txt", len(env.steps))
	if len(files) > env.random.IntN(2) {
		key = pick(env, files...).key
	}
	t := env.newText()
	env.note("%s = %s", key, t.marker)
	env.storeFile(key, t.content())
	env.put(env.document(file, key), t, nil, false)
	env.sync()
}

func (env *testEnv) storeFile(key, content string) {
	if env.folder == "" {
		env.folder = "/" + env.connectorID() + "/"
		for _, dir := range []string{"", "in", "out"} {
			env.check(nil, env.server.share.Mkdir(env.Context(), env.folder+dir, 0o700))
		}
	}
	f, err := env.server.share.OpenFile(env.Context(), env.folder+key, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	env.check(nil, err)
	env.check(io.WriteString(f, content))
	env.check(nil, f.Close())
}

// moveFile moves a file to the other folder. It keeps its rule.
func (env *testEnv) moveFile() {
	d := pick(env, env.ofKind(file)...)
	if d.key = env.rename(d.key); env.backup != nil {
		env.backup.moved = append(env.backup.moved, d)
	}
	env.sync()
}

func (env *testEnv) rename(key string) string {
	to := map[string]string{"in": "out", "out": "in"}[path.Dir(key)] + "/" + path.Base(key)
	env.note("%s to %s", key, to)
	env.check(nil, env.server.share.Rename(env.Context(), env.folder+key, env.folder+to))
	return to
}

// moveArchive changes nothing in the model: members keep their rules, and erased ones stay erased.
func (env *testEnv) moveArchive() {
	env.archiveFile = env.rename(env.archiveFile)
	env.sync()
}

func (env *testEnv) removeArchive() {
	env.check(nil, env.server.share.RemoveAll(env.Context(), env.folder+env.archiveFile))
	env.archiveFile = ""
	for _, d := range env.ofKind(archive, member) {
		env.erase(d)
	}
	env.sync()
}

func (env *testEnv) removeFile() {
	d := pick(env, env.ofKind(file)...)
	env.note("%s", d.key)
	env.check(nil, env.server.share.RemoveAll(env.Context(), env.folder+d.key))
	env.erase(d)
	env.sync()
}

// connectorID differs in each copy of the knowledge base, because a reused id takes over the former connector's documents.
func (env *testEnv) connectorID() string { return fmt.Sprint("share", len(env.bases)) }

// sync runs the connector.
func (env *testEnv) sync() {
	for _, t := range env.texts { // the run undoes a restore, and the text that returns brings its rules
		if t.copied && t.doc != nil && (t.doc.kind == file || t.doc.kind == member && env.syncsArchive()) {
			t.doc.guard = t.doc.or(t.guard)
		}
	}
	name := env.kbName() + "/connectors/" + env.connectorID()
	if !env.hasConnector {
		env.check(env.admin.Connectors.CreateConnector(env.Context(), &granaryv1.CreateConnectorRequest{
			Parent:      env.kbName(),
			ConnectorId: env.connectorID(),
			Connector: &granaryv1.Connector{
				Type:     "webdav",
				Settings: map[string]string{"url": env.server.web + "/dav" + env.folder},
			},
		}))
		env.hasConnector = true
	}
	env.check(env.admin.Connectors.RunConnector(env.Context(), &granaryv1.RunConnectorRequest{Name: name, Force: true}))
	env.await("the connector's run", func() bool {
		res, err := env.admin.Connectors.GetConnector(env.Context(), &granaryv1.GetConnectorRequest{Name: name})
		env.check(nil, err)
		run := res.GetConnector().GetLastRun()
		if run.GetError() != nil || run.GetFailedCount() > 0 {
			env.Fatalf("the connector's run failed: %v", run)
		}
		return run.GetEndTime() != nil
	})
}

// forgetConnector ends the syncing. The connector's documents stay.
func (env *testEnv) forgetConnector() {
	for _, d := range env.ofKind(file) {
		d.kind = unsynced
	}
	env.folder, env.archiveFile, env.hasConnector = "", "", false
}
