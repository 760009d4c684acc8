package gateway

import (
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"granary.dev/granary/gateway/admission"
	"granary.dev/granary/gateway/inprocess"
)

// handlerTimeKey is the context key of the time that a unary upload has once its message has arrived.
type handlerTimeKey struct{}

// isUnaryUpload reports whether a call may carry documents in one message, which takes minutes over a slow line.
func isUnaryUpload(ctx context.Context, spec connect.Spec) bool {
	if spec.StreamType != connect.StreamTypeUnary || maxMessageBytes(spec) != inlineMaxBytes {
		return false
	}
	_, _, _, isOfAdapter := inprocess.Caller(ctx)
	return !isOfAdapter && admission.MayBeLarge(ctx)
}

// receiveUpload starts the deadline of a unary upload's handler only when the message has arrived.
func receiveUpload(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		limit, hasLimit := ctx.Value(handlerTimeKey{}).(time.Duration)
		method, isKnown := spec.Schema.(protoreflect.MethodDescriptor)
		if !hasLimit || !isKnown || !isUnaryUpload(ctx, spec) {
			return next(ctx, spec, stream)
		}

		input, err := protoregistry.GlobalTypes.FindMessageByName(method.Input().FullName())
		if err != nil {
			return err
		}
		message := input.New()
		if err := stream.Receive(message.Interface()); err != nil {
			return err
		}

		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return next(ctx, spec, &receivedStream{stream, message})
	}
}

// receivedStream is a stream whose first message has been received ahead.
type receivedStream struct {
	connect.ServerStream
	first protoreflect.Message // nil once the handler has it
}

// Receive implements connect.ServerStream.
func (s *receivedStream) Receive(msg any) error {
	if s.first == nil {
		return s.ServerStream.Receive(msg)
	}
	m, ok := msg.(proto.Message)
	if !ok {
		return fmt.Errorf("gateway: received %T, which is not a protobuf message", msg)
	}

	// proto.Merge would copy the documents.
	to := m.ProtoReflect()
	for field, value := range s.first.Range {
		to.Set(field, value)
	}
	to.SetUnknown(s.first.GetUnknown())

	s.first = nil
	return nil
}
