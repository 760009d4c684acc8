package output

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// SizeWithUnit prints a size with its unit.
func SizeWithUnit(out *Printer, n int64) string {
	text := out.Size(n)
	if strings.IndexFunc(text, func(r rune) bool { return r < '0' || r > '9' }) < 0 {
		text += " bytes"
	}
	return text
}

// Dash replaces an empty cell with "-", so that scripts can count columns.
func Dash(text string) string { return cmp.Or(text, "-") }

// ShortDuration formats a rounded duration, or returns "" for nil.
func ShortDuration(d *durationpb.Duration) string {
	if d == nil {
		return ""
	}
	t := d.AsDuration()
	if t < time.Minute {
		return t.Round(100 * time.Millisecond).String()
	}
	return t.Round(time.Second).String()
}

// DashZero formats a number, or a dash for zero.
func DashZero[N int | int32 | int64](n N) string {
	if n == 0 {
		return "-"
	}
	return fmt.Sprint(n)
}

// Time prints a time in UTC.
func Time(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	return t.AsTime().UTC().Format(time.RFC3339)
}

// Size prints a size: exact in a pipe, short on a terminal.
func (o *Printer) Size(n int64) string {
	if !o.TTY || n < 1000 {
		return fmt.Sprint(n)
	}
	value, unit := float64(n), ""
	for _, unit = range []string{"kB", "MB", "GB", "TB", "PB", "EB"} {
		value /= 1000
		if value < 999.95 {
			break
		}
	}
	return fmt.Sprintf("%.1f %s", value, unit)
}

// YesNo formats a boolean.
func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// EnumName returns a value's name without the prefix of its enum. The prefix is the name of the zero value
// without "UNSPECIFIED".
func EnumName(enum protoreflect.EnumDescriptor, n protoreflect.EnumNumber) string {
	v := enum.Values().ByNumber(n)
	if v == nil {
		return strconv.Itoa(int(n)) // from a newer server
	}
	prefix := strings.TrimSuffix(string(enum.Values().ByNumber(0).Name()), "UNSPECIFIED")
	return strings.TrimPrefix(string(v.Name()), prefix)
}

// FlagName converts the name of an enum value or a field to lowercase with hyphens.
func FlagName(name string) string {
	return strings.ToLower(strings.ReplaceAll(name, "_", "-"))
}

// Enum returns the name of an enum value without its prefix.
func Enum(e protoreflect.Enum) string { return EnumName(e.Descriptor(), e.Number()) }

// Number formats a count. A huge value stands for no limit, and is shown as "unlimited".
func (o *Printer) Number(n int64) string {
	if n >= 1<<40 {
		return "unlimited"
	}
	return strconv.FormatInt(n, 10)
}

// Plural formats a count with its noun, and appends "s" unless n is 1.
func Plural(n int, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprintf("%d %s", n, what)
}

// InterimText says that the ranking is not final. left may be nil.
func InterimText[N int32 | int64](documents N, left *durationpb.Duration) string {
	text := "the ranking is not final: the local model has yet to embed " + Plural(int(documents), "document")
	if left != nil {
		text += ", about " + ShortDuration(left) + " left"
	}
	return text
}
