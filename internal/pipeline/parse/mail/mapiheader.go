package mail

import (
	"cmp"
	"strings"
)

// head returns the message's header. It prefers the properties, which Outlook displays, to the original
// transport header.
func (m *mapiMessage) head() mailHeader {
	arrived := readMIME([]byte(strings.TrimPrefix(m.decode(m.props[pidTagTransportMessageHeaders]).Text,
		"Microsoft Mail Internet Headers Version 2.0\r\n"))).head(m.charset)
	h := mailHeader{
		subject: cmp.Or(m.text(m.props, pidTagSubject, pidTagConversationTopic), arrived.subject),
		sent:    arrived.sent,
		more:    m.details(),
	}
	h.from = m.person(
		m.props,
		pidTagSentRepresentingName,
		pidTagSentRepresentingSMTPAddress,
		pidTagSentRepresentingEmailAddress,
	)
	sender := m.person(m.props, pidTagSenderName, pidTagSenderSMTPAddress, pidTagSenderEmailAddress)
	if strings.HasPrefix(sender, h.from) {
		h.from = sender // the same person, possibly with an address
	}
	if !strings.Contains(h.from, "@") {
		h.from = cmp.Or(arrived.from, h.from)
	}
	var lists [4][]string
	for _, r := range m.recipients {
		if person := m.person(r, pidTagDisplayName, pidTagSMTPAddress, pidTagEmailAddress); person != "" {
			at := max(1, r.number(pidTagRecipientType)&3)
			lists[at] = append(lists[at], person)
		}
	}
	h.to = cmp.Or(strings.Join(lists[1], ", "), m.text(m.props, pidTagDisplayTo), arrived.to)
	h.cc = cmp.Or(strings.Join(lists[2], ", "), m.text(m.props, pidTagDisplayCc), arrived.cc)
	h.bcc = cmp.Or(strings.Join(lists[3], ", "), m.text(m.props, pidTagDisplayBcc))
	if h.sent.IsZero() {
		h.sent = cmp.Or(m.props.time(pidTagClientSubmitTime), m.props.time(pidTagMessageDeliveryTime))
		h.date = arrived.date
	}
	return h
}

// person formats a name with its email address. It omits addresses that are Exchange directory paths.
func (m *mapiMessage) person(p mapiProperties, nameID uint32, addressIDs ...uint32) string {
	name := strings.Trim(m.text(p, nameID), "'")
	for _, id := range addressIDs {
		switch address := m.text(p, id); {
		case !strings.Contains(address, "@") || strings.HasPrefix(address, "/"):
		case name == "" || strings.Contains(name, address):
			return cmp.Or(name, address)
		default:
			return name + " <" + address + ">"
		}
	}
	return name
}

// details returns the fields of an appointment, task or contact as lines of text.
func (m *mapiMessage) details() (out []string) {
	type field struct {
		label string
		id    uint32
	}
	var fields []field
	switch class := strings.ToLower(m.text(m.props, pidTagMessageClass)); {
	case strings.HasPrefix(class, "ipm.appointment"), strings.HasPrefix(class, "ipm.schedule"):
		fields = []field{
			{"Start", mapiNamed | 0x820D},
			{"End", mapiNamed | 0x820E},
			{"Location", mapiNamed | 0x8208},
			{"Recurrence", mapiNamed | 0x8232},
		}
	case strings.HasPrefix(class, "ipm.task"):
		fields = []field{{"Start", mapiNamed | 0x8104}, {"Due", mapiNamed | 0x8105}, {"Owner", mapiNamed | 0x811F}}
	case strings.HasPrefix(class, "ipm.contact"):
		fields = []field{
			{
				"Name",
				pidTagDisplayName,
			},
			{"Company", 0x3A16},
			{"Department", 0x3A18},
			{"Job title", 0x3A17},
			{"Mail", mapiNamed | 0x8083},
			{
				"Mail",
				mapiNamed | 0x8093,
			},
			{"Mail", mapiNamed | 0x80A3},
			{"Business phone", 0x3A08},
			{"Home phone", 0x3A09},
			{"Mobile phone", 0x3A1C},
			{
				"Fax",
				0x3A24,
			},
			{"Business address", mapiNamed | 0x801B},
			{"Home address", mapiNamed | 0x801A},
			{"Web page", 0x3A51},
		}
	}
	for _, f := range fields {
		value := m.text(m.props, f.id)
		if t := m.props.time(f.id); !t.IsZero() {
			value = t.Format("2006-01-02 15:04 -07:00")
		}
		if value != "" {
			out = append(out, f.label+": "+value)
		}
	}
	return out
}
