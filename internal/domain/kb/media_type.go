package kb

import (
	"regexp"
	"strings"
)

var fileExtension = regexp.MustCompile(`\.[A-Za-z][A-Za-z0-9]*$`)

// isGenericType reports whether a media type leaves the format to the file extension.
func isGenericType(t string) bool {
	return t == "" || t == "text/plain" || t == "application/octet-stream"
}

// SourceType returns the media type with which to parse the newest version again. It is the declared type, unless
// the format may have come from an extension that a rename has removed.
func (d *Document) SourceType() string {
	if d.Live != nil && d.Live.Blob == d.Source.Blob && isGenericType(d.MediaType) && !isGenericType(d.Live.MediaType) &&
		!fileExtension.MatchString(d.Name) {
		return d.Live.MediaType
	}
	return d.MediaType
}

// LiveType is SourceType for the searchable version. A newer version that is pending or failed may have another format.
func (d *Document) LiveType() string {
	if d.Live.Blob == d.Source.Blob || strings.HasPrefix(d.MediaType, d.Live.MediaType+";") { // keeps a declared charset
		return d.SourceType()
	}
	return d.Live.MediaType
}
