package importer

import (
	"context"
	"path"
	"slices"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// warnOfKeys names the public keys whose filters depend on the scale of a field. Scoped tokens are not stored, so
// nobody can list them.
func (im *importer) warnOfKeys(ctx context.Context, field string, scale kb.PercentScale) (err error) {
	if !im.hasListedKeys {
		im.hasListedKeys = true
		if im.keys, err = im.listKeys(ctx); err != nil && connect.CodeOf(err) != connect.CodePermissionDenied {
			return err
		}
	}

	for _, key := range im.keys {
		if text := key.GetPublicKey().GetFilter(); filter.DependsOnScale(text, field) {
			im.warnf("the public key %s compares %.64q with a bare number (%.200s), and the field has %s; "+
				"if that is not meant, replace the key with one whose filter has a percent sign",
				path.Base(key.GetName()), field, text, examples[scale])
		}
	}
	return nil
}

// listKeys returns the public keys of the knowledge base, or none if the user may not see them.
func (im *importer) listKeys(ctx context.Context) (keys []*v1.ApiKey, _ error) {
	// A denied call would stand in the audit log after each import of an editor.
	me, err := call(ctx, im.API, im.API.Access.WhoAmI, &v1.WhoAmIRequest{})
	if err != nil || !slices.ContainsFunc(me.GetGrants(), isTenantAdmin) {
		return nil, err
	}

	req := &v1.ListApiKeysRequest{PageSize: pageSize}
	for {
		page, err := call(ctx, im.API, im.API.Access.ListApiKeys, req)
		if err != nil {
			return nil, err
		}

		for _, key := range page.GetApiKeys() {
			if key.GetPublicKey().GetKnowledgeBase() == path.Base(im.KB) {
				keys = append(keys, key)
			}
		}
		if req.PageToken = page.GetNextPageToken(); req.GetPageToken() == "" {
			return keys, nil
		}
	}
}

func isTenantAdmin(g *v1.AccessGrant) bool {
	return g.GetRole() == "admin" && g.GetWorkspace() == "" && g.GetKnowledgeBase() == ""
}
