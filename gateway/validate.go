package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"unicode"

	"buf.build/go/protovalidate"
	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/admission"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/attachment"
)

// strictCodecs are binary and JSON. Unknown JSON fields are refused: a
// misspelt field that is silently dropped is worse than an error.
func strictCodecs(a *responseCache) []connect.Codec {
	json := connectproto.NewJSONCodec()
	json.UnmarshalOptions.DiscardUnknown = false
	return []connect.Codec{
		cachingCodec{boundedCodec{connectproto.NewBinaryCodec()}, a},
		cachingCodec{boundedCodec{&exactJSONCodec{StableCodec: json}}, a},
	}
}

// rules validates requests by the rules in the protos, and is shared by all gateways. A message's rules are compiled on
// first use, which takes a few milliseconds.
var rules = sync.OnceValues(func() (protovalidate.Validator, error) { return protovalidate.New() })

// validate checks that every received message decodes, and satisfies the rules in the protos.
func (g *Gateway) validate(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		return next(ctx, spec, &checkedStream{ServerStream: stream, ctx: ctx, g: g, hasRules: true})
	}
}

// readable checks only that a message decodes, for services without rules.
func (g *Gateway) readable(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		return next(ctx, spec, &checkedStream{ServerStream: stream, ctx: ctx, g: g})
	}
}

// valid checks a message against the rules in the protos.
func (g *Gateway) valid(m proto.Message) error {
	if err := g.normalizeNumbers(m); err != nil {
		return err
	}
	err := g.validator.Validate(m, protovalidate.WithFailFast())
	if err != nil && proto.Size(m) <= maxFullyCheckedBytes {
		err = g.validator.Validate(m)
	}
	if failed, ok := errors.AsType[*protovalidate.ValidationError](err); ok {
		return rpc.BoundError(violations(failed))
	}
	return err
}

// maxFullyCheckedBytes is the size up to which all violations of a message are reported. A larger
// one gets only the first, because each costs far more than the bytes that caused it.
const maxFullyCheckedBytes = 8 << 10

type checkedStream struct {
	connect.ServerStream
	ctx      context.Context
	g        *Gateway
	hasRules bool
}

// Receive implements connect.ServerStream.
func (s *checkedStream) Receive(msg any) error {
	if err := s.ServerStream.Receive(msg); err != nil {
		return s.g.receiveError(s.ctx, err)
	}
	if !s.hasRules {
		return nil
	}
	m, ok := msg.(proto.Message)
	if !ok {
		return fmt.Errorf("gateway: received %T, which is not a protobuf message", msg)
	}
	return s.g.valid(m)
}

// receiveError converts a failure to read a message. Except for context errors, disconnects and lack of memory, it
// blames the client's input.
func (g *Gateway) receiveError(ctx context.Context, err error) error {
	if refusal := admission.Refusal(ctx); refusal != nil {
		return refusal
	}
	if errors.Is(err, io.EOF) || ctx.Err() != nil {
		return err
	}
	switch connect.CodeOf(err) {
	case connect.CodeCanceled, connect.CodeDeadlineExceeded:
		return err
	case connect.CodeResourceExhausted:
		info, isKnown := connect.CallInfoForServerContext(ctx)
		if isKnown && maxMessageBytes(info.Spec) == askMaxBytes { // only attachments make a question that large
			return attachment.TooLargeError()
		}
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"The request exceeds this method's size limit.")
	case connect.CodeInvalidArgument:
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"The request cannot be decoded: %s.%s", decodeText(err), g.example(ctx))
	}
	return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
		"The request is truncated or incorrectly framed for its protocol.")
}

// example links to an example of a method's JSON.
func (g *Gateway) example(ctx context.Context) string {
	info, ok := connect.CallInfoForServerContext(ctx)
	if !ok || info.Codec != "json" {
		return ""
	}
	return " Send a JSON object." + g.mux.Help(requestOf(ctx), info.Spec.Procedure)
}

// decodeText sanitizes the decoder's error for the client: it is bounded, and has no control characters or library
// prefixes.
func decodeText(err error) string {
	text := err.Error()
	if c, ok := errors.AsType[*connect.Error](err); ok {
		text = c.Message()
	}
	text = strings.TrimPrefix(text, "unmarshal message: ")
	text = strings.TrimLeftFunc(strings.TrimPrefix(text, "proto:"), unicode.IsSpace)
	clean := make([]rune, 0, len(text))
	for _, r := range text {
		if len(clean) == 300 {
			break
		}
		switch {
		case unicode.IsSpace(r):
			r = ' '
		case !unicode.IsPrint(r):
			r = '?'
		}
		clean = append(clean, r)
	}
	return string(clean)
}
