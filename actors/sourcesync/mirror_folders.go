package sourcesync

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/google/uuid"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// A new folder may be a restricted one under another name, and only a complete listing shows that. So its items wait
// until the listing has ended, and the folder has got its rule.

const (
	maxWaitingBytes  = 128 << 20 // of the waiting items; further ones are left to the next run
	waitingItemBytes = 1 << 10   // an estimate, without the item's path and reference

	maxRenamesPerCall = 500 // their paths fit into one message
)

// folderWatch keeps the restricted folders of a source restricted when they are renamed or moved.
type folderWatch struct {
	*mirror
	rules    []kb.FolderRule // of the connector's subfolders
	before   []*kb.Document  // as of the start; nil if there are no rules
	occupied map[string]bool // the folders that had documents then
	carried  map[string]bool // the folders whose rules this run has carried over

	// Of the current listing, and guarded by Run.mu.
	waiting      map[string]connector.Item // by origin
	postponed    map[string]bool           // the origins of documents
	waitingBytes int
}

func newFolderWatch(m *mirror) *folderWatch {
	w := &folderWatch{mirror: m, carried: make(map[string]bool)}
	for _, r := range m.policy.FolderRules() {
		if kb.FolderCovers(kb.ItemScheme+m.Site.ID, r.Folder) {
			w.rules = append(w.rules, r)
		}
	}

	if len(w.rules) > 0 {
		w.before = slices.Collect(maps.Values(m.known))
		w.occupied = w.occupiedFolders((*kb.Document).IsWithheld)
	}
	return w
}

func (w *folderWatch) pathOf(name string) kb.FilePath {
	return kb.FilePath{Folder: kb.FolderOfItem(w.Site.ID, name), Name: path.Base(name)}
}

// occupiedFolders returns the folders that have known documents, at any depth.
func (w *folderWatch) occupiedFolders(skip func(*kb.Document) bool) map[string]bool {
	occupied := make(map[string]bool)
	for _, d := range w.known {
		if skip(d) {
			continue
		}
		for folder := range w.pathOf(d.Name).Ancestors() {
			occupied[folder] = true
		}
	}
	return occupied
}

// syncOrHold syncs a listed item, unless it is in a new folder.
func (w *folderWatch) syncOrHold(item connector.Item) {
	if len(w.before) == 0 {
		w.syncListed(item)
		return
	}

	origin, folder := w.originOf(item), w.pathOf(itemName(item)).Folder
	mustWait := !item.Deleted && kb.IsSubfolder(folder) && !w.occupied[folder] && w.patterns.selects(item.Path)

	w.mu.Lock()
	delete(w.waiting, origin) // the last version counts
	hasRoom := !w.isFull()
	if mustWait && hasRoom {
		w.waiting[origin] = item
		w.waitingBytes += waitingItemBytes + len(item.Path) + len(item.Ref)
	}
	w.mu.Unlock()

	switch {
	case !mustWait:
		w.syncListed(item)
	case !hasRoom:
		w.postpone(item)
	}
}

func (w *folderWatch) isFull() bool { return w.waitingBytes > maxWaitingBytes }

// postpone leaves an item to the next run. Its document stays where it is, but a revoked permission does not wait.
func (w *folderWatch) postpone(item connector.Item) {
	w.mu.Lock()
	d := w.known[w.originOf(item)]
	w.unsettled = true
	if d != nil {
		w.postponed[d.Origin] = true
	}
	w.mu.Unlock()

	if d != nil {
		item.Path = d.Name
		w.syncAccess(item)
	}
}

// release ends the wait of the items, after a listing that ended with err.
func (w *folderWatch) release(err error) error {
	if len(w.waiting) == 0 || w.isUnreachable() {
		return err
	}

	if err == nil && w.result.Incremental && w.typ.PartialChanges {
		err = connector.Errorf(connector.CursorExpired, "a restricted folder may have been renamed")
	}
	if err == nil {
		err = w.restrictRenamed()
	}
	if w.isFull() {
		w.warn("new folders have too many items for one run; the next run adds the rest, and makes the deletions")
	}

	handle := w.syncListed
	if err != nil {
		handle = w.postpone
	}
	send, wait := startWorkers(handle)
	defer wait()
	for _, origin := range slices.Sorted(maps.Keys(w.waiting)) {
		send(w.waiting[origin])
	}
	return err
}

