package sharepoint

import (
	"cmp"
	"context"
	"strings"
	"time"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/internal/httpapi"
)

// selectPublication asks for the publication facet, which Graph omits by default.
const selectPublication = "$select=*,publication"

// publication describes the version of a file that the app sees. A library can show readers an earlier one.
type publication struct {
	Level     string // published, draft or checkout
	VersionID string
}

// mayBeDraft is also true for a checked-out file, whose last check-in may be a draft.
func (p publication) mayBeDraft() bool { return p.Level != "" && p.Level != "published" }

type version struct {
	ID                   string
	Size                 int64
	LastModifiedDateTime time.Time
	Publication          publication
	isCurrent            bool
}

// isPublished falls back on the version number if a version has no publication facet: major versions end in ".0".
func (v version) isPublished(file publication) bool {
	switch {
	case v.isCurrent && file.Level != "checkout": // with content approval, a major version can be a draft
		return !file.mayBeDraft()
	case v.Publication.Level == "" || v.Publication.Level == "checkout":
		return strings.HasSuffix(v.ID, ".0")
	}
	return !v.Publication.mayBeDraft()
}

// findPublished returns the last published version of a file, or nil.
func (s *source) findPublished(ctx context.Context, at scope, id string, current publication) (*version, error) {
	versions, err := getAll[version](ctx, s, at.item(id)+"/versions?"+selectPublication)
	if httpapi.IsNotFound(err) {
		return nil, nil
	}
	for _, v := range versions { // newest first
		if v.isCurrent = v.ID == cmp.Or(current.VersionID, versions[0].ID); v.isPublished(current) {
			return &v, nil
		}
	}
	return nil, err
}

// usePublished points an item at the file's last published version, and reports whether there is one. Graph
// serves the current version only as the file's content, so Ref names only earlier ones.
func (r *reader) usePublished(ctx context.Context, item *connector.Item, current publication) (bool, error) {
	if r.drafts || !current.mayBeDraft() {
		return true, nil
	}
	v, err := r.findPublished(ctx, r.at, item.ID, current)
	if v != nil && !v.isCurrent {
		item.Ref, item.Fingerprint, item.Size, item.Modified = v.ID, "version "+v.ID, v.Size, v.LastModifiedDateTime
	}
	return v != nil, err
}

// checkStillPublished fails if a draft was saved between the listing and the download.
func (s *source) checkStillPublished(ctx context.Context, at scope, item connector.Item) error {
	var d driveItem
	if err := s.get(ctx, at.item(item.ID)+"?"+selectPublication, "", &d); err != nil {
		return err
	}
	if d.ID == "" {
		return httpapi.Malformed(nil)
	}
	if !d.Publication.mayBeDraft() {
		return nil
	}
	v, err := s.findPublished(ctx, at, item.ID, d.Publication)
	if err == nil && (v == nil || !v.isCurrent) {
		return connector.Errorf(connector.Unavailable,
			"a draft of the file was saved during the run; the next run syncs its published version")
	}
	return err
}
