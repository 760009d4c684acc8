package mail

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// MAPI property types, and property ids named as in [MS-OXPROPS].
const (
	mapiInt32   = 0x03
	mapiBool    = 0x0B
	mapiObject  = 0x0D
	mapiString  = 0x1E
	mapiUnicode = 0x1F
	mapiTime    = 0x40
	mapiBinary  = 0x102

	pidTagMessageClass                 = 0x001A
	pidTagSubject                      = 0x0037
	pidTagClientSubmitTime             = 0x0039
	pidTagSentRepresentingName         = 0x0042
	pidTagSentRepresentingEmailAddress = 0x0065
	pidTagConversationTopic            = 0x0070
	pidTagTransportMessageHeaders      = 0x007D
	pidTagRecipientType                = 0x0C15
	pidTagSenderName                   = 0x0C1A
	pidTagSenderEmailAddress           = 0x0C1F
	pidTagDisplayBcc                   = 0x0E02
	pidTagDisplayCc                    = 0x0E03
	pidTagDisplayTo                    = 0x0E04
	pidTagMessageDeliveryTime          = 0x0E06
	pidTagBody                         = 0x1000
	pidTagRtfCompressed                = 0x1009
	pidTagHTML                         = 0x1013
	pidTagDisplayName                  = 0x3001
	pidTagEmailAddress                 = 0x3003
	pidTagAttachDataBinary             = 0x3701
	pidTagAttachFilename               = 0x3704
	pidTagAttachLongFilename           = 0x3707
	pidTagAttachMimeTag                = 0x370E
	pidTagAttachContentID              = 0x3712
	pidTagSMTPAddress                  = 0x39FE
	pidTagInternetCodepage             = 0x3FDE
	pidTagMessageLocaleID              = 0x3FF1
	pidTagMessageCodepage              = 0x3FFD
	pidTagSenderSMTPAddress            = 0x5D01
	pidTagSentRepresentingSMTPAddress  = 0x5D02

	mapiNamed = 1 << 31 // flags a named property, whose id differs from file to file
)

// maxBodyPictures bounds how often a body is searched for the name of an attachment.
const maxBodyPictures = 200

type mapiValue struct {
	kind uint16
	data []byte
}

type mapiProperties map[uint32]mapiValue

// mapiMessage is an Outlook message, from an MSG file or from winmail.dat.
type mapiMessage struct {
	props       mapiProperties
	recipients  []mapiProperties
	attachments []mapiAttachment
	charset     string // of the strings that are not Unicode
}

type mapiAttachment struct {
	props   mapiProperties
	load    func() ([]byte, error)
	message func() (*mapiMessage, error)
}

func (p mapiProperties) number(id uint32) int {
	if v := p[id]; v.kind == mapiInt32 && len(v.data) >= 4 {
		return int(binary.LittleEndian.Uint32(v.data))
	}
	return 0
}

// time returns a FILETIME property, which counts 100-nanosecond intervals since 1601. Outlook writes the year
// 4501 for a missing time.
func (p mapiProperties) time(id uint32) time.Time {
	if v := p[id]; v.kind == mapiTime && len(v.data) >= 8 {
		if t := time.Unix(
			int64(binary.LittleEndian.Uint64(v.data)/1e7)-11_644_473_600,
			0,
		).UTC(); t.Year() > 1601 &&
			t.Year() < 4500 {
			return t
		}
	}
	return time.Time{}
}

// text returns the first non-empty text among the given properties, on one line.
func (m *mapiMessage) text(p mapiProperties, ids ...uint32) string {
	for _, id := range ids {
		if text := core.Collapse(m.decode(p[id]).Text); text != "" {
			return text
		}
	}
	return ""
}

func (m *mapiMessage) decode(v mapiValue) core.Decoded {
	switch {
	case len(v.data) == 0:
	case v.kind == mapiUnicode:
		// The decoder replaces invalid input instead of failing.
		text, _ := core.EncodingOf("utf-16le").NewDecoder().Bytes(v.data[:len(v.data)&^1])
		return core.Decoded{Text: core.StripControl(string(text))}
	case v.kind == mapiString, v.kind == mapiBinary:
		return decodeMailText(bytes.TrimRight(v.data, "\x00"), m.charset)
	}
	return core.Decoded{}
}

