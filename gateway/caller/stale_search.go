package caller

import (
	"context"
	"fmt"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/outage"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// servingStale serves a search that allows stale results, and whose caller could not be verified. A knowledge base
// takes such a caller only while it lacks the store itself, which may begin later and end sooner than for the tenant.
// In between, the search is repeated until it gets either kind of result.
func (auth *Authenticator) servingStale(
	next connect.ServerFunc,
	search *peekedSearch,
	credentials credentialHeaders,
	who credentialKind,
) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, _ connect.ServerStream) (err error) {
		attempt := outage.FailFast(ctx)

		outage.Poll(ctx, FromContext(ctx).Principal.Tenant, func() bool {
			if search.isReceived {
				search.isReceived = false
				if _, err = auth.identify(attempt, spec, credentials, who); err != nil {
					return false
				}
			}

			err = next(attempt, spec, search)
			return apierror.Is(err, apierror.ReasonUnavailable)
		})
		return err
	}
}

// peekedSearch is the stream of a search whose message has been received ahead.
type peekedSearch struct {
	connect.ServerStream
	request    *v1.SearchRequest
	err        error
	isReceived bool // by the handler
}

func peekSearch(stream connect.ServerStream) *peekedSearch {
	s := &peekedSearch{ServerStream: stream, request: &v1.SearchRequest{}}
	s.err = stream.Receive(s.request)
	return s
}

// needsTenant reports whether the search can be neither served nor rejected without its tenant.
func (s *peekedSearch) needsTenant() bool { return s.err == nil && !s.request.GetAllowStale() }

// Receive implements connect.ServerStream. The handler gets a copy, because it changes its request.
func (s *peekedSearch) Receive(msg any) error {
	if s.isReceived {
		return s.ServerStream.Receive(msg)
	}
	to, ok := msg.(*v1.SearchRequest)
	if !ok {
		return fmt.Errorf("gateway: received %T instead of a search", msg)
	}

	proto.Merge(to, s.request)
	s.isReceived = true
	return s.err
}
