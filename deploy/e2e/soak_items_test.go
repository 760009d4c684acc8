//go:build unix

package e2e

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	granary "granary.dev/granary/client"
	"granary.dev/granary/gateway/caller"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	churnKB        = "knowledgeBases/churn"
	churnConnector = churnKB + "/connectors/share"
	// guardedDocument is the document whose readers change.
	guardedDocument = "guarded"
	// keyRevocationTime is how long a node may still accept a revoked key.
	keyRevocationTime = time.Second
)

// churnTenant makes the items of one tenant.
type churnTenant struct {
	tenant
	soak    *soak
	admin   soakClient
	readers []string // of the guarded document
	bases   int      // created so far
}

func (s *soak) newChurnTenant(tn tenant, number int) *churnTenant {
	c, ctx := &churnTenant{tenant: tn, soak: s, admin: s.connect(tn.token)}, s.t.Context()
	_, err := granary.Call(ctx, c.admin.kbs.CreateKnowledgeBase, s.createRequest(lastPart(churnKB), number))
	must(s.t, err)
	must(s.t, c.admin.addText(ctx, churnKB, guardedDocument))

	must(s.t, s.share.Mkdir(ctx, tn.name, 0o700))
	settings := map[string]string{"url": s.shareURL + "/" + tn.name + "/"}
	_, err = granary.Call(ctx, c.admin.connectors.CreateConnector, &v1.CreateConnectorRequest{
		Parent:      churnKB,
		ConnectorId: lastPart(churnConnector),
		Connector:   &v1.Connector{Type: "webdav", Settings: settings},
	})
	must(s.t, err)
	return c
}

func (c *churnTenant) series() []*churnSeries {
	return []*churnSeries{
		{kind: "document", add: c.addDocument},
		{kind: "file", add: c.addFile},
		{kind: "reader", add: c.addReader},
		{kind: "key", add: c.addKey},
		{kind: "kb", add: c.addKnowledgeBase},
	}
}

func (c *churnTenant) addDocument(ctx context.Context, id string) (*churnItem, error) {
	item := &churnItem{
		isVisible: func(ctx context.Context, server connectFunc) (bool, error) {
			return server(c.token).finds(ctx, churnKB, id, nil)
		},
		remove: func(ctx context.Context) error {
			req := &v1.DeleteDocumentRequest{Name: churnKB + "/documents/" + id}
			_, err := granary.Call(ctx, c.admin.docs.DeleteDocument, req)
			return err
		},
	}
	return item, c.admin.addText(ctx, churnKB, id)
}

// addFile puts a file into the share, and syncs it.
func (c *churnTenant) addFile(ctx context.Context, id string) (*churnItem, error) {
	path := c.name + "/" + id + ".txt"
	file, err := c.soak.share.OpenFile(ctx, path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	_, err = io.WriteString(file, soakText(id))

	item := &churnItem{
		isVisible: func(ctx context.Context, server connectFunc) (bool, error) {
			return server(c.token).finds(ctx, churnKB, id, nil)
		},
		remove: func(ctx context.Context) error {
			return errors.Join(c.soak.share.RemoveAll(ctx, path), c.sync(ctx))
		},
	}
	return item, errors.Join(err, file.Close(), c.sync(ctx))
}

// sync runs the connector until a run succeeds, since a fault may fail one.
func (c *churnTenant) sync(ctx context.Context) error {
	var last *v1.ConnectorRun
	isIdle := func() (bool, error) {
		res, err := granary.Call(ctx, c.admin.connectors.GetConnector, &v1.GetConnectorRequest{Name: churnConnector})
		last = res.GetConnector().GetLastRun()
		return last == nil || last.GetEndTime() != nil, err
	}

	// A run that is under way may have listed the share before its change.
	if err := awaitTrue(ctx, isIdle); err != nil {
		return err
	}
	return awaitTrue(ctx, func() (bool, error) {
		_, err := granary.Call(ctx, c.admin.connectors.RunConnector, &v1.RunConnectorRequest{Name: churnConnector})
		if err == nil {
			err = awaitTrue(ctx, isIdle)
		}
		return last.GetError() == nil && last.GetFailedCount() == 0, err
	})
}

// addReader lets one more user see the guarded document.
func (c *churnTenant) addReader(ctx context.Context, id string) (*churnItem, error) {
	principal := "user:" + id
	item := &churnItem{
		isVisible: func(ctx context.Context, server connectFunc) (bool, error) {
			return server(c.token).finds(ctx, churnKB, guardedDocument, &v1.EndUser{User: id})
		},
		remove: func(ctx context.Context) error {
			return c.setReaders(ctx, slices.DeleteFunc(c.readers, func(p string) bool { return p == principal }))
		},
	}
	return item, c.setReaders(ctx, append(c.readers, principal))
}

func (c *churnTenant) setReaders(ctx context.Context, readers []string) error {
	c.readers = readers
	_, err := granary.Call(ctx, c.admin.docs.UpdateDocument, &v1.UpdateDocumentRequest{
		Document: &v1.Document{
			Name:   churnKB + "/documents/" + guardedDocument,
			Access: &v1.AccessRule{Allow: []*v1.AllowList{{Principals: readers}}},
		},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}},
	})
	return err
}

func (c *churnTenant) addKey(ctx context.Context, id string) (*churnItem, error) {
	key, err := granary.Call(ctx, c.admin.access.CreateApiKey, &v1.CreateApiKeyRequest{
		DisplayName: id,
		Grants:      []*v1.AccessGrant{{Role: caller.RoleViewer}},
	})
	if err != nil {
		return nil, err
	}

	item := &churnItem{
		isVisible: func(ctx context.Context, server connectFunc) (bool, error) {
			_, err := granary.Call(ctx, server(key.GetSecret()).access.WhoAmI, &v1.WhoAmIRequest{})
			return err == nil, ignoreCode(err, connect.CodeUnauthenticated)
		},
		remove: func(ctx context.Context) error {
			req := &v1.RevokeApiKeyRequest{Name: key.GetApiKey().GetName()}
			_, err := granary.Call(ctx, c.admin.access.RevokeApiKey, req)
			sleep(ctx, keyRevocationTime)
			return err
		},
	}
	if key.GetSecret() != "" {
		return item, nil
	}

	// The first response was lost, and a repeated one has no secret.
	if err := item.remove(ctx); err != nil {
		return nil, err
	}
	return c.addKey(ctx, id)
}

func (c *churnTenant) addKnowledgeBase(ctx context.Context, id string) (*churnItem, error) {
	c.bases++
	if _, err := granary.Call(ctx, c.admin.kbs.CreateKnowledgeBase, c.soak.createRequest(id, c.bases)); err != nil {
		return nil, err
	}

	item := &churnItem{
		isVisible: func(ctx context.Context, server connectFunc) (bool, error) {
			found, err := server(c.token).finds(ctx, id, id, nil)
			return found, ignoreCode(err, connect.CodeNotFound)
		},
		remove: func(ctx context.Context) error {
			// A retry finds nothing if the erasure has already removed the stored response.
			_, err := granary.Call(ctx, c.admin.kbs.DeleteKnowledgeBase, &v1.DeleteKnowledgeBaseRequest{Name: id})
			return ignoreCode(err, connect.CodeNotFound)
		},
	}
	return item, c.admin.addText(ctx, id, id)
}

func ignoreCode(err error, code connect.Code) error {
	if e, ok := errors.AsType[*granary.Error](err); ok && e.Code == code {
		return nil
	}
	return err
}
