package kb

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// When a tree arrives under another path, the rules of its folders follow it. The old and the new path then share one
// rule, so that no outdated copy can undo a revocation. Following only ever adds rules.

// maxEmptyPaths is how many paths without documents a rule keeps of those that it has followed to. A build job may have
// another path each time, and several jobs may run at once.
const maxEmptyPaths = 8

// FolderRulesFollowed sets the rules of several folders, or removes those without one. It needs [FormatNinth].
type FolderRulesFollowed struct {
	Rules []FolderRule `json:"rules"`
}

// Type implements Event.
func (*FolderRulesFollowed) Type() string { return "folder.rules_followed" }

// Following is the decision about the rules of moved folders. It names only folders whose rules the caller passes.
type Following struct {
	Events    []Event
	Followed  []FolderMove // from the path of a rule to the one that gets it
	Conflicts []FolderMove // to a path that keeps another rule
}

// follower is one such decision.
type follower struct {
	*Folders
	canShare bool           // otherwise each new path gets a copy of the rule, as the previous format has it
	arriving map[string]int // see [arrivals.files]; nil for a connector's run, whose moves lead only to new folders
	matches  folderMatches  // see [arrivals.matches]

	before, policy Policy          // the latter changes in place, so only its lookups by path are valid
	changed        map[string]bool // paths
	result         Following

	counted *census
	places  []placedRule
}

// placedRule is a rule, and the outermost folder of a tree that it covers. That is its own path, or another spelling.
type placedRule struct {
	FolderRule
	place string
}

// carriedRule is a rule, and a new folder that needs it.
type carriedRule struct {
	rule FolderRule
	move FolderMove
}

func (f *Folders) newFollower(canShare bool) *follower {
	fl := &follower{Folders: f, canShare: canShare, before: f.access.Policy(), changed: make(map[string]bool)}
	fl.policy = fl.before
	fl.policy.folders, fl.policy.foldersByName = slices.Clone(fl.before.folders), nil
	return fl
}

// FollowRenames decides which rules follow the folders that a connector's run has found renamed.
func (f *Folders) FollowRenames(moves []FolderMove, canShare bool) (Following, error) {
	if err := f.access.owner.Exists(); err != nil {
		return Following{}, err
	}
	return f.newFollower(canShare).follow(moves)
}

func (fl *follower) isRun() bool { return fl.arriving == nil }

// census scans the documents at its first use.
func (fl *follower) census() *census {
	if fl.counted == nil {
		fl.counted = fl.takeCensus()
	}
	return fl.counted
}

// rulesInside returns the rules of the subfolders of a folder, parents first.
func (fl *follower) rulesInside(folder string) []placedRule {
	if fl.places == nil {
		fl.places = fl.placeRules()
	}

	prefix := folder + "/"
	from, _ := slices.BinarySearchFunc(fl.places, prefix, func(r placedRule, prefix string) int {
		return strings.Compare(r.place, prefix)
	})
	to := from
	for to < len(fl.places) && strings.HasPrefix(fl.places[to].place, prefix) {
		to++
	}
	return fl.places[from:to]
}

// placeRules returns the rules by their own paths, and by the other spellings under which they cover visible files.
func (fl *follower) placeRules() (places []placedRule) {
	for _, r := range fl.before.folders {
		places = append(places, placedRule{r, r.Folder})
	}
	for folder := range fl.census().visible {
		for _, r := range fl.before.Covering(folder) {
			if folder != r.Folder && !FolderCovers(r.Folder, ParentFolder(folder)) {
				places = append(places, placedRule{r, folder})
			}
		}
	}

	slices.SortFunc(places, func(a, b placedRule) int {
		return cmp.Or(strings.Compare(a.place, b.place), strings.Compare(a.Folder, b.Folder))
	})
	return places
}

func (fl *follower) follow(moves []FolderMove) (Following, error) {
	var carried []carriedRule
	for _, move := range moves {
		carried = append(carried, fl.carriedBy(move)...)
	}
	if len(carried) == 0 {
		return Following{}, nil
	}

	// Parents come first, so that a subfolder does not get a rule that it inherits.
	slices.SortStableFunc(carried, func(a, b carriedRule) int { return strings.Compare(a.move.To, b.move.To) })
	covered := fl.coveredByTargets(carried)
	for _, c := range carried {
		if err := fl.carry(c, covered[c.move.To]); err != nil {
			return Following{}, err
		}
	}
	if len(fl.changed) == 0 {
		return fl.result, nil
	}

	fl.dropEmptyPaths()
	if err := fl.policy.checkFolderLimits(); err != nil {
		return Following{}, err
	}
	fl.result.Events = fl.events()
	return fl.result, nil
}

