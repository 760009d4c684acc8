package transcript

import (
	"bytes"
	"slices"
)

// HeadBytes is how much of a file [RecordingType] needs.
const HeadBytes = 1024

// signature is the magic bytes of a container format.
type signature struct {
	at        int
	magic     string
	mediaType string // "" for a picture in a container that recordings also use
}

// signatures returns the formats in the order in which they are tried.
func signatures() []signature {
	return []signature{
		{0, "ID3", "audio/mpeg"},
		{0, "fLaC", "audio/flac"},
		{0, "OggS\x00", "audio/ogg"},
		{0, "#!AMR", "audio/amr"},
		{0, "caff\x00\x01", "audio/x-caf"},
		{8, "WAVE", "audio/wav"},
		{8, "AIFF", "audio/aiff"},
		{8, "AIFC", "audio/aiff"},
		{8, "AVI ", "video/x-msvideo"},
		{0, "\x30\x26\xB2\x75\x8E\x66\xCF\x11", "video/x-ms-asf"},
		{0, "\x00\x00\x01\xBA", "video/mpeg"},
		{0, "FLV\x01", "video/x-flv"},

		// ISO base media files name their brand. Old QuickTime files have none.
		{4, "ftyphe", ""},
		{4, "ftypmif", ""},
		{4, "ftypmsf", ""},
		{4, "ftypavi", ""},
		{4, "ftypcrx", ""},
		{4, "ftypM4A", "audio/mp4"},
		{4, "ftypM4B", "audio/mp4"},
		{4, "ftypqt", "video/quicktime"},
		{4, "ftyp", "video/mp4"},
		{4, "moov", "video/quicktime"},
		{4, "mdat", "video/quicktime"},
		{4, "wide", "video/quicktime"},
	}
}

// RecordingType detects an audio or video file by its first bytes, and returns its media type, or "". A container
// that can hold both counts as video.
func RecordingType(head []byte) string {
	// Text can start with any of the signatures, but has no such control characters.
	if !slices.ContainsFunc(head, func(b byte) bool { return b < '\t' }) {
		return ""
	}
	// A tar archive starts with the name of its first file.
	if hasAt(head, 257, "ustar") {
		return ""
	}

	for _, s := range signatures() {
		if hasAt(head, s.at, s.magic) {
			return s.mediaType
		}
	}

	const ebml = "\x1A\x45\xDF\xA3"
	switch {
	case hasAt(head, 0, ebml) && bytes.Contains(head[:min(len(head), 64)], []byte("webm")):
		return "video/webm"
	case hasAt(head, 0, ebml):
		return "video/x-matroska"
	}
	return frameType(withoutPadding(head))
}

// withoutPadding skips the zeros that some recorders and tag editors leave before the first MP3 frame.
func withoutPadding(head []byte) []byte {
	const minPadding = 16 // fewer zeros may be a number in another format's header

	if rest := bytes.TrimLeft(head, "\x00"); len(head)-len(rest) >= minPadding && hasLayer3Header(rest) {
		return rest
	}
	return head
}

// hasLayer3Header reports whether data starts with an MPEG Layer III header that has a valid bitrate index.
func hasLayer3Header(data []byte) bool {
	const syncAndLayer, layer3, badBitrate = 0xE6, 0xE2, 0xF
	if len(data) < 3 || data[0] != 0xFF {
		return false
	}
	return data[1]&syncAndLayer == layer3 && data[2]>>4 != badBitrate
}

// frameType detects MPEG audio without a container by the header of its first frame.
func frameType(head []byte) string {
	const sync, layerBits = 0xE0, 0x06
	if len(head) < 4 || head[0] != 0xFF || head[1]&sync != sync {
		return ""
	}

	switch head[1] & layerBits {
	case 0: // ADTS
		return "audio/aac"
	case layerBits: // layer 1 is not in use, and its header starts like UTF-16 text
		return ""
	}
	return "audio/mpeg"
}

func hasAt(head []byte, at int, magic string) bool {
	return len(head) > at && bytes.HasPrefix(head[at:], []byte(magic))
}
