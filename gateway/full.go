package gateway

import (
	"context"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// On a full disk, only methods that add data are refused, and those that free space are served longest. A method's
// verb says which it is.

// Verbs that add data.
var adding = []string{
	"AddDraft", "Append", "BatchCreate", "BatchUpdate", "BatchUpload", "BatchUpsert", "Commit", "Create", "Give",
	"Import", "MoveSources", "Rebuild", "Reencrypt", "Reprocess", "Restore", "Retry", "RunConnector", "RunSite",
	"SetTest", "Upload",
}

// Verbs that free space or revoke access. BatchChange checks its own action.
var freeing = []string{
	"BatchCancel", "BatchChange", "BatchDelete", "Cancel", "Delete", "Disconnect", "Erase", "Remove", "ResetMember",
	"Revoke", "SignOut", "Suspend", "Sweep",
}

func hasVerb(procedure string, verbs []string) bool {
	method := procedure[strings.LastIndexByte(procedure, '/')+1:]
	for _, v := range verbs {
		if strings.HasPrefix(method, v) {
			return true
		}
	}
	return false
}

// refuseWhenFull rejects calls that add data while the disk is full, before their body is read.
func (g *Gateway) refuseWhenFull(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		// A scoped token is not stored, and searches depend on it.
		if hasVerb(spec.Procedure, adding) &&
			spec.Procedure != granaryv1connect.AccessServiceCreateScopedTokenProcedure &&
			g.cfg.Full() {
			return apierror.StoreFullError()
		}
		return next(ctx, spec, stream)
	}
}