// carriedBy returns the rules at, above and inside a moved folder that follow it, with their new paths.
func (fl *follower) carriedBy(move FolderMove) (carried []carriedRule) {
	add := func(r FolderRule, to string, isUnrelated bool) {
		if !FolderCovers(r.Folder, to) {
			own := FolderMove{From: r.Folder, To: to, IsCopy: move.IsCopy, IsUnrelated: isUnrelated}
			carried = append(carried, carriedRule{r, own})
		}
	}

	// What leaves a folder is published, unless the rule says otherwise. A run has nobody to ask.
	for _, r := range fl.before.Covering(move.From) {
		isItsOwn := !FolderCovers(r.Folder, ParentFolder(move.From))
		if isItsOwn && move.IsWhole || r.KeepWhenMoved && !move.IsChanged || fl.isRun() {
			add(r, move.To, false)
		}
	}

	// If only a part of a tree moves, a subfolder to which no file comes has probably stayed.
	isComplete := fl.isRun() || (move.IsWhole || move.IsLarge) && !IsInFolder(move.To, move.From)
	for _, r := range fl.rulesInside(move.From) {
		if to := move.To + r.place[len(move.From):]; isComplete || fl.arriving[to] > 0 {
			add(r.FolderRule, to, move.IsCopy && fl.haveOtherFiles(r.place, to))
		}
	}
	return carried
}

// haveOtherFiles reports whether the caller sees files in both an old and a new folder, and none of them match.
func (fl *follower) haveOtherFiles(from, to string) bool {
	return fl.arriving[to] > 0 && fl.census().visible[from] > 0 && fl.matches[from][to] == 0
}

// coveredByTargets returns the folders with documents that a rule on each new path would cover.
func (fl *follower) coveredByTargets(carried []carriedRule) map[string][]string {
	var targets []FolderRule
	for _, c := range carried {
		targets = append(targets, FolderRule{Folder: c.move.To})
	}
	return fl.census().coveredBy(Policy{}.withFolders(slices.Compact(targets)))
}

// carry gives a new path a rule. covered has the folders whose documents that would restrict.
func (fl *follower) carry(c carriedRule, covered []string) error {
	source, target := fl.policy.Folder(c.rule.Folder), fl.policy.Folder(c.move.To)
	hasItAlready := slices.ContainsFunc(fl.policy.folders, func(r FolderRule) bool {
		isSame := r.Share == source.Share && r.Access.ID == source.Access.ID && (r.Share != 0 || fl.changed[r.Folder])
		return isSame && FolderCovers(r.Folder, target.Folder)
	})
	if hasItAlready {
		return nil
	}

	seesAll := fl.access.viewer == nil
	switch {
	case target.Access == nil:
		if !fl.isRun() && fl.census().visible[target.Folder] > 0 { // it is another folder, which only gets more files
			return nil
		}
		if restricts, err := fl.checkBystanders(c, covered); err != nil || restricts && !seesAll {
			return err
		}
		if c.move.IsUnrelated { // a later grant on one path must not open the other
			fl.set(FolderRule{Folder: target.Folder, Access: source.Access})
		} else {
			fl.share(source, target.Folder, true)
		}

	case target.Access.ID == source.Access.ID:
		// Sharing lets a later change of one path widen the other, which only an admin may arrange.
		isSameRule := target.Share == 0 && target.KeepWhenMoved == source.KeepWhenMoved
		if seesAll && isSameRule && !c.move.IsUnrelated && fl.canShare {
			fl.share(source, target.Folder, false)
		}
		return nil

	case fl.isRun() || fl.before.FolderRule(target.Folder) == nil: // the files of several folders meet there
		both := fl.policy.intersect(target.Access, source.Access)
		if both.ID == target.Access.ID {
			return nil
		}
		target.Access, target.Share = both, 0
		target.KeepWhenMoved = target.KeepWhenMoved || source.KeepWhenMoved
		fl.set(target)

	default:
		if seesAll {
			fl.result.Conflicts = append(fl.result.Conflicts, c.move)
		}
		return nil
	}

	if !fl.access.hidesFolders(fl.before.Covering(source.Folder)) {
		fl.result.Followed = append(fl.result.Followed, c.move)
	}
	return nil
}

