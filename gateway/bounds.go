package gateway

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"granary.dev/granary/gateway/admission"
)

// maxRequestValues bounds the fields, list items and map entries of one request message. Two bytes on
// the wire can become hundreds in memory, so a limit on bytes alone is not enough. A vector does not grow
// like that, and counts once.
const maxRequestValues = 100_000

var errTooManyValues = fmt.Errorf("it has more than %d fields, list items and map entries; send it in smaller parts",
	maxRequestValues)

// boundedCodec refuses a message with too many values before it is decoded.
type boundedCodec struct{ connect.StableCodec }

// UnmarshalRead implements connect.Codec.
func (c boundedCodec) UnmarshalRead(ctx context.Context, src io.Reader, msg any) error {
	data, ok := src.(*bytes.Buffer)
	if !ok {
		data = new(bytes.Buffer)
		if _, err := data.ReadFrom(src); err != nil {
			return err
		}
	}
	defer admission.PaceDecoding(ctx, data.Len())()

	if m, ok := msg.(proto.Message); ok && data.Len() > maxRequestValues {
		var values int
		if c.Name() == "json" {
			values = countJSONValues(data.Bytes())
		} else {
			values = countWireValues(data.Bytes(), m.ProtoReflect().Descriptor(), 0)
		}
		if values > maxRequestValues {
			return errTooManyValues
		}
	}

	// The wrapped codec would first copy the message into a buffer that doubles.
	if m, ok := msg.(proto.Message); ok && c.Name() == connect.CodecNameProto {
		return proto.Unmarshal(data.Bytes(), m)
	}
	return c.StableCodec.UnmarshalRead(ctx, data, msg)
}

// countJSONValues counts the members of all objects and arrays. An empty one counts as having one.
func countJSONValues(data []byte) (n int) {
	for i, quoted := 0, false; i < len(data); i++ {
		switch c := data[i]; {
		case c == '"':
			quoted = !quoted
		case c == '\\':
			i++
		case !quoted && c == '[' && bytes.HasSuffix(bytes.TrimRight(data[:i], ": \t\r\n"), []byte(`"vector"`)):
			n, i = n+1, i+max(0, bytes.IndexAny(data[i+1:], `[]{"`))
		case !quoted && (c == ',' || c == '{' || c == '['):
			n++
		}
	}
	return n
}

// countWireValues counts the fields of a binary message at all depths. It leaves malformed input to the decoder.
func countWireValues(data []byte, message protoreflect.MessageDescriptor, depth int) (n int) {
	for len(data) > 0 && n <= maxRequestValues && depth <= protowire.DefaultRecursionLimit {
		number, kind, size := protowire.ConsumeField(data)
		if size < 0 {
			break
		}
		n++
		if field := message.Fields().ByNumber(number); field != nil && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(data)
			value, _ := protowire.ConsumeBytes(data[tag:])
			switch k := field.Kind(); {
			case field.Message() != nil && !field.IsMap():
				n += countWireValues(value, field.Message(), depth+1)
			case field.IsMap(): // an entry counts once, as in JSON
				n += max(0, countWireValues(value, field.Message(), depth+1)-2)
			case k == protoreflect.FloatKind: // a vector
			case k != protoreflect.StringKind && k != protoreflect.BytesKind: // packed numbers
				n += len(value)
			}
		}
		data = data[size:]
	}
	return n
}