// mapiCharset returns the charset name of a Windows code page, or "" if it is unknown.
func mapiCharset(page int) string {
	switch {
	case page == 874 || page >= 1250 && page <= 1258:
		return "windows-" + strconv.Itoa(page)
	case page >= 28591 && page <= 28606:
		return "iso-8859-" + strconv.Itoa(page-28590)
	}
	return map[int]string{
		866:   "ibm866",
		932:   "shift_jis",
		936:   "gbk",
		949:   "euc-kr",
		950:   "big5",
		10000: "macintosh",
		20866: "koi8-r",
		21866: "koi8-u",
		20936: "gbk",
		38598: "iso-8859-8",
		50220: "iso-2022-jp",
		50221: "iso-2022-jp",
		50222: "iso-2022-jp",
		51932: "euc-jp",
		51949: "euc-kr",
		54936: "gb18030",
		65001: core.CharsetUTF8,
	}[page]
}

// stringCharset returns the charset of the message's 8-bit strings. If none is declared, it uses the Windows code
// page for the script of the message's Internet charset, or else for its locale.
func (m *mapiMessage) stringCharset() string {
	if name := mapiCharset(m.props.number(pidTagMessageCodepage)); name != "" {
		return name
	}
	page := m.props.number(pidTagInternetCodepage)
	if windows, ok := map[int]int{
		28591: 1252,
		28605: 1252,
		28592: 1250,
		28595: 1251,
		20866: 1251,
		21866: 1251,
		28597: 1253,
		28599: 1254,
		28598: 1255,
		38598: 1255,
		28596: 1256,
		28594: 1257,
		50220: 932,
		50221: 932,
		50222: 932,
		51932: 932,
		65001: 0,
	}[page]; ok {
		page = windows
	}
	return cmp.Or(mapiCharset(page), mapiCharset(codePageOfLocale(m.props.number(pidTagMessageLocaleID))))
}

func codePageOfLocale(locale int) int {
	if locale == 0x0804 || locale == 0x1004 {
		return 936
	}
	return map[int]int{
		0x01: 1256,
		0x02: 1251,
		0x04: 950,
		0x05: 1250,
		0x06: 1252,
		0x07: 1252,
		0x08: 1253,
		0x0A: 1252,
		0x0B: 1252,
		0x0C: 1252,
		0x0D: 1255,
		0x0E: 1250,
		0x10: 1252,
		0x11: 932,
		0x12: 949,
		0x13: 1252,
		0x14: 1252,
		0x15: 1250,
		0x16: 1252,
		0x18: 1250,
		0x19: 1251,
		0x1B: 1250,
		0x1D: 1252,
		0x1E: 874,
		0x1F: 1254,
		0x22: 1251,
		0x24: 1250,
		0x25: 1257,
		0x26: 1257,
		0x27: 1257,
		0x2A: 1258,
	}[locale&0x3FF]
}

func parseMAPI(j *core.Job, m *mapiMessage, mediaType string) (*pipeline.Parsed, error) {
	m.charset = cmp.Or(m.stringCharset(), m.charset)
	w := newMailWriter(j)
	var c mailContent
	source, err := w.mapiBody(&c, m)
	if err != nil {
		return nil, err
	}
	if len(m.attachments) > j.Limits.ArchiveEntries {
		return nil, core.Failf(core.ReasonArchiveTooLarge, "the email has more than %d parts", j.Limits.ArchiveEntries)
	}
	for _, a := range m.attachments {
		if err := w.mapiAttachment(&c, m, a, source); err != nil {
			return nil, err
		}
	}
	head := m.head()
	if mediaType == core.TypeMSG && m.isSubjectCharsetGuessed() {
		w.warn("the email declares no charset for its subject, which was read as %s",
			m.decode(m.props[pidTagSubject]).Charset)
	}
	if err := w.write(head, c); err != nil {
		return nil, err
	}
	return w.done(mediaType, head), nil
}

