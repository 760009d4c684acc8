package kbgrain

import (
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// decideFollowFolders lets rules follow the files that a client announces, or that a connector's run has listed.
func decideFollowFolders(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
	following, err := followFolders(g.kb, m.GetFollowFolders(), g.cfg.Allows(kb.FeatureFollowingRules))
	if err != nil {
		return decision{}, err
	}

	out := &granaryv1.AnnounceFilesResponse{NoRules: !g.kb.Access.InUse()}
	d := decision{events: following.Events, reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_FollowedFolders{FollowedFolders: out}}
	}}

	copies := 0
	for _, move := range following.Followed {
		followed := &granaryv1.FollowedRule{FromFolder: move.From, ToFolder: move.To, Copied: move.IsCopy}
		out.Followed = append(out.Followed, followed)
		if !move.IsCopy || copies == wire.MaxNamed {
			continue
		}

		copies++
		why := "it arrives with copies of the same files"
		if move.IsUnrelated {
			why = "the files around it are the same. Its own files differ, so you can change either rule alone"
		}
		d.warn("The folder %q gets the rule of %q, because %s.", move.To, move.From, why)
	}
	for _, move := range following.Conflicts[:min(len(following.Conflicts), wire.MaxNamed)] {
		d.warn("The folder %q has moved to %q, which already has a different rule. That rule applies instead, and may "+
			"admit more readers. Compare them with: granary folder list %s", move.From, move.To, g.kb.ID())
	}
	return d, nil
}

func followFolders(k *kb.KB, r *nodev1.FollowFolders, canShare bool) (kb.Following, error) {
	if r.GetAnnounced() == nil {
		var moves []kb.FolderMove
		for _, f := range r.GetRenamed() {
			moves = append(moves, kb.FolderMove{From: f.GetFromFolder(), To: f.GetToFolder(), IsWhole: true})
		}
		return k.Folders.FollowRenames(moves, canShare)
	}

	a := kb.Announcement{Vacated: make(map[string]bool)}
	for _, path := range r.GetAnnounced().GetVacatedFolders() {
		folder, err := kb.ParseFolder("vacated_folders", path)
		if err != nil {
			return kb.Following{}, err
		}
		a.Vacated[folder] = true
	}
	for _, f := range r.GetAnnounced().GetFiles() {
		file := kb.AnnouncedFile{Origin: f.GetOrigin(), SHA256: f.GetSha256(), PreviousOrigin: f.GetPreviousOrigin()}
		a.Files = append(a.Files, file)
	}
	return k.Folders.FollowFiles(a, canShare)
}
