package sources

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/unicode/norm"
)

// systemName matches editors' backup and lock files, recycle bins, and what Windows, macOS and NAS
// devices keep for themselves. Names that start with a dot are skipped anyway.
var systemName = regexp.MustCompile(
	`(?i)^(.+~|#.+#|.+\.(bak|wbk)|~\$.*|~.*\.tmp|desktop\.ini|(eh)?thumbs\.db|icon\r|__macosx|lost\+found|` +
		`\$recycle\.bin|recycler|system volume information|network trash folder|temporary items|` +
		`[#@]recycle|[#~]snapshot|@eadir|@recently-snapshot|@sharebin|@tmp|.*@syno(resource|eastream))$`,
)

// IsSystem reports whether a file or folder belongs to the operating system, a NAS or an
// editor, and is therefore no document.
func IsSystem(name string) bool { return systemName.MatchString(name) }

// Normalize converts a file name to the text that people type: UTF-8 in composed form (NFC), where
// macOS decomposes accents. A path segment that is not UTF-8 is read as Windows-1252.
func Normalize(name string) string {
	segments := strings.Split(name, "/")
	for i, segment := range segments {
		if !utf8.ValidString(segment) {
			segments[i], _ = charmap.Windows1252.NewDecoder().String(segment) // it accepts every byte
		}
	}
	return norm.NFC.String(strings.Join(segments, "/"))
}
