package slacktest

import (
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// A Fault spoils one call. Any other value than these is returned as Slack's error code.
type Fault string

// Faults on the level of HTTP.
const (
	RateLimited  Fault = "429"
	Unavailable  Fault = "503"
	ResponseLost Fault = "504" // the call has its effect
)

// Fail spoils the next calls of a method.
func (s *Server) Fail(method string, faults ...Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[method] = append(s.faults[method], faults...)
}

func tokenOf(r *http.Request) string {
	return strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
}

func (s *Server) serveMethod(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()

	var fault Fault
	method := r.PathValue("method")
	if queued := s.faults[method]; len(queued) > 0 {
		fault, s.faults[method] = queued[0], queued[1:]
	}

	result := Object{"error": fault}
	if fault == "" || fault == ResponseLost {
		result = s.call(method, r)
	}
	if status, err := strconv.Atoi(string(fault)); err == nil {
		w.Header().Set("Retry-After", "7")
		w.WriteHeader(status)
		return
	}

	result["ok"] = result["error"] == nil
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-OAuth-Scopes", strings.Join(s.scopes, ","))
	_ = json.NewEncoder(w).Encode(result)
}

func (s *Server) call(method string, r *http.Request) Object {
	switch {
	case method == "apps.connections.open" && tokenOf(r) == AppToken:
		return Object{"url": "ws" + strings.TrimPrefix(s.URL, "http") + "/socket"}
	case cmp.Or(tokenOf(r), r.FormValue("token")) != BotToken:
		return Object{"error": "invalid_auth"}
	case method == "auth.test":
		self := Object{"team": "Acme", "team_id": team, "user": "granary", "user_id": BotUser, "bot_id": "B1"}
		if s.enterprise != "" {
			self["enterprise_id"] = s.enterprise
		}
		return self
	}

	channel := s.channels[r.FormValue("channel")]
	switch {
	case !slices.Contains(s.scopes, scopeOf(method, channel)):
		return Object{"error": "missing_scope"}
	case method == "users.info":
		return Object{"user": s.users[r.FormValue("user")]}
	case channel == nil:
		return Object{"error": "channel_not_found"}
	case method == "conversations.info":
		return Object{"channel": channel}
	case method == "conversations.replies":
		return s.listReplies(r)
	case method == "conversations.history":
		return s.listHistory(r)
	case method == "chat.postMessage":
		return s.postMessage(r)
	case method == "chat.postEphemeral":
		s.ephemerals = append(s.ephemerals, r.FormValue("text"))
	}
	return Object{}
}

func scopeOf(method string, channel Object) string {
	kind := "channels"
	for field, name := range map[string]string{"is_im": "im", "is_mpim": "mpim", "is_private": "groups"} {
		if channel[field] != nil {
			kind = name
		}
	}
	return map[string]string{
		"users.info":            "users:read",
		"conversations.info":    kind + ":read",
		"conversations.replies": kind + ":history",
		"conversations.history": kind + ":history",
		"chat.postMessage":      "chat:write",
		"chat.postEphemeral":    "chat:write",
		"reactions.add":         "reactions:write",
	}[method]
}

// listReplies returns short pages, as Slack may, each of which starts with the first message.
func (s *Server) listReplies(r *http.Request) Object {
	thread := s.thread(r.FormValue("channel"), r.FormValue("ts"))
	if len(thread) == 0 {
		return Object{"error": "thread_not_found"}
	}

	from, _ := strconv.Atoi(cmp.Or(r.FormValue("cursor"), "1"))
	to := min(from+1, len(thread))
	page := Object{"messages": slices.Concat(thread[:1], thread[from:to]), "has_more": to < len(thread)}
	if to < len(thread) {
		page["response_metadata"] = Object{"next_cursor": strconv.Itoa(to)}
	}
	return page
}

// listHistory returns the messages outside threads that precede "latest", the newest first.
func (s *Server) listHistory(r *http.Request) Object {
	limit, _ := strconv.Atoi(cmp.Or(r.FormValue("limit"), "100"))

	messages := []Object{}
	for _, m := range slices.Backward(s.messages) {
		ts, _ := m["ts"].(string)
		isListed := m["channel"] == r.FormValue("channel") && threadOf(m) == ts && ts < r.FormValue("latest")
		if isListed && len(messages) < limit {
			messages = append(messages, m)
		}
	}
	return Object{"messages": messages}
}

var mention = regexp.MustCompile(`<[@!#]`)

// postMessage applies Slack's limits, and fails the test for a message that could notify somebody or unfurl a link.
func (s *Server) postMessage(r *http.Request) Object {
	var blocks []any
	isValid := json.Unmarshal([]byte(r.FormValue("blocks")), &blocks) == nil && len(blocks) <= 50
	isQuiet := r.FormValue("unfurl_links") == "false" && r.FormValue("unfurl_media") == "false" &&
		r.FormValue("link_names") == "" && !mention.MatchString(r.FormValue("text"))
	walk(blocks, func(o Object) {
		if text, _ := o["text"].(string); o["type"] == "mrkdwn" {
			isValid = isValid && text != "" && utf8.RuneCountInString(text) <= 3000
			isQuiet = isQuiet && o["verbatim"] == true && !mention.MatchString(text)
		}
	})
	if !isQuiet {
		s.t.Errorf("a message can mention or unfurl: %v", r.Form)
	}

	m := Object{
		"type":      "message",
		"user":      BotUser,
		"bot_id":    "B1",
		"channel":   r.FormValue("channel"),
		"ts":        s.newTimestamp(),
		"thread_ts": r.FormValue("thread_ts"),
		"text":      r.FormValue("text"),
		"blocks":    blocks,
	}
	switch {
	case !isValid:
		return Object{"error": "invalid_blocks"}
	case utf8.RuneCountInString(Text(m)) > 12_000:
		return Object{"error": "msg_blocks_too_long"}
	case s.channels[r.FormValue("channel")]["is_im"] != nil: // a bot hears its own direct messages
		m["channel_type"] = "im"
		s.sendEvent(m)
	}

	s.messages = append(s.messages, m)
	return Object{"channel": m["channel"], "ts": m["ts"]}
}

func (s *Server) serveFile(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()

	content, found := s.files[r.PathValue("name")]
	if !found || tokenOf(r) != BotToken {
		http.NotFound(w, r)
		return
	}
	_, _ = io.WriteString(w, content)
}