// checkBystanders reports whether a rule on a new path would restrict existing documents: hidden ones, or those of a
// folder that may be the same. An editor must not be able to do that, nor to add the files without their rule.
func (fl *follower) checkBystanders(c carriedRule, covered []string) (restricts bool, err error) {
	restricts = slices.ContainsFunc(covered, func(folder string) bool {
		return len(lostRules([]FolderRule{c.rule}, fl.before.Covering(folder))) > 0
	})

	switch {
	case !restricts:
		return false, nil
	case fl.access.viewer == nil:
		return true, fl.checkNoTenantFiles(c.move.To)
	case fl.arriving[c.move.To] == 0:
		return true, nil
	}
	return true, AllDocumentsError(fmt.Sprintf("the files of a restricted folder arrive in %q, where its rule would "+
		"also cover other documents, so an admin must restrict that folder first", c.move.To))
}

// share gives a path the rule of another. isNew means that the path has had none.
func (fl *follower) share(source FolderRule, path string, isNew bool) {
	if !fl.canShare {
		fl.set(FolderRule{Folder: path, Access: source.Access})
		return
	}

	// The revision keeps apart the shares of a backup and later ones. An import may have brought higher numbers.
	lastShare, lastFollowed := fl.access.owner.revision, int64(0)
	for _, r := range fl.policy.folders {
		lastShare, lastFollowed = max(lastShare, r.Share), max(lastFollowed, r.Followed)
	}
	if source.Share == 0 {
		source.Share = lastShare + 1
		fl.set(source)
	}

	target := source
	target.Folder, target.Followed = path, fl.policy.Folder(path).Followed
	if isNew {
		target.Followed = lastFollowed + 1
	}
	fl.set(target)
}

func (fl *follower) set(r FolderRule) {
	fl.policy.folders = setFolderRule(fl.policy.folders, r)
	fl.changed[r.Folder] = true
}

// dropEmptyPaths takes each rule that has followed from its oldest empty paths. It follows again if files return there.
func (fl *follower) dropEmptyPaths() {
	hasFollowed := make(map[int64]bool) // by share
	for path := range fl.changed {
		hasFollowed[fl.policy.Folder(path).Share] = true
	}

	covered, empty := fl.census().coveredBy(fl.before), make(map[int64][]FolderRule)
	for _, r := range fl.before.folders {
		if r.Share != 0 && hasFollowed[r.Share] && r.Followed > 0 && len(covered[r.Folder]) == 0 &&
			!fl.changed[r.Folder] {
			empty[r.Share] = append(empty[r.Share], r)
		}
	}

	for _, rules := range empty {
		slices.SortFunc(rules, func(a, b FolderRule) int { return cmp.Compare(b.Followed, a.Followed) })
		for _, r := range rules[min(len(rules), maxEmptyPaths):] {
			fl.set(FolderRule{Folder: r.Folder})
		}
	}
}

func (fl *follower) events() []Event {
	if !fl.canShare {
		return fl.singleEvents()
	}

	e := &FolderRulesFollowed{}
	for _, path := range slices.Sorted(maps.Keys(fl.changed)) {
		e.Rules = append(e.Rules, fl.policy.Folder(path))
	}
	return []Event{e}
}

// singleEvents returns an event for each changed path.
func (fl *follower) singleEvents() (events []Event) {
	for _, path := range slices.Sorted(maps.Keys(fl.changed)) {
		events = append(events, new(FolderRuleSet(fl.policy.Folder(path))))
	}
	return events
}

// shareCopy returns the events for a rule that the CLI of release 0.8.0 copies to a moved folder. That request does not
// name the old path, so the paths share the rule only if no other folder has an equal one.
func (f *Folders) shareCopy(copied FolderRule) []Event {
	var source FolderRule
	for _, r := range f.access.Policy().folders {
		if r.Access.ID != copied.Access.ID {
			continue
		}
		if source.Access != nil && (r.Share == 0 || r.Share != source.Share) {
			return []Event{new(FolderRuleSet(copied))}
		}
		source = r
	}
	if source.Access == nil {
		return []Event{new(FolderRuleSet(copied))}
	}

	fl := f.newFollower(true)
	fl.share(source, copied.Folder, false)
	return fl.singleEvents()
}
