// Package documents has the steps of uploading and waiting that the client library and the command line share. They
// differ in how they retry a call, so each supplies its [Calls].
package documents

import (
	"context"
	"path"
	"slices"
	"time"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Calls are the methods of DocumentService that the steps use, with the caller's retries.
type Calls struct {
	AppendUpload  func(context.Context, *granaryv1.AppendUploadRequest) (*granaryv1.AppendUploadResponse, error)
	GetDocument   func(context.Context, *granaryv1.GetDocumentRequest) (*granaryv1.GetDocumentResponse, error)
	ListDocuments func(context.Context, *granaryv1.ListDocumentsRequest) (*granaryv1.ListDocumentsResponse, error)
}

const (
	// pageSize is the API's maximum, of both documents and hashes.
	pageSize = 1000
	// memberScheme begins the origin of an archive's member.
	memberScheme = "granary-archive://"
)

// Reread returns the current state of documents, in any order. It finds them by their hashes, a thousand in one call,
// and asks only for those by name whose content is not known or has changed.
func (c Calls) Reread(ctx context.Context, kb string, known []*granaryv1.Document) ([]*granaryv1.Document, error) {
	var hashes []string
	missing := make(map[string]bool, len(known))
	for _, d := range known {
		missing[d.GetName()] = true
		if d.GetSha256() != "" {
			hashes = append(hashes, d.GetSha256())
		}
	}

	var current []*granaryv1.Document
	for some := range slices.Chunk(hashes, pageSize) {
		err := c.list(ctx, &granaryv1.ListDocumentsRequest{Parent: kb, Sha256: some}, func(d *granaryv1.Document) {
			if missing[d.GetName()] {
				delete(missing, d.GetName())
				current = append(current, d)
			}
		})
		if err != nil {
			return nil, err
		}
	}

	for name := range missing {
		res, err := c.GetDocument(ctx, &granaryv1.GetDocumentRequest{Name: name})
		if err != nil {
			return nil, err
		}
		current = append(current, res.GetDocument())
	}
	return current, nil
}

// IsDeletion reports whether an event deletes the document that was created at the given time. A deletion has no
// version, so only its time tells it from that of an earlier document with the same name.
func IsDeletion(e *granaryv1.Event, created time.Time) bool {
	return e.GetState() == granaryv1.DocumentState_DOCUMENT_STATE_DELETING && !e.GetTime().AsTime().Before(created)
}

// ListMembers returns the members of those of the named documents that are archives, without deleted ones.
func (c Calls) ListMembers(ctx context.Context, kb string, names []string) ([]*granaryv1.Document, error) {
	prefixes, err := c.memberPrefixes(ctx, kb, names)
	if err != nil {
		return nil, err
	}

	isWanted := make(map[string]bool, len(names))
	for _, name := range names {
		isWanted[name] = true
	}

	var members []*granaryv1.Document
	collect := func(d *granaryv1.Document) {
		if isWanted[d.GetArchive()] && d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_DELETING {
			members = append(members, d)
		}
	}
	for _, prefix := range prefixes {
		if err := c.list(ctx, &granaryv1.ListDocumentsRequest{Parent: kb, OriginPrefix: prefix}, collect); err != nil {
			return nil, err
		}
	}
	return members, nil
}

// memberPrefixes returns origin prefixes that cover the members of some archives: one for each archive, or that of all
// archives if their members take fewer calls to list.
func (c Calls) memberPrefixes(ctx context.Context, kb string, archives []string) ([]string, error) {
	var each []string
	for _, name := range archives {
		each = append(each, memberScheme+path.Base(name)+"/")
	}
	if len(each) <= 2 { // counting and listing take two calls
		return each, nil
	}

	request := &granaryv1.ListDocumentsRequest{Parent: kb, PageSize: 1, OriginPrefix: memberScheme, Count: true}
	counted, err := c.ListDocuments(ctx, request)
	if err != nil {
		return nil, err
	}

	var members int64
	for _, n := range counted.GetStateCounts() {
		members += n
	}
	if members/pageSize < int64(len(each)) {
		return []string{memberScheme}, nil
	}
	return each, nil
}

// list visits the documents of all pages.
func (c Calls) list(ctx context.Context, r *granaryv1.ListDocumentsRequest, visit func(*granaryv1.Document)) error {
	r.PageSize = pageSize
	for {
		page, err := c.ListDocuments(ctx, r)
		if err != nil {
			return err
		}

		for _, d := range page.GetDocuments() {
			visit(d)
		}
		if r.PageToken = page.GetNextPageToken(); r.GetPageToken() == "" {
			return nil
		}
	}
}
