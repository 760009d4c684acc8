package unpack

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"path"
	"regexp"
)

// maxSlackBytes is the size of the largest file of a Slack export that is held in memory.
const maxSlackBytes = 16 << 20

var (
	slackDay     = regexp.MustCompile(`(^|/)\d{4}-\d\d-\d\d\.json$`)
	slackMention = regexp.MustCompile(`<@[UW][A-Z0-9]+>`)
)

// slackUsers maps the user ids of a Slack export to names, and the path of its users.json to "". The
// export has a file for each channel and day, whose messages refer to people by id.
type slackUsers map[string]string

// learn reads the member if it is the user directory of a Slack export.
func (s slackUsers) learn(m Member) {
	if path.Base(m.Path) != "users.json" || len(s) > 0 {
		return
	}
	var users []struct {
		ID      string `json:"id"`
		Team    string `json:"team_id"`
		Name    string `json:"name"`
		Profile struct {
			RealName string `json:"real_name"`
		} `json:"profile"`
	}
	if json.NewDecoder(io.LimitReader(m.Body, maxSlackBytes)).Decode(&users) != nil {
		return // an ordinary file
	}
	for _, u := range users {
		if name := []rune(cmp.Or(u.Profile.RealName, u.Name)); u.ID != "" && u.Team != "" {
			s[u.ID], s[m.Path] = string(name[:min(len(name), 80)]), ""
		}
	}
}

// isDirectory reports whether a path is the user directory, which holds contact details and no messages.
func (s slackUsers) isDirectory(member string) bool {
	_, ok := s[member]
	return ok && path.Base(member) == "users.json"
}

// addNames returns a day's messages with the names of their authors and of the people they mention, in the
// fields that Slack uses for them. Other members are returned unchanged.
func (s slackUsers) addNames(m Member) (Member, error) {
	if len(s) == 0 || !slackDay.MatchString(m.Path) {
		return m, nil
	}
	data, err := io.ReadAll(io.LimitReader(m.Body, maxSlackBytes))
	if err != nil {
		return m, err
	}
	m.Body = io.MultiReader(bytes.NewReader(data), m.Body)
	var messages []map[string]json.RawMessage
	if len(data) == maxSlackBytes || json.Unmarshal(data, &messages) != nil {
		return m, nil
	}
	for _, message := range messages {
		s.nameMessage(message)
	}
	if data, err = json.Marshal(messages); err == nil {
		m.Body = bytes.NewReader(data)
	}
	return m, err
}

func (s slackUsers) nameMessage(message map[string]json.RawMessage) {
	var user, text string
	if json.Unmarshal(message["user"], &user) == nil && s[user] != "" && message["user_profile"] == nil {
		message["user_profile"], _ = json.Marshal(map[string]string{"real_name": s[user]}) // strings always encode
	}
	if json.Unmarshal(message["text"], &text) != nil {
		return
	}
	message["text"], _ = json.Marshal(slackMention.ReplaceAllStringFunc(text, func(mention string) string {
		if name := s[mention[2:len(mention)-1]]; name != "" {
			return mention[:len(mention)-1] + "|" + name + ">"
		}
		return mention
	}))
}
