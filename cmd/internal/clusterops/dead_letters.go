package clusterops

import (
	"context"
	"encoding/base64"
	"encoding/json"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// deadLetterCursor is the content of a page token of dead letters.
type deadLetterCursor struct{ T, K, I, D string }

// DeadLetters implements operator.Cluster.
func (s *Service) DeadLetters(ctx context.Context, after string, limit int) ([]*v1.DeadLetter, string, error) {
	var from storeapi.DeadLetterRow
	if after != "" {
		var p deadLetterCursor
		raw, err := base64.RawURLEncoding.DecodeString(after)
		if err != nil || json.Unmarshal(raw, &p) != nil {
			return nil, "", apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonPageTokenInvalid,
				"The page token is invalid for this list. Start again without a page token.")
		}
		from = storeapi.DeadLetterRow{
			Identity:   storeapi.Identity{Tenant: p.T, Kind: p.K, ID: p.I},
			DeadLetter: storeapi.DeadLetter{Key: p.D},
		}
	}
	rows, err := s.cfg.Store.DeadLetters(ctx, from, limit)
	if err != nil {
		return nil, "", err
	}
	var out []*v1.DeadLetter
	for _, r := range rows {
		out = append(out, &v1.DeadLetter{
			Tenant:      rpc.TenantsPrefix + r.Identity.Tenant,
			Document:    rpc.KnowledgeBasesPrefix + r.Identity.ID + rpc.DocumentsInfix + r.Key,
			DisplayName: r.Name,
			Reason:      r.Reason,
			Time:        rpc.Timestamp(r.Since),
		})
	}
	if len(rows) < limit {
		return out, "", nil
	}
	last := rows[len(rows)-1]
	raw, err := json.Marshal(deadLetterCursor{last.Identity.Tenant, last.Identity.Kind, last.Identity.ID, last.Key})
	return out, base64.RawURLEncoding.EncodeToString(raw), err
}

// DeadLetter implements operator.Cluster. It verifies that a dead letter exists, so that an operator cannot
// reprocess a tenant's healthy document.
func (s *Service) DeadLetter(ctx context.Context, tenant, name, document string) error {
	id := storeapi.Identity{Tenant: tenant, Kind: grain.KindKB, ID: name}
	before := storeapi.DeadLetterRow{Identity: id, DeadLetter: storeapi.DeadLetter{Key: justBefore(document)}}
	rows, err := s.cfg.Store.DeadLetters(ctx, before, 1)
	switch {
	case err != nil:
		return err
	case len(rows) == 0 || rows[0].Identity != id || rows[0].Key != document:
		return apierror.Errorf(apierror.CodeNotFound, apierror.ReasonDeadLetterNotFound,
			"No dead letter exists for this document.")
	}
	return nil
}
