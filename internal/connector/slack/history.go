package slack

import (
	"bytes"
	"context"
	"encoding/json"
	"hash/crc32"
	"io"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/internal/filepaths"
	"granary.dev/granary/internal/connector/internal/fingerprint"
	"granary.dev/granary/internal/connector/internal/httpapi"
	"granary.dev/granary/internal/slackexport"
)

// message has the fields that the parser of Slack exports reads. It lacks reactions and the addresses of files, so
// that they do not change a document.
type message struct {
	Type     string `json:"type"`
	Subtype  string `json:"subtype,omitempty"`
	Time     string `json:"ts"`
	Thread   string `json:"thread_ts,omitempty"`
	Text     string `json:"text"`
	User     string `json:"user,omitempty"`
	Username string `json:"username,omitempty"`
	Profile  *struct {
		RealName string `json:"real_name"`
	} `json:"user_profile,omitempty"`
	Bot         *named          `json:"bot_profile,omitempty"`
	Files       []named         `json:"files,omitempty"`
	Blocks      json.RawMessage `json:"blocks,omitempty"`
	Attachments json.RawMessage `json:"attachments,omitempty"`

	ReplyCount  int    `json:"reply_count,omitempty"`
	LatestReply string `json:"latest_reply,omitempty"`
}

type named struct {
	Name string `json:"name"`
}

var timestamp = regexp.MustCompile(`^\d{9,10}\.\d{6}$`)

func parseTime(ts string) time.Time {
	whole, _, _ := strings.Cut(ts, ".")
	seconds, _ := strconv.ParseInt(whole, 10, 64) // 0 if there is none
	return time.Unix(seconds, 0).UTC()
}

// isNoise reports whether a message only says who joined or left, or stands for the deleted start of a thread. The
// replies of Granary's bot are left out too, or an answer would outlive its sources and be cited in their place.
func (m message) isNoise() bool {
	return slackexport.IsBotReply(m.Blocks) || slices.Contains(
		[]string{"channel_join", "channel_leave", "group_join", "group_leave", "tombstone"},
		m.Subtype,
	)
}

// history lists one channel. It holds the messages of one day.
type history struct {
	*source
	channel      channel
	workspaceURL string
	yield        func(connector.Item) error

	date     string    // of messages, in UTC
	messages []message // outside threads, the newest first
}

func (h *history) list(ctx context.Context) error {
	query := url.Values{"channel": {h.channel.ID}, "limit": {messagePageSize}}
	err := each(ctx, h.source, "conversations.history", query, func(m message) error {
		isReply := m.Thread != "" && m.Thread != m.Time // it was also sent to the channel
		switch {
		case !timestamp.MatchString(m.Time):
			return httpapi.Malformed(nil)
		case m.ReplyCount > 0 && !isReply:
			return h.yieldThread(m)
		case isReply, m.isNoise():
			return nil
		}
		return h.addToDay(m)
	})
	if err != nil {
		return err
	}
	return h.yieldDay()
}

func (h *history) addToDay(m message) error {
	date := parseTime(m.Time).Format(time.DateOnly)
	if date > h.date && h.date != "" { // a day that came again would replace its first part
		return httpapi.Malformed(nil)
	}

	if date != h.date {
		if err := h.yieldDay(); err != nil {
			return err
		}
		h.date = date
		h.messages = nil
	}
	h.messages = append(h.messages, m)
	return nil
}

// yieldDay reports the collected messages. Ref has them, so a fetch needs no request.
func (h *history) yieldDay() error {
	if len(h.messages) == 0 {
		return nil
	}

	slices.Reverse(h.messages)
	content, err := json.Marshal(h.messages)
	if err != nil {
		return httpapi.Malformed(err)
	}

	item := h.newItem(h.messages[0], h.date, h.date)
	item.Ref = string(content)
	item.Modified = parseTime(h.messages[len(h.messages)-1].Time)
	item.Fingerprint = fingerprint.Of(h.channel.Name, item.Ref)
	item.Metadata["thread"] = false
	return h.yield(item)
}

