package office

import (
	"bytes"
	"crypto/md5"
	"crypto/rc4"
	"crypto/sha1"
	"encoding/binary"
	"slices"
)

// xlsDefaultPassword is the password that [MS-XLS] prescribes for workbooks that are only write-protected. Excel
// opens these without a prompt, so their owners know of no password.
const xlsDefaultPassword = "VelvetSweatshop"

// xlsKeys returns the RC4 key for each block of 1,024 bytes, see [MS-OFFCRYPTO] 2.3.5 and 2.3.6.
type xlsKeys func(block uint32) []byte

// defaultPasswordKeys derives the keys from a FilePass record and the default password. It returns nil if
// another password is needed.
func defaultPasswordKeys(r *sheetRecord) xlsKeys {
	var password []byte
	for _, c := range []byte(xlsDefaultPassword) {
		password = append(password, c, 0)
	}
	if r.u16() != 1 {
		return nil
	}
	_, minor := r.u16(), r.u16()
	hash := func(parts ...[]byte) []byte {
		if minor == 1 {
			sum := md5.Sum(slices.Concat(parts...))
			return sum[:]
		}
		sum := sha1.Sum(slices.Concat(parts...))
		return sum[:]
	}
	var secret, verifier []byte
	size := 16
	if minor == 1 {
		secret = hash(bytes.Repeat(slices.Concat(hash(password)[:5], r.take(16)), 16))[:5]
		verifier = slices.Clone(r.take(32))
	} else {
		r.take(4)
		header := sheetRecord{data: r.take(r.i32())}
		header.take(16)
		size = min(max(header.i32()/8, 5), 16)
		secret = hash(r.take(r.i32()), password)
		verifier = slices.Concat(r.take(16), r.take(r.i32()))
	}
	keys := xlsKeys(func(block uint32) []byte {
		key := hash(secret, binary.LittleEndian.AppendUint32(nil, block))[:size]
		if size == 5 {
			return slices.Concat(key, make([]byte, 11))
		}
		return key
	})
	if r.short || !keys.decipher(verifier, 0) || !bytes.Equal(hash(verifier[:16]), verifier[16:]) {
		return nil
	}
	return keys
}

func (k xlsKeys) decipher(data []byte, block uint32) bool {
	c, err := rc4.NewCipher(k(block))
	if err == nil {
		c.XORKeyStream(data, data)
	}
	return err == nil
}

// open decrypts a stream in place. It leaves the parts that are stored unencrypted, such as record headers.
func (k xlsKeys) open(stream []byte) {
	const blockBytes = 1024
	plain := slices.Clone(stream)
	for at := 0; at < len(plain); at += blockBytes {
		k.decipher(plain[at:min(at+blockBytes, len(plain))], uint32(at/blockBytes))
	}
	for at := 0; at+4 <= len(stream); {
		kind, from := binary.LittleEndian.Uint16(stream[at:]), at+4
		at = min(from+int(binary.LittleEndian.Uint16(stream[at+2:])), len(stream))
		if kind == biffBoundSheet {
			from = min(from+4, at)
		}
		if kind != biffBOF && kind != biffFilePass {
			copy(stream[from:at], plain[from:at])
		}
	}
}
