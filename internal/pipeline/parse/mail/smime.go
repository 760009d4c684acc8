package mail

import "bytes"

// smime reads an S/MIME part (PKCS #7, RFC 5652). A signed one contains its text unencrypted. The signature is
// not verified.
func (w *mailWriter) smime(c *mailContent, data []byte, at mimePosition) error {
	const pkcs7 = "\x06\x09\x2A\x86\x48\x86\xF7\x0D\x01\x07" // OID prefix of its content types
	first := data[:min(len(data), 32)]
	if !bytes.Contains(first, []byte(pkcs7+"\x02")) {
		w.warnEncrypted()
		return nil
	}
	// After the OID of the data type, only wrappers precede the content's octet strings.
	_, rest, _ := bytes.Cut(data, []byte(pkcs7+"\x01"))
	content := berOctets(rest)
	if len(content) == 0 {
		w.warn("the signed part of the email is empty or corrupt")
		return nil
	}
	return w.collect(c, readMIME(content), mimePosition{depth: at.depth + 1})
}

// berOctets concatenates the BER octet strings at the start of data. Package asn1 cannot read the indefinite
// lengths that mail programs write.
func berOctets(data []byte) (out []byte) {
	for len(data) >= 2 {
		tag, size := data[0], int(data[1])
		data = data[2:]
		if size >= 0x80 {
			n := size - 0x80
			if n > 4 || n > len(data) {
				return out
			}
			size = 0
			for _, c := range data[:n] {
				size = size<<8 | int(c)
			}
			data = data[n:]
		}
		switch {
		case (tag == 0xA0 || tag == 0x24) && out == nil:
		case tag == 0x04 && size >= 0 && size <= len(data):
			out, data = append(out, data[:size]...), data[size:]
		default:
			return out
		}
	}
	return out
}