// yieldThread reports a thread by its first message, which has the number of replies and the time of the last.
func (h *history) yieldThread(root message) error {
	content, err := json.Marshal(root)
	if err != nil {
		return httpapi.Malformed(err)
	}

	item := h.newItem(root, root.Time, parseTime(root.Time).Format("2006-01-02 15.04.05")+" thread")
	item.Modified = parseTime(max(root.Time, root.LatestReply))
	item.Metadata["thread"] = true
	item.Metadata["reply_count"] = root.ReplyCount

	// Nothing in the history shows that a reply was edited. So an active thread has no fingerprint, and that of
	// an old one changes once in each period. The offset spreads the rechecks over the period.
	if h.recheck > 0 && h.now().Sub(item.Modified) > day {
		offset := int64(crc32.ChecksumIEEE([]byte(item.ID)))
		period := (h.now().Unix() + offset) / int64(h.recheck/time.Second)
		item.Fingerprint = fingerprint.Of(h.channel.Name, string(content), strconv.FormatInt(period, 10))
	}
	return h.yield(item)
}

// newItem returns the item that starts with a message. key is unique in the channel.
func (h *history) newItem(first message, key, name string) connector.Item {
	item := connector.Item{
		ID:        h.channel.ID + "/" + key,
		Path:      filepaths.Join(filepaths.Join("", h.channel.Name), name),
		MediaType: "application/json",
		Access:    h.accessOf(h.channel),
		Metadata:  map[string]any{"channel": h.channel.Name, "posted": parseTime(first.Time)},
	}
	if h.workspaceURL != "" {
		item.Link = strings.TrimSuffix(h.workspaceURL, "/") + "/archives/" + url.PathEscape(h.channel.ID) +
			"/p" + strings.Replace(first.Time, ".", "", 1)
	}
	return item
}

// accessOf returns the access of a channel's items.
func (s *source) accessOf(c channel) *connector.Access {
	if !s.permissions {
		return nil
	}
	return &connector.Access{Allow: [][]string{{connector.GroupPrefix + channelGroupPrefix + c.ID}}}
}

// Fetch implements connector.Connector.
func (s *source) Fetch(ctx context.Context, item connector.Item) (io.ReadCloser, error) {
	users, err := s.readDirectory(ctx)
	if err != nil {
		return nil, err
	}

	content := []byte(item.Ref)
	if item.Ref == "" {
		channelID, ts, _ := strings.Cut(item.ID, "/")
		if content, err = s.readThread(ctx, channelID, ts); err != nil {
			return nil, err
		}
	}

	withNames, err := users.names.AddNames(bytes.NewReader(content))
	return io.NopCloser(withNames), err
}

// maxThreadMessages bounds what a fetch holds in memory.
const maxThreadMessages = 50_000

// readThread returns the messages of a thread in their order, as JSON.
func (s *source) readThread(ctx context.Context, channelID, ts string) ([]byte, error) {
	var messages []message
	query := url.Values{"channel": {channelID}, "ts": {ts}, "limit": {messagePageSize}}
	err := each(ctx, s, "conversations.replies", query, func(m message) error {
		if len(messages) == maxThreadMessages {
			return connector.Errorf(connector.TooLarge, "the thread has more than %d messages", maxThreadMessages)
		}
		if !m.isNoise() {
			messages = append(messages, m)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(messages) == 0 {
		return nil, connector.Errorf(connector.Gone, "the thread no longer exists")
	}

	// Every page repeats the first message.
	slices.SortStableFunc(messages, func(a, b message) int { return strings.Compare(a.Time, b.Time) })
	messages = slices.CompactFunc(messages, func(a, b message) bool { return a.Time == b.Time })
	return json.Marshal(messages)
}