// reset prepares for a listing.
func (w *folderWatch) reset() {
	w.waiting, w.postponed, w.waitingBytes = make(map[string]connector.Item), make(map[string]bool), 0
}

// restrictRenamed gives the new folders the rules that they had under their old paths.
func (w *folderWatch) restrictRenamed() error {
	finder := kb.NewRenameFinder(w.rules)
	for _, d := range w.before {
		finder.AddKnown(w.pathOf(d.Name), w.presentFolder(d))
	}
	for _, item := range w.waiting {
		for folder, relative := range w.pathOf(itemName(item)).Ancestors() {
			if !w.occupied[folder] {
				finder.AddArrived(folder, relative)
			}
		}
	}

	// The knowledge base decides, because an admin may have changed a rule during the listing.
	for moves := range slices.Chunk(finder.Moves(), maxRenamesPerCall) {
		follow := &nodev1.FollowFolders{}
		for _, move := range moves {
			follow.Renamed = append(follow.Renamed, &nodev1.RenamedFolder{FromFolder: move.From, ToFolder: move.To})
			w.noteCarried(move.From)
		}

		reply, err := w.ask(w.ctx, &nodev1.KnowledgeBaseCall{
			Header:    w.header(uuid.NewString()),
			Operation: &nodev1.KnowledgeBaseCall_FollowFolders{FollowFolders: follow},
		})
		if err := cmp.Or(err, wire.ErrorOf(reply.GetError())); err != nil {
			return err
		}
		for _, r := range reply.GetFollowedFolders().GetFollowed() {
			w.warn(fmt.Sprintf("the folder %.300q gets the rule of %.300q, whose files have moved there",
				r.GetToFolder(), r.GetFromFolder()))
		}
	}
	return nil
}

// noteCarried records the rules that follow a renamed folder: those at, above and inside it.
func (w *folderWatch) noteCarried(renamed string) {
	for _, r := range w.rules {
		if kb.FolderCovers(r.Folder, renamed) || kb.FolderCovers(renamed, r.Folder) {
			w.carried[r.Folder] = true
		}
	}
}

// presentFolder returns the folder in which the listing has shown a document's item, or "" if it has left for an
// unknown one.
func (w *folderWatch) presentFolder(d *kb.Document) string {
	if item, isWaiting := w.waiting[d.Origin]; isWaiting {
		return w.pathOf(itemName(item)).Folder
	}

	present, listed := w.present[d.Origin]
	isUnlisted := !listed && !w.result.Incremental && !w.isInGap(d)
	if isUnlisted || listed && !present || w.postponed[d.Origin] {
		return ""
	}
	return w.pathOf(w.known[d.Origin].Name).Folder
}

// warnOfVanished names the restricted folders that have no items and no known successor. Nobody may be watching this
// run, so later ones repeat the warning until a folder with items has the same rule.
func (w *folderWatch) warnOfVanished() {
	if len(w.rules) == 0 {
		return
	}

	isAbsent := func(d *kb.Document) bool { return d.IsWithheld() || w.isGone(d) }
	hadItems, hasItems := w.restrictedAmong(w.occupied), w.restrictedAmong(w.occupiedFolders(isAbsent))
	isInUse := make(map[string]bool) // by rule id
	for _, r := range w.rules {
		if hasItems[r.Folder] || w.carried[r.Folder] {
			isInUse[r.Access.ID] = true
		}
	}

	for _, r := range w.rules {
		if !hasItems[r.Folder] && !w.carried[r.Folder] && (hadItems[r.Folder] || !isInUse[r.Access.ID]) {
			w.warn(fmt.Sprintf("warning: the restricted folder %.300q is empty or missing in the source; if it was "+
				"renamed or moved, restrict its new path, because new and edited files may be open there", r.Folder))
		}
	}
}

// restrictedAmong returns the paths of the rules that cover any of some folders.
func (w *folderWatch) restrictedAmong(folders map[string]bool) map[string]bool {
	restricted := make(map[string]bool)
	for folder := range folders {
		for _, r := range w.policy.Covering(folder) {
			restricted[r.Folder] = true
		}
	}
	return restricted
}
