package pipeline

import "slices"

// Media types of archives. A parser returns no text for them: package unpack lists their files.
const (
	TypeZIP   = "application/zip"
	TypeTar   = "application/x-tar"
	TypeGzip  = "application/gzip"
	TypeBzip2 = "application/x-bzip2"
	TypeZstd  = "application/zstd"
)

// ArchiveSniffBytes is how much of a file [ArchiveType] needs.
const ArchiveSniffBytes = 512

// ArchiveType returns the media type of the archive that begins with head, or "". Office files and
// e-books are ZIP files too.
func ArchiveType(head []byte) string {
	has := func(at int, sign string) bool {
		return len(head) >= at+len(sign) && string(head[at:at+len(sign)]) == sign
	}
	switch {
	case has(257, "ustar\x00"), has(257, "ustar  \x00"):
		return TypeTar
	case has(0, "PK\x03\x04"), has(0, "PK\x05\x06"):
		return TypeZIP
	case has(0, "\x1F\x8B\x08"):
		return TypeGzip
	case has(0, "BZh") && has(4, "1AY&SY"):
		return TypeBzip2
	case has(0, "\x28\xB5\x2F\xFD"):
		return TypeZstd
	}
	return ""
}

// IsArchive reports whether the source is an archive, whose files are parsed instead of it.
func (p *Parsed) IsArchive() bool {
	return slices.Contains([]string{TypeZIP, TypeTar, TypeGzip, TypeBzip2, TypeZstd}, p.MediaType)
}
