package combinations

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The rules of folders are a second layer of the model, which a reader must pass too (M10).

const wholeKB = "/"

// folderRules has the rules by path. A folder has several after a restore has narrowed it, and a reader must pass all.
type folderRules map[string]policy

func (rules folderRules) covering(folder string) (all policy) {
	for restricted, p := range rules {
		if restricted == wholeKB || strings.HasPrefix(folder+"/", restricted+"/") {
			all = all.or(p...)
		}
	}
	return all
}

// restoredTo returns the rules after the restore of a backup that had saved.
func (rules folderRules) restoredTo(saved folderRules, keepRevoked bool) folderRules {
	restored := maps.Clone(saved)
	if keepRevoked {
		for folder, p := range rules {
			restored[folder] = restored[folder].or(p...)
		}
	}
	return restored
}

// place notes the folder that a document is in now. The texts that it has replaced keep the rules that it had.
func (m *model) place(d *document, folder string) {
	for _, t := range m.textsOf(d) {
		if t.wasCurrent && t != d.current && d.kind == plain {
			t.folders = t.folders.or(d.folders...)
		}
	}
	if d.current != nil {
		d.current.wasCurrent = true
	}

	d.folders = m.folderRules.covering(folder)
	d.pastFolders = d.pastFolders.or(d.folders...)
}

func (env *testEnv) changeFolderRule() {
	folder := pick(env, wholeKB, "hr", "hr", "hr/pay", "connector://"+env.connectorID()+"/in")
	if len(env.folderRules) > 0 && pick(env, true, false, false) {
		env.setFolderRule(pick(env, slices.Sorted(maps.Keys(env.folderRules))...), nil)
		return
	}
	env.setFolderRule(folder, pick(env, inlineRules...))
}

func (env *testEnv) setFolderRule(folder string, r *rule) {
	env.note("%s: %v", folder, r)
	req := &granaryv1.SetFolderAccessRequest{KnowledgeBase: env.kb, Folder: folder}
	if r == nil {
		req.Change = &granaryv1.SetFolderAccessRequest_Remove{Remove: true}
		delete(env.folderRules, folder)
	} else {
		req.Change = &granaryv1.SetFolderAccessRequest_Access{Access: r.proto()}
		env.folderRules[folder] = policy{r}
	}
	env.check(env.admin.Rules.SetFolderAccess(env.Context(), req))
}

func (env *testEnv) moveToAnyFolder() {
	movable := env.ofKind(plain)
	if env.hasUploadedArchive() {
		movable = env.ofKind(plain, archive)
	}
	env.moveToFolder(pick(env, movable...), pick(env, "hr", "hr/pay", "open"))
}

func (env *testEnv) moveToFolder(d *document, folder string) {
	env.note("%s to %s", d.key, folder)
	env.update("origin", &granaryv1.Document{Name: d.name, Origin: "upload:///" + folder + "/" + path.Base(d.name)})
}

func TestAFolderStaysRestrictedInEachCopy_M10(t *testing.T) {
	env := newScenario(t, false)
	env.prepare("archive: add", env.writeArchive)
	env.prepare("folder: move", func() {
		for _, d := range env.ofKind(plain, archive) {
			env.moveToFolder(d, "hr/pay")
		}
	})

	restrict := func(folder string, r *rule) {
		env.prepare("backup: create", env.createBackup)
		env.prepare("folder: set rule", func() { env.setFolderRule(folder, r) })
	}
	restrict("hr", &rule{allow: []string{"group:hr"}})
	env.runAsOperator(env.restoreCommand(env.kb + "x")...)
	env.switchToCopy()
	env.checkStep()

	restrict(wholeKB, &rule{allow: []string{"user:ada"}})
	env.step(operation{name: "backup: full restore", run: (*testEnv).restoreEverything})
	env.step(operation{name: "export and import", run: (*testEnv).moveToNewTenant})
}

func TestAMemberThatComesBackWithoutItsArchiveStaysRestricted_M10(t *testing.T) {
	env := newScenario(t, false)
	env.stepsWithoutRules = 100
	env.prepare("archive: add", env.writeArchive)
	env.moveToFolder(env.find(archive, archiveID), "hr")
	env.setFolderRule("hr", &rule{allow: []string{"group:hr"}})
	env.prepare("backup: create", env.createBackup)

	wanted := env.ofKind(member)[0]
	env.prepare("archive: erase", func() { env.delete(archive) })
	env.runAsOperator(append(env.restoreCommand("copy"), "--bring-back", wanted.name)...)

	// This rule makes the copy look up the folders of all its documents again.
	env.switchKB("copy")
	env.setFolderRule(wholeKB, everyone)
	env.checkOnlyHRReads("knowledgeBases/copy/documents/"+path.Base(wanted.name), wanted.current)
}

func TestANewMemberOfAnArchiveThatLeftARestrictedFolderIsRestricted_M10(t *testing.T) {
	env := newScenario(t, false)
	env.archiveFile = "in/" + archiveName
	env.prepare("archive: add", env.writeArchive)
	env.prepare("connector: write", env.writeFile) // it stays, so the folder does not count as renamed
	env.prepare("folder: set rule", func() {
		env.setFolderRule("connector://"+env.connectorID()+"/in", &rule{allow: []string{"group:hr"}})
	})
	env.prepare("connector: archive moves", env.moveArchive)

	isNew := func(name string) bool { return env.find(member, name) == nil }
	name, added := memberPaths[slices.IndexFunc(memberPaths, isNew)], env.newText()
	env.step(operation{name: "archive: add", run: func(env *testEnv) {
		members := map[string]*text{name: added}
		env.storeFile(env.archiveFile, env.zip(members))
		env.putArchive(docVersion{}, members, nil)
		env.sync()
	}})

	env.checkOnlyHRReads(env.find(member, name).name, added)
}

// checkOnlyHRReads requires a restriction that the model only allows. Ada is in group:hr, and Bob is not.
func (env *testEnv) checkOnlyHRReads(document string, content *text) {
	body := `{"name": "` + document + `"}`
	for user, want := range map[string]bool{"ada": true, "bob": false} {
		res := env.send(env.reader(user), rpc+"DocumentService/GetDocumentText", body)
		if res.contains(content.marker) != want {
			env.Errorf("%s gets: %s", user, res.body)
		}
	}
}
