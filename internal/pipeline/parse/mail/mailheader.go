package mail

import (
	"bytes"
	"cmp"
	"net/mail"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// maxMailFieldBytes limits a header field. It is enough for several thousand recipients.
const maxMailFieldBytes = 256 << 10

// LooksLikeMail reports whether a text begins with an email header. A memo, a form or YAML may also have
// "From:" and "Subject:". It therefore requires a field that only mail software writes, or an address and no
// field that is unknown in email.
func LooksLikeMail(head []byte) bool {
	head = unwrapEMLX(trimMailStart(head))
	envelope := isMboxLine(head)
	dated := false
	if envelope {
		var line []byte
		line, head = cutMailLine(head)
		dated = hasTimeOfDay(line)
	}
	part := readMIME(head)
	f := part.fields
	people, technical, foreign := 0, 0, 0
	for name, value := range f {
		switch {
		case slices.Contains([]string{"from", "to", "cc", "subject", "date"}, name):
			people++
			if strings.Contains(value, "=?") && strings.Contains(value, "?=") {
				technical++
			}
		case isTechnicalMailField(name, value):
			technical++
		case !isKnownMailField(name) && !strings.HasPrefix(name, "x-"):
			foreign++
		}
	}
	addressed := strings.Contains(f["from"]+f["to"], "@")
	switch {
	case envelope:
		return technical > 0 || addressed || people >= 3 || dated && people > 0
	case f["mime-version"] != "" && strings.HasPrefix(strings.ToLower(f["content-type"]), "multipart/"):
		return true
	}
	return technical >= 3 || technical >= 1 && (people >= 3 || people >= 1 && (addressed || technical >= 2)) ||
		addressed && people >= 3 && foreign == 0 && head[0] <= 'Z' && len(part.body) > 0
}

func isTechnicalMailField(name, value string) bool {
	switch name {
	case "message-id", "return-path", "in-reply-to", "references":
		return strings.HasPrefix(value, "<") && strings.Contains(value, ">")
	case "received":
		return strings.Contains(value, "by ") || strings.HasPrefix(value, "from ") || strings.HasPrefix(value, "(")
	case "mime-version":
		return strings.HasPrefix(value, "1.0")
	case "content-type":
		return strings.Contains(value, "/")
	case "content-transfer-encoding", "delivered-to", "dkim-signature", "arc-seal", "authentication-results",
		"received-spf", "x-mailer", "x-mozilla-status", "x-original-to", "x-received", "x-unsent",
		"thread-index", "newsgroups":
		return true
	}
	return false
}

func isKnownMailField(name string) bool {
	return strings.HasPrefix(name, "content-") || slices.Contains([]string{
		"from", "to", "cc", "bcc", "subject", "date", "sender", "reply-to", "message-id", "return-path",
		"in-reply-to", "references", "received", "mime-version", "delivered-to",
	}, name)
}

func trimMailStart(data []byte) []byte {
	return bytes.TrimLeft(bytes.TrimPrefix(data, []byte("\xEF\xBB\xBF")), " \t\r\n")
}

// unwrapEMLX returns the email in an Apple Mail file, which has a length before it and a property list after
// it.
func unwrapEMLX(data []byte) []byte {
	line, rest := cutMailLine(data)
	if len(line) > 20 {
		return data
	}
	n, err := strconv.Atoi(strings.TrimSpace(string(line)))
	if err != nil || n <= 0 {
		return data
	}
	// The length is wrong once line ends were converted.
	if at := bytes.LastIndex(rest, []byte("<?xml")); at >= 0 && bytes.Contains(rest[at:], []byte("<plist")) {
		return rest[:at]
	}
	return rest
}

// mimeValue parses a field value with parameters, such as Content-Type. It tolerates missing quotes and
// semicolons, and decodes parameter continuations and charsets (RFC 2231).
func mimeValue(field string) (value string, params map[string]string) {
	field = field[:min(len(field), 16<<10)]
	value, rest, _ := strings.Cut(field, ";")
	if first, more, _ := strings.Cut(strings.ReplaceAll(strings.TrimSpace(value), "\t", " "),
		" "); strings.Contains(more, "=") {
		value, rest = first, more+";"+rest
	}
	value, _, _ = strings.Cut(value, "(")
	params = map[string]string{}
	for {
		name, after, ok := strings.Cut(rest, "=")
		if !ok {
			break
		}
		name = strings.ToLower(strings.TrimSpace(name))
		name = name[strings.LastIndexAny(name, "; \t,")+1:]
		var text string
		if text, rest = cutMIMEParam(strings.TrimSpace(after), strings.Contains(name, "name")); params[name] == "" {
			params[name] = text
		}
	}
	for _, name := range []string{"name", "filename", "boundary", "charset"} {
		params[name] = cmp.Or(joinMIMEParam(params, name), params[name])
	}
	return strings.ToLower(strings.Trim(value, " \t\"'")), params
}

func cutMIMEParam(s string, hasSpaces bool) (value, rest string) {
	if !strings.HasPrefix(s, `"`) {
		value, rest, _ = strings.Cut(s, ";")
		if at := strings.IndexAny(value, " \t"); at >= 0 && !hasSpaces && strings.ContainsAny(value[at:], "=(") {
			value, rest = s[:at], s[at:]
		}
		return strings.TrimSpace(value), rest
	}
	for i := 1; i < len(s); i++ {
		if s[i] == '"' && s[i-1] != '\\' {
			return strings.ReplaceAll(s[1:i], `\"`, `"`), s[i+1:]
		}
	}
	value, rest, _ = strings.Cut(s[1:], ";")
	return strings.TrimSpace(value), rest
}

func joinMIMEParam(params map[string]string, name string) string {
	var out []byte
	charset := ""
	for i := 0; ; i++ {
		key := name + "*" + strconv.Itoa(i)
		text, escaped := params[key+"*"]
		if i == 0 && !escaped {
			text, escaped = params[name+"*"]
		}
		switch plain, ok := params[key]; {
		case escaped:
			if f := strings.SplitN(text, "'", 3); i == 0 && len(f) == 3 {
				charset, text = f[0], f[2]
			}
			out = appendUnescaped(out, []byte(text), '%')
		case ok:
			out = append(out, plain...)
		case i > 0 && charset != "":
			return decodeMailText(out, charset).Text
		case i > 0:
			return string(out)
		}
	}
}

// mailField decodes the encoded words of a header field (RFC 2047). Unencoded text that is not UTF-8 is assumed
// to be in charset, which is that of the body.
func mailField(field, charset string) string {
	return decodeMailWords(decodeMailWords(field, charset), charset) // some programs encode twice
}

func decodeMailWords(field, charset string) string {
	var out strings.Builder
	var pending []byte // a character may be split between two encoded words
	pendingCharset := ""
	flush := func() {
		if len(pending) > 0 {
			out.WriteString(decodeMailText(pending, pendingCharset).Text)
		}
		pending = nil
	}
	field = field[:min(len(field), maxMailFieldBytes)]
	if !core.IsSevenBit([]byte(field)) || strings.Contains(field, "\x1B$") {
		field = decodeMailText([]byte(field), charset).Text
	}
	for field != "" {
		before, after, found := strings.Cut(field, "=?")
		wordCharset, data, rest, ok := cutEncodedWord(after)
		if !ok || pending == nil || strings.TrimSpace(before) != "" {
			flush()
			out.WriteString(before)
		}
		switch {
		case ok:
			if wordCharset != pendingCharset || strings.HasPrefix(wordCharset, "iso-2022") || wordCharset == "utf-7" {
				flush()
			}
			pending, pendingCharset, field = append(pending, data...), wordCharset, rest
			continue
		case found:
			out.WriteString("=?")
		}
		field = after
	}
	flush()
	return core.Collapse(core.StripControl(out.String()))
}

// cutEncodedWord decodes the encoded word that follows "=?".
func cutEncodedWord(s string) (charset string, data []byte, rest string, ok bool) {
	f := strings.SplitN(s[:min(len(s), 64)], "?", 3)
	if len(f) < 3 || len(strings.TrimSpace(f[1])) != 1 {
		return "", nil, "", false
	}
	text, rest, _ := strings.Cut(s[len(f[0])+len(f[1])+2:], "?=")
	charset, _, _ = strings.Cut(strings.ToLower(f[0]), "*")
	switch strings.TrimSpace(f[1]) {
	case "b", "B":
		data, _ = decodeMailBase64([]byte(strings.Join(strings.Fields(text), "")))
	case "q", "Q":
		data = appendUnescaped(nil, []byte(strings.ReplaceAll(text, "_", " ")), '=')
	default:
		return "", nil, "", false
	}
	return charset, data, rest, true
}

// decodeMailText is [core.DecodeText], extended by the labels and charsets that only email uses.
func decodeMailText(raw []byte, charset string) core.Decoded {
	switch charset = strings.ToLower(strings.Trim(charset, `"' `)); charset {
	case "utf-7", "unicode-1-1-utf-7":
		raw, charset = fromUTF7(raw), core.CharsetUTF8
	case "us-ascii", "ascii":
		charset = "" // often declared by default, whatever the real charset is
	case "utf-16le", "utf-16be":
		if out, err := core.EncodingOf(charset).NewDecoder().Bytes(raw); err == nil {
			raw, charset = out, core.CharsetUTF8
		}
	}
	if bytes.Contains(raw, []byte("\x1B$B")) {
		charset = "iso-2022-jp"
	}
	return core.DecodeText(raw, charset)
}

// fromUTF7 decodes UTF-7 (RFC 2152), which Exchange uses for delivery reports.
func fromUTF7(raw []byte) (out []byte) {
	for {
		plain, rest, ok := bytes.Cut(raw, []byte("+"))
		if out = append(out, plain...); !ok {
			return out
		}
		n := 0
		for n < len(rest) && isBase64Byte(rest[n]) {
			n++
		}
		if n == 0 {
			out = append(out, '+')
		}
		wide, _ := decodeMailBase64(rest[:n])
		units := make([]uint16, len(wide)/2)
		for i := range units {
			units[i] = uint16(wide[2*i])<<8 | uint16(wide[2*i+1])
		}
		out, raw = append(out, string(utf16.Decode(units))...), bytes.TrimPrefix(rest[n:], []byte("-"))
	}
}

// mailHeader holds the header fields that are shown with an email.
type mailHeader struct {
	subject, from, to, cc, bcc string
	date                       string // the raw Date field, used if it cannot be parsed
	sent                       time.Time
	more                       []string // lines of an appointment or a contact
}

func (p mimePart) head(charset string) mailHeader {
	field := func(name string) string { return mailField(p.fields[name], charset) }
	h := mailHeader{
		subject: field("subject"),
		from:    cmp.Or(field("from"), field("sender")),
		to:      field("to"),
		cc:      field("cc"),
		bcc:     field("bcc"),
		date:    cmp.Or(field("date"), field("sent")),
	}
	// A named time zone would be parsed as the machine's own or as UTC.
	if t, err := mail.ParseDate(h.date); err == nil && hasNumericZone(h.date) {
		h.sent = t
	}
	return h
}

func hasNumericZone(date string) bool {
	return slices.ContainsFunc(strings.Fields(date), func(f string) bool {
		return len(f) == 5 && (f[0] == '+' || f[0] == '-') || f == "GMT" || f == "UT" || f == "UTC"
	})
}

// lines renders the header as the text above the body.
func (h mailHeader) lines() string {
	date := h.date
	if !h.sent.IsZero() {
		date = h.sent.Format("2006-01-02 15:04 -07:00")
	}
	var out []string
	for _, f := range [][2]string{{"From", h.from}, {"To", h.to}, {"Cc", h.cc}, {"Bcc", h.bcc}, {"Date", date}} {
		if f[1] != "" {
			out = append(out, f[0]+": "+f[1])
		}
	}
	return strings.Join(append(out, h.more...), "\n")
}

func (h mailHeader) metadata() map[string]string {
	meta := map[string]string{}
	core.SetMeta(meta, "author", h.from)
	core.SetMeta(meta, "to", h.to)
	core.SetMeta(meta, "cc", h.cc)
	if !h.sent.IsZero() {
		meta["created"] = h.sent.UTC().Format(time.RFC3339)
	}
	return meta
}
