package personaldata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	pageSize          = 500
	concurrentDeletes = 8 // as many as a tenant runs at a time
	// inlineBytes bounds the content of all files in one export, which is a single message.
	inlineBytes = 2 << 20
)

// uploads are a person's private files.
type uploads struct {
	*service.Backend
	person tenant.Person

	exported []*v1.EndUserFile

	mu       sync.Mutex
	erased   int
	warnings []string
}

// each visits the files. They are not indexed by their uploader, so it reads the list of all.
func (u *uploads) each(ctx context.Context, visit func(tenant.File) error) error {
	if u.FileStore == nil {
		return nil
	}

	for q := (storeapi.FileQuery{Limit: pageSize}); ; {
		rows, err := u.FileStore.ListFiles(ctx, caller.FromContext(ctx).Principal.Tenant, q)
		if err != nil || len(rows) == 0 {
			return err
		}
		q.After = rows[len(rows)-1].ID

		for _, row := range rows {
			f, err := tenant.ReadFile(row.Data)
			if err == nil && f.IsPrivate() && f.Unexpired(time.Now()) && u.person.Wrote(f.By, f.Created) {
				err = visit(f)
			}
			if err != nil {
				return err
			}
		}
	}
}

// Export implements [personal.Keeper].
func (u *uploads) Export(ctx context.Context) error {
	room := int64(inlineBytes)

	return u.each(ctx, func(f tenant.File) (err error) {
		out := &v1.EndUserFile{File: service.FileProto(f)}
		if f.Size <= room {
			room -= f.Size
			out.Content, err = u.read(ctx, f)
		}
		if errors.Is(err, storeapi.ErrNotFound) { // deleted since it was listed
			return nil
		}

		u.exported = append(u.exported, out)
		return err
	})
}

func (u *uploads) read(ctx context.Context, f tenant.File) ([]byte, error) {
	body, _, err := u.Blobs.OpenBlob(ctx, caller.FromContext(ctx).Principal.Tenant, f.Blob)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }() // read-only
	return io.ReadAll(body)
}

// Erase implements [personal.Keeper].
func (u *uploads) Erase(ctx context.Context) (int, error) {
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentDeletes)

	err := u.each(groupCtx, func(f tenant.File) error {
		own := *caller.FromContext(ctx)
		group.Go(func() error { return u.erase(caller.WithCall(groupCtx, &own), f) })
		return nil
	})
	err = cmp.Or(group.Wait(), err)

	slices.Sort(u.warnings)
	return u.erased, err
}

func (u *uploads) erase(ctx context.Context, f tenant.File) error {
	// Deleting a file deletes its documents, which the person has given to everybody.
	document, err := u.findDocument(ctx, f)
	if document == "" && err == nil {
		call := &nodev1.TenantCall_DeleteFile{DeleteFile: &v1.DeleteFileRequest{Name: rpc.FilesPrefix + f.ID}}
		_, err = AskTenant(ctx, u.Backend, &nodev1.TenantCall{Operation: call})
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case apierror.Is(err, apierror.ReasonFileNotFound):
		return nil
	case document != "":
		u.warnings = append(u.warnings, fmt.Sprintf(
			"An upload stays, because %s uses it. To delete both, run: granary file delete %s", document, f.ID))
	case err == nil:
		u.erased++
	}
	return err
}

// findDocument returns the name of a document that was created from a file, or "".
func (u *uploads) findDocument(ctx context.Context, f tenant.File) (string, error) {
	for after := ""; ; {
		users, err := u.FileStore.FileUsers(ctx, caller.FromContext(ctx).Principal.Tenant, f.ID, after, pageSize)
		if err != nil || len(users) == 0 {
			return "", err
		}
		after = users[len(users)-1]

		// A knowledge base stays listed after it has deleted the document.
		for _, id := range users {
			name := rpc.KnowledgeBasesPrefix + id + "/documents/" + f.ID
			get := &nodev1.KnowledgeBaseCall_GetDocument{GetDocument: &v1.GetDocumentRequest{Name: name}}
			reply, err := askKnowledgeBase(ctx, u.Backend, id, &nodev1.KnowledgeBaseCall{Operation: get})

			isGone := apierror.Is(err, apierror.ReasonDocumentNotFound) ||
				apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) ||
				reply.GetDocument().GetState() == v1.DocumentState_DOCUMENT_STATE_DELETING
			if !isGone && err != nil {
				return "", err
			}
			if !isGone {
				return name, nil
			}
		}
	}
}
