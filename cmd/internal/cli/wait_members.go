package cli

import (
	"context"
	"path"

	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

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
		list, err := listAll(ctx, w.session, w.session.docs.ListDocuments,
			&granaryv1.ListDocumentsRequest{Parent: w.kb, PageSize: listPage, OriginPrefix: kb.MemberOrigin(path.Base(name), "")})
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

// extend adds documents that the server has created to the progress bar.
func (d *display) extend(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all, d.sent = d.all+n, d.sent+n
}
