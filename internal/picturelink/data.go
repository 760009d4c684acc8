package picturelink

import (
	"encoding/base64"
	"html"
	"iter"
	"net/url"
	"strings"
	"unicode"
)

const (
	dataScheme   = "data:"
	base64Marker = ";base64,"
)

// DecodeDataURL returns the bytes of a data URL in Base64, or nil.
func DecodeDataURL(target string) []byte {
	if !strings.HasPrefix(target, dataScheme) {
		return nil
	}
	_, payload, _ := strings.Cut(target, base64Marker)
	return decodePayload(payload)
}

// decodePayload accepts what browsers do: percent-encoding, white space and missing padding.
func decodePayload(payload string) []byte {
	if plain, err := url.PathUnescape(payload); err == nil {
		payload = plain
	}
	payload = strings.Join(strings.Fields(payload), "")

	data, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(payload, "="))
	if err != nil || len(data) == 0 {
		return nil
	}
	return data
}

// DataURLs yields the bytes of all data URLs in Base64 of a page, including its attached pictures.
func DataURLs(page string) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		_, page, _ = strings.Cut(page, base64Marker)
		for payload := range strings.SplitSeq(page, base64Marker) {
			if end := strings.IndexAny(payload, `"'<>)`); end >= 0 {
				payload = payload[:end]
			}

			// White space may wrap the URL inside an attribute, and ends it elsewhere.
			candidates := []string{payload}
			if end := strings.IndexFunc(payload, unicode.IsSpace); end >= 0 {
				candidates = append(candidates, payload[:end])
			}
			for _, candidate := range candidates {
				if data := decodePayload(html.UnescapeString(candidate)); data != nil && !yield(data) {
					return
				}
			}
		}
	}
}
