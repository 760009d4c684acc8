package gateway

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"net/http"
	"strings"
	"sync/atomic"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
)

// cacheReads lets HTTP caches revalidate reads: a GET of an RPC without side effects carries an ETag, and answers 304
// if it matches (D1).
//
// The tag covers the response as well as the revision, because a document's progress and the tenant's default settings
// change a response without a new revision.
func (g *Gateway) cacheReads(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		http1, ok := connecthttp.ServerInfoForContext(ctx)
		if !ok || http1.HTTPMethod() != http.MethodGet || spec.IdempotencyLevel != connect.IdempotencyNoSideEffects {
			return next(ctx, spec, stream)
		}
		return next(ctx, spec, &taggedStream{
			ServerStream: stream,
			ctx:          ctx,
			procedure:    spec.Procedure,
			reads:        g.cfg.Reads,
		})
	}
}

type taggedStream struct {
	connect.ServerStream
	ctx       context.Context
	procedure string
	reads     *Reads
}

// Reads counts the ETag hits and misses of reads. A nil Reads counts nothing.
type Reads struct{ hits, misses atomic.Int64 }

// Counts returns how many responses were 304 Not Modified, and how many were sent in full.
func (r *Reads) Counts() (had, got int64) { return r.hits.Load(), r.misses.Load() }

func (r *Reads) count(had bool) {
	switch {
	case r == nil:
	case had:
		r.hits.Add(1)
	default:
		r.misses.Add(1)
	}
}

// Send implements connect.ServerStream.
func (s *taggedStream) Send(msg any) error {
	m, isMessage := msg.(proto.Message)
	info, ok := connect.CallInfoForServerContext(s.ctx)
	if !ok || !isMessage {
		return s.ServerStream.Send(msg)
	}
	tag, err := etag(s.procedure, caller.FromContext(s.ctx), m)
	if err != nil {
		return err
	}
	h := info.ResponseHeader()
	h.Set("ETag", tag)
	h.Set("Cache-Control", "private, no-cache")
	h.Set("Vary", "Authorization")
	h.Add("Vary", rpc.HeaderMember)
	had := noneMatch(info.RequestHeader().Values("If-None-Match"), tag)
	s.reads.count(had)
	if had {
		return connecthttp.NewNotModifiedError()
	}
	return s.ServerStream.Send(msg)
}

// etag returns a weak tag, because one response has different bytes in JSON, binary and gzip.
func etag(procedure string, c *caller.Call, m proto.Message) (string, error) {
	body, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return "", err
	}
	h := sha256.New()
	h.Write([]byte(procedure + "\x00" + c.Principal.Tenant + "\x00"))
	h.Write(binary.BigEndian.AppendUint64(nil, uint64(c.Revision)))
	h.Write(body)
	return `W/"` + hex.EncodeToString(h.Sum(nil)[:16]) + `"`, nil
}

// noneMatch uses weak comparison (RFC 9110 §13.1.2).
func noneMatch(headers []string, tag string) bool {
	opaque := strings.TrimPrefix(tag, "W/")
	for _, header := range headers {
		for candidate := range strings.SplitSeq(header, ",") {
			candidate = strings.TrimSpace(candidate)
			if candidate == "*" || strings.TrimPrefix(candidate, "W/") == opaque {
				return true
			}
		}
	}
	return false
}
