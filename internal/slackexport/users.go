// Package slackexport resolves the user ids in a Slack export. The server uses it for a zipped export, and the CLI for
// an extracted one.
package slackexport

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxFileBytes is the size of the largest file of a Slack export that is held in memory.
const maxFileBytes = 16 << 20

var (
	dayPath        = regexp.MustCompile(`(^|/)\d{4}-\d\d-\d\d\.json$`)
	mentionPattern = regexp.MustCompile(
		`\\u003[cC]@([UW][A-Z0-9]+)\\u003[eE]|"user_id":"([UW][A-Z0-9]+)"`,
	) // in the output of json.Marshal
)

// UsersFile is the name of the user directory of a Slack export.
const UsersFile = "users.json"

// Users maps the user ids of a Slack export to names. The export has a file for each channel and
// day, whose messages refer to people by id.
type Users map[string]string

// ReadUsers reads a user directory. It returns nil for any other file.
func ReadUsers(r io.Reader) (s Users) {
	var users []struct {
		ID      string `json:"id"`
		Team    string `json:"team_id"`
		Name    string `json:"name"`
		Profile struct {
			RealName string `json:"real_name"`
		} `json:"profile"`
	}
	data, err := io.ReadAll(io.LimitReader(r, maxFileBytes))
	if data = decodeBOM(data); !utf8.Valid(data) {
		data, _ = charmap.Windows1252.NewDecoder().Bytes(data) // it accepts every byte
	}
	if err != nil || json.Unmarshal(data, &users) != nil {
		return nil
	}
	for _, u := range users {
		if name := []rune(cmp.Or(u.Profile.RealName, u.Name)); u.ID != "" && u.Team != "" {
			if s == nil {
				s = Users{}
			}
			s[u.ID] = string(name[:min(len(name), 80)])
		}
	}
	return s
}

// IsDay reports whether a path with slashes is named like the file of a day's messages.
func IsDay(path string) bool { return dayPath.MatchString(path) }

// AddNames returns a day's messages with the names of their authors and of the people they mention, in the
// fields that Slack uses for them. Other content is returned unchanged.
func (s Users) AddNames(day io.Reader) (io.Reader, error) {
	data, err := io.ReadAll(io.LimitReader(day, maxFileBytes))
	if err != nil {
		return nil, err
	}
	var messages []map[string]json.RawMessage
	if len(data) == maxFileBytes || json.Unmarshal(decodeBOM(data), &messages) != nil {
		return io.MultiReader(bytes.NewReader(data), day), nil
	}
	for _, message := range messages {
		s.nameAuthor(message)
	}
	data, err = json.Marshal(messages)
	return bytes.NewReader(s.nameMentions(data)), err
}

func (s Users) nameAuthor(message map[string]json.RawMessage) {
	var user string
	if json.Unmarshal(message["user"], &user) == nil && s[user] != "" && message["user_profile"] == nil {
		message["user_profile"] = fmt.Appendf(nil, `{"real_name":%s}`, quote(s[user]))
	}
}

// nameMentions adds names to the mentions in all texts, blocks and attachments of encoded messages.
func (s Users) nameMentions(data []byte) []byte {
	return mentionPattern.ReplaceAllFunc(data, func(mention []byte) []byte {
		ids := mentionPattern.FindSubmatch(mention)
		name := s[string(ids[1])+string(ids[2])]
		quoted := quote(name)
		switch {
		case name == "":
			return mention
		case len(ids[1]) > 0:
			return fmt.Appendf(nil, `\u003c@%s|%s\u003e`, ids[1], quoted[1:len(quoted)-1])
		}
		return fmt.Appendf(nil, `%s,"user_name":%s`, mention, quoted)
	})
}

// decodeBOM converts a file with a byte order mark to plain UTF-8.
func decodeBOM(data []byte) []byte {
	decoded, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // invalid input is replaced
	return decoded
}

// quote returns a JSON string in ASCII, which is valid in whatever code page the messages have.
func quote(name string) (out []byte) {
	quoted, _ := json.Marshal(name) // strings always encode
	for _, unit := range utf16.Encode(bytes.Runes(quoted)) {
		if unit < utf8.RuneSelf {
			out = append(out, byte(unit))
		} else {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	return out
}
