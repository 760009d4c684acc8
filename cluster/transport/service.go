package transport

import (
	"context"

	"google.golang.org/grpc"
)

const (
	serviceName = "granary.node.v1.NodeService"
	callsMethod = "/" + serviceName + "/Calls"
	pingMethod  = "/" + serviceName + "/Ping"
	adminMethod = "/" + serviceName + "/Admin"

	// callerKey is the metadata key of the calling node's id, for the log.
	callerKey = "granary-node"
)

// callsStream describes the stream of calls: CallBatch one way, ReplyBatch the other.
func callsStream() grpc.StreamDesc {
	return grpc.StreamDesc{
		StreamName:    "Calls",
		ServerStreams: true,
		ClientStreams: true,
		Handler: func(srv any, stream grpc.ServerStream) error {
			return srv.(*Server).calls(stream)
		},
	}
}

// description declares NodeService by hand: two unary methods and a stream do
// not need a second code generator.
func description() *grpc.ServiceDesc {
	return &grpc.ServiceDesc{
		ServiceName: serviceName,
		HandlerType: (*any)(nil),
		Metadata:    "granary/node/v1/transport.proto",
		Streams:     []grpc.StreamDesc{callsStream()},
		Methods: []grpc.MethodDesc{
			{
				MethodName: "Ping",
				Handler: func(srv any, ctx context.Context, dec func(any) error, i grpc.UnaryServerInterceptor) (any, error) {
					return unary(ctx, srv, pingMethod, dec, i, srv.(*Server).cfg.Handler.Ping)
				},
			},
			{
				MethodName: "Admin",
				Handler: func(srv any, ctx context.Context, dec func(any) error, i grpc.UnaryServerInterceptor) (any, error) {
					return unary(ctx, srv, adminMethod, dec, i, srv.(*Server).cfg.Handler.Admin)
				},
			},
		},
	}
}

// unary decodes a request and passes it to serve through the interceptor.
func unary[Q, A any](ctx context.Context, srv any, method string, decode func(any) error,
	intercept grpc.UnaryServerInterceptor, serve func(context.Context, *Q) (*A, error)) (any, error) {
	request := new(Q)
	if err := decode(request); err != nil {
		return nil, err
	}
	if intercept == nil {
		return serve(ctx, request)
	}
	info := &grpc.UnaryServerInfo{Server: srv, FullMethod: method}
	return intercept(ctx, request, info, func(ctx context.Context, q any) (any, error) {
		return serve(ctx, q.(*Q))
	})
}
