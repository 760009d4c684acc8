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

	"granary.dev/granary/internal/domain/kb"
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

// rules are those written in the protos for every request. They are the same for each
// gateway. Those of a message are compiled at its first use, which takes some milliseconds.
var rules = sync.OnceValues(func() (protovalidate.Validator, error) { return protovalidate.New() })

// validate checks every message that is received: that it can be read at all,
// and that it keeps the rules written in the protos.
func (g *Gateway) validate(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		return next(ctx, spec, &checkedStream{ServerStream: stream, ctx: ctx, g: g, hasRules: true})
	}
}

// readable checks only that a message can be read, for services without rules.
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
		return boundError(violations(failed))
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

// receiveError says why a message could not be read. Whatever it is, but for a
// context or the client's going away, the bytes the client sent are the reason.
func (g *Gateway) receiveError(ctx context.Context, err error) error {
	if errors.Is(err, io.EOF) || ctx.Err() != nil {
		return err
	}
	switch connect.CodeOf(err) {
	case connect.CodeCanceled, connect.CodeDeadlineExceeded:
		return err
	case connect.CodeResourceExhausted:
		return kb.Errorf(kb.CodeInvalidArgument, kb.ReasonRequestInvalid, "The request exceeds this method's size limit.")
	case connect.CodeInvalidArgument:
		return kb.Errorf(kb.CodeInvalidArgument, kb.ReasonRequestInvalid, "The request cannot be decoded: %s.%s", decodeText(err), g.example(ctx))
	}
	return kb.Errorf(kb.CodeInvalidArgument, kb.ReasonRequestInvalid, "The request is truncated or incorrectly framed for its protocol.")
}

// example says where to see what JSON a method takes.
func (g *Gateway) example(ctx context.Context) string {
	info, ok := connect.CallInfoForServerContext(ctx)
	if !ok || info.Codec != "json" {
		return ""
	}
	return " Send a JSON object." + g.mux.Help(requestOf(ctx), info.Spec.Procedure)
}

// decodeText is the decoder's own description of the client's bytes, made fit to
// send back: no control characters, bounded, without the library's prefixes.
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
