package jsonenc

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"
)

func enumOf(d protoreflect.EnumDescriptor) encodeFunc {
	values, isNull := d.Values(), d.FullName() == "google.protobuf.NullValue"
	return func(out *output, v reflect.Value) {
		if value := values.ByNumber(protoreflect.EnumNumber(reflect.Indirect(v).Int())); value != nil && !isNull {
			out.quote(string(value.Name()))
		} else {
			out.failed = true
		}
	}
}

func encodeScalar(out *output, v reflect.Value) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.String:
		out.quote(v.String())
	case reflect.Bool:
		out.data = strconv.AppendBool(out.data, v.Bool())
	case reflect.Int32:
		out.data = strconv.AppendInt(out.data, v.Int(), 10)
	case reflect.Uint32:
		out.data = strconv.AppendUint(out.data, v.Uint(), 10)
	case reflect.Int64:
		out.data = append(strconv.AppendInt(append(out.data, '"'), v.Int(), 10), '"')
	case reflect.Uint64:
		out.data = append(strconv.AppendUint(append(out.data, '"'), v.Uint(), 10), '"')
	case reflect.Slice:
		out.data = append(base64.StdEncoding.AppendEncode(append(out.data, '"'), v.Bytes()), '"')
	default:
		out.float(v)
	}
}

func (o *output) float(v reflect.Value) {
	if size := math.Abs(v.Float()); 1e-5 < size && size < 1e20 {
		o.data = strconv.AppendFloat(o.data, v.Float(), 'f', -1, v.Type().Bits())
		return
	}
	data, err := json.Marshal(v.Interface()) // writes exponents as protojson does, and rejects NaN and infinity
	o.data, o.failed = append(o.data, data...), o.failed || err != nil
}

func (o *output) quote(s string) {
	const special, escapes = "\n\"\\\t\r\b\f", `n"\trbf`
	o.data = append(o.data, '"')
	data := o.data
	o.failed = o.failed || !utf8.ValidString(s)
	for n := plainLength(s); n < len(s); n = plainLength(s) {
		data = append(data, s[:n]...)
		if at := strings.IndexByte(special, s[n]); at >= 0 {
			data = append(data, '\\', escapes[at])
		} else {
			data = fmt.Appendf(data, `\u%04x`, s[n])
		}
		s = s[n+1:]
	}
	o.data = append(append(data, s...), '"')
}

// plainLength returns how many bytes at the start of s need no escape. It tests eight at a time.
func plainLength(s string) (n int) {
	const each = 0x0101010101010101
	for ; n+8 <= len(s); n += 8 {
		// A difference sets the high bit of an ASCII byte only if that byte, or an earlier one, needs an escape.
		x := binary.LittleEndian.Uint64([]byte(s[n : n+8]))
		if ((x-' '*each)|((x^'"'*each)-each)|((x^'\\'*each)-each))&^x&(0x80*each) != 0 {
			break
		}
	}
	for n < len(s) && s[n] >= ' ' && s[n] != '"' && s[n] != '\\' {
		n++
	}
	return n
}