// mapiBody adds the richest readable body. It returns that body's source, in which the caller looks for
// references to inline images.
func (w *mailWriter) mapiBody(c *mailContent, m *mapiMessage) (source []byte, err error) {
	var rich, plain mailContent
	t := m.decode(m.props[pidTagBody])
	if err := w.plainBody(&plain, t.Text); err != nil {
		return nil, err
	}
	var unread error
	switch v := m.props[pidTagHTML]; {
	case len(v.data) > 0 && v.kind == mapiUnicode:
		source = []byte(m.decode(v).Text)
		err = w.htmlBody(&rich, string(source))
	case len(v.data) > 0:
		source = bytes.TrimRight(v.data, "\x00")
		charset := mapiCharset(m.props.number(pidTagInternetCodepage))
		if v.kind == mapiString || charset == core.CharsetUTF8 && !utf8.Valid(source) {
			charset = m.charset
		}
		err = w.htmlBody(&rich, w.decode(source, cmp.Or(charset, htmlCharset(source), m.charset)))
	case len(m.props[pidTagRtfCompressed].data) > 0:
		source, unread = w.rtfBody(&rich, m.props[pidTagRtfCompressed].data, len(plain.bodies) > 0)
	}
	if n := countMailWords(rich.bodies); n > 0 && n*3 >= countMailWords(plain.bodies)*2 {
		c.bodies = rich.bodies
		return source, err
	}
	c.bodies = plain.bodies
	for _, warning := range t.Warnings {
		w.warn("%s", warning)
	}
	if unread != nil && len(c.bodies) == 0 {
		w.warn("the email body was skipped: %s", messageOfFailure(unread))
	}
	return source, err
}

func (w *mailWriter) rtfBody(c *mailContent, packed []byte, havePlain bool) ([]byte, error) {
	rtf, err := decompressRTF(packed, w.job.Limits.WholeBytes)
	if err != nil || havePlain && bytes.Contains(rtf[:min(len(rtf), 200)], []byte(`\fromtext`)) {
		return nil, err
	}
	p, err := w.parseAttachment(mailFile{mediaType: core.TypeRTF, data: rtf})
	if err != nil {
		return rtf, err
	}
	for _, warning := range p.Warnings {
		w.warn("%s", warning)
	}
	c.bodies = append(c.bodies, p)
	return rtf, nil
}

func (w *mailWriter) mapiAttachment(c *mailContent, m *mapiMessage, a mapiAttachment, body []byte) error {
	f := mailFile{
		name: m.text(a.props, pidTagAttachLongFilename, pidTagAttachFilename, pidTagDisplayName),
		load: a.load,
	}
	mediaType, id := strings.ToLower(m.text(a.props, pidTagAttachMimeTag)), m.text(a.props, pidTagAttachContentID)
	class := strings.ToLower(m.text(m.props, pidTagMessageClass))
	switch {
	case a.message != nil:
		f.mediaType, f.parse = core.TypeMSG, func() (*pipeline.Parsed, error) {
			inner, err := a.message()
			if err != nil {
				return nil, err
			}
			if w.job.Depth >= core.MaxEmbeddingDepth {
				return nil, core.EmbeddedTooDeep()
			}
			j := *w.job
			j.Depth, inner.charset = j.Depth+1, m.charset
			return parseMAPI(&j, inner, core.TypeMSG)
		}
	case strings.HasSuffix(f.name, ".rpmsg"):
		w.warnEncrypted()
		return nil
	case a.load != nil && (mediaType == "multipart/signed" || strings.Contains(class, ".smime") && len(m.attachments) == 1 || strings.EqualFold(f.name, "smime.p7m")):
		return w.mapiSigned(c, a)
	case id != "" && len(m.attachments) <= maxBodyPictures && bytes.Contains(body, []byte("cid:"+id)):
		f.name = cmp.Or(f.name, id)
		c.pictures = append(c.pictures, f)
		return nil
	case !strings.Contains(f.name, "."):
		f.mediaType = mediaType
	}
	c.files = append(c.files, f)
	return nil
}

// mapiSigned reads a signed or encrypted email, which Outlook stores whole as the message's only attachment.
func (w *mailWriter) mapiSigned(c *mailContent, a mapiAttachment) error {
	data, err := a.load()
	if err != nil {
		return err
	}
	var inner mailContent
	if p := readMIME(data); p.mediaType != "" {
		err = w.collect(&inner, p, mimePosition{})
	} else {
		err = w.smime(&inner, data, mimePosition{})
	}
	if len(inner.bodies) > 0 {
		c.bodies = inner.bodies
	}
	c.files, c.pictures = append(c.files, inner.files...), append(c.pictures, inner.pictures...)
	return err
}

// isSubjectCharsetGuessed reports whether an 8-bit subject was read in a charset that neither the message nor its
// locale names.
func (m *mapiMessage) isSubjectCharsetGuessed() bool {
	subject := m.props[pidTagSubject]
	if subject.kind != mapiString || m.props.number(pidTagMessageCodepage) != 0 || utf8.Valid(subject.data) {
		return false
	}

	ofLocale := mapiCharset(codePageOfLocale(m.props.number(pidTagMessageLocaleID)))
	return m.charset != cmp.Or(ofLocale, core.CharsetWindows1252)
}
