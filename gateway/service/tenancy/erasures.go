package tenancy

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Receipts reads erasure receipts; [storeapi.ReceiptStore] satisfies it.
type Receipts interface {
	Receipt(ctx context.Context, tenant, name string) (storeapi.Receipt, error)
	Receipts(ctx context.Context, q storeapi.ReceiptQuery) ([]storeapi.ReceiptRow, error)
}

// erasures serves granary.v1.ErasureService and, to operators, ErasureAdminService. Receipts are immutable, so they are
// read from the store. The grains that wrote them mostly no longer exist.
type erasures struct{ *base }

// GetErasureReceipt implements the service.
func (s erasures) GetErasureReceipt(
	ctx context.Context,
	req *v1.GetErasureReceiptRequest,
) (*v1.GetErasureReceiptResponse, error) {
	if s.cfg.Receipts == nil {
		return nil, noReceipt()
	}
	r, err := s.cfg.Receipts.Receipt(
		ctx,
		caller.FromContext(ctx).Principal.Tenant,
		strings.TrimPrefix(req.GetName(), kb.ReceiptPrefix),
	)
	if errors.Is(err, storeapi.ErrNotFound) || err == nil && hidesReceipt(ctx, r) {
		return nil, noReceipt()
	}
	if err != nil {
		return nil, err
	}
	out, err := receiptProto(r)
	return &v1.GetErasureReceiptResponse{Receipt: out}, err
}

func noReceipt() *apierror.Error {
	return apierror.Errorf(apierror.CodeNotFound, apierror.ReasonReceiptNotFound,
		"The erasure receipt does not exist, or the erasure is still in progress.")
}

// ListErasureReceipts implements the service.
func (s erasures) ListErasureReceipts(
	ctx context.Context,
	req *v1.ListErasureReceiptsRequest,
) (*v1.ListErasureReceiptsResponse, error) {
	q := storeapi.ReceiptQuery{Tenant: caller.FromContext(ctx).Principal.Tenant}
	if name := req.GetKnowledgeBase(); name != "" {
		id, _, err := rpc.ParseKnowledgeBase("knowledge_base", name)
		if err != nil {
			return nil, err
		}
		q.KnowledgeBase = id
	}
	if name := req.GetDocument(); name != "" {
		q.NamePrefix = kb.ReceiptIDPrefix(q.Tenant, name)
	}
	list, next, err := s.list(ctx, q, req.GetPageSize(), req.GetPageToken())
	return &v1.ListErasureReceiptsResponse{Receipts: list, NextPageToken: next}, err
}

// ListTenantErasures implements the operators' service.
func (s erasures) ListTenantErasures(
	ctx context.Context,
	req *v1.ListTenantErasuresRequest,
) (*v1.ListTenantErasuresResponse, error) {
	q := storeapi.ReceiptQuery{Tenant: strings.TrimPrefix(req.GetTenant(), rpc.TenantsPrefix), Cluster: true}
	list, next, err := s.list(ctx, q, req.GetPageSize(), req.GetPageToken())
	return &v1.ListTenantErasuresResponse{Receipts: list, NextPageToken: next}, err
}

// list reads a page.
func (s erasures) list(
	ctx context.Context,
	q storeapi.ReceiptQuery,
	size int32,
	token string,
) ([]*v1.ErasureReceipt, string, error) {
	after, err := rpc.ParsePageToken(token, "receipts", q.Tenant, q.KnowledgeBase)
	if err == nil && after != "" && json.Unmarshal([]byte(after), &q.After) != nil {
		err = rpc.InvalidPageToken()
	}
	if err != nil || s.cfg.Receipts == nil {
		return nil, "", err
	}
	if size == 0 {
		size = rpc.DefaultPage
	}
	q.Limit = int(size) + 1
	rows, err := s.visibleReceipts(ctx, q)
	if err != nil {
		return nil, "", err
	}
	next := ""
	if len(rows) > int(size) {
		rows = rows[:size]
		last := rows[size-1]
		last.Body = nil
		at, err := json.Marshal(last)
		if err != nil {
			return nil, "", err
		}
		next = rpc.PageToken(string(at), "receipts", q.Tenant, q.KnowledgeBase)
	}
	var out []*v1.ErasureReceipt
	for _, row := range rows {
		r, err := receiptProto(row.Receipt)
		if err != nil {
			return nil, "", err
		}
		out = append(out, r)
	}
	return out, next, nil
}

// hidesReceipt reports whether a receipt is about something that access rules guarded, and the caller is subject to them.
func hidesReceipt(ctx context.Context, row storeapi.Receipt) bool {
	if c := caller.FromContext(ctx); c.Operator.Subject != "" || c.Principal.SeesAllDocuments() {
		return false
	}
	r, err := kb.ReadReceipt(row.Body)
	return err == nil && r.Restricted // receiptProto refuses an unreadable one
}

// visibleReceipts reads until it has q.Limit receipts that the caller may see, or there are no more.
func (s erasures) visibleReceipts(ctx context.Context, q storeapi.ReceiptQuery) (out []storeapi.ReceiptRow, err error) {
	for wanted := q.Limit; ; q.Limit = max(q.Limit, rpc.DefaultPage) {
		rows, err := s.cfg.Receipts.Receipts(ctx, q)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			if q.After = row; !hidesReceipt(ctx, row.Receipt) {
				out = append(out, row)
			}
		}
		if len(out) >= wanted || len(rows) < q.Limit {
			return out, nil
		}
	}
}

// GetReceiptKey implements the service.
func (s erasures) GetReceiptKey(context.Context, *v1.GetReceiptKeyRequest) (*v1.GetReceiptKeyResponse, error) {
	if s.cfg.ReceiptKey == nil {
		return nil, noReceipt()
	}
	text, err := PublicKeyPEM(s.cfg.ReceiptKey)
	return &v1.GetReceiptKeyResponse{KeyId: kb.SigningKeyID(s.cfg.ReceiptKey), PublicKey: text}, err
}

// PublicKeyPEM encodes a public key as PEM.
func PublicKeyPEM(key ed25519.PublicKey) (string, error) {
	der, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		return "", err
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})), nil
}

func receiptProto(row storeapi.Receipt) (*v1.ErasureReceipt, error) {
	r, err := kb.ReadReceipt(row.Body)
	if err != nil {
		return nil, err
	}
	c := r.Counts
	return &v1.ErasureReceipt{
		Name:         r.Name,
		Target:       r.Target,
		Uid:          r.UID,
		Tenant:       r.Tenant,
		RequestedBy:  r.RequestedBy,
		Reason:       r.Reason,
		RequestTime:  timestamppb.New(r.RequestTime),
		CompleteTime: timestamppb.New(r.CompleteTime),
		Counts: &v1.ErasureCounts{
			KnowledgeBases: c.KnowledgeBases,
			Documents:      c.Documents,
			Chunks:         c.Chunks,
			Vectors:        c.Vectors,
			Blobs:          c.Blobs,
			Events:         c.Events,
			CachedChunks:   c.CachedChunks,
			AccessEntries:  c.AccessEntries,
			Feedback:       c.Feedback,
			Conversations:  c.Conversations,
		},
		KeyDestroyed: r.KeyDestroyed,
		Node:         r.Node,
		Envelope:     row.Body,
	}, nil
}
