// Package slacktest is a fake of the parts of Slack that a bot in Socket Mode uses. It follows docs.slack.dev, and has
// not been compared with the real service.
package slacktest

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"
)

// The app's tokens, and its user.
const (
	BotToken = "xoxb-test"
	AppToken = "xapp-test"
	BotUser  = "UBOT"

	// Enterprise is the organization of the workspace, once [Server.JoinGrid] has been called.
	Enterprise = "E1"

	team = "T1"
)

// Object is a JSON object.
type Object = map[string]any

// Server is a workspace with one app. It is safe for concurrent use.
type Server struct {
	URL string // of the Web API

	t      testing.TB
	scopes []string

	mu         sync.Mutex
	serial     int
	elapsed    time.Duration
	enterprise string
	users      map[string]Object
	channels   map[string]Object
	files      map[string]string
	messages   []Object
	ephemerals []string
	faults     map[string][]Fault
	sockets    []*websocket.Conn
	unacked    map[string]Object // envelopes by id
}

// Start runs a server on loopback until the test ends. The bot token has the scopes.
func Start(t testing.TB, scopes []string) *Server {
	s := &Server{
		t:        t,
		scopes:   scopes,
		users:    map[string]Object{},
		channels: map[string]Object{},
		files:    map[string]string{},
		faults:   map[string][]Fault{},
		unacked:  map[string]Object{},
	}

	mux := http.NewServeMux()
	mux.HandleFunc("/api/{method}", s.serveMethod)
	mux.HandleFunc("/api/files/{name}", s.serveFile)
	mux.HandleFunc("/api/socket", s.serveSocket)
	web := httptest.NewServer(mux)
	t.Cleanup(web.Close)

	s.URL = web.URL + "/api"
	return s
}

// JoinGrid makes the workspace a part of Enterprise Grid, for the bots that start afterwards.
func (s *Server) JoinGrid() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.enterprise = Enterprise
}

// Advance moves the clock that stamps messages.
func (s *Server) Advance(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.elapsed += d
}

// SetUser adds NAME@example.com with the id NAME, and their direct messages as the channel "D" + NAME.
func (s *Server) SetUser(name string, fields Object) {
	s.SetChannel("D"+name, Object{"is_im": true, "user": name})

	s.mu.Lock()
	defer s.mu.Unlock()
	s.users[name] = Object{"id": name, "team_id": team, "profile": Object{"email": name + "@example.com"}}
	maps.Copy(s.users[name], fields)
}

// SetChannel adds a channel that the bot is in.
func (s *Server) SetChannel(id string, fields Object) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.channels[id] = Object{"id": id, "name": strings.ToLower(id), "is_member": true}
	maps.Copy(s.channels[id], fields)
}

// Upload returns a file for the field "files" of a message.
func (s *Server) Upload(name, content string) Object {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[name] = content
	return Object{"id": "F1", "name": name, "size": len(content), "url_private": s.URL + "/files/" + name}
}

// Remark posts a message in a channel that does not mention the bot, which gets no event for it.
func (s *Server) Remark(channel, user, text string, fields Object) Object {
	s.mu.Lock()
	defer s.mu.Unlock()

	m := Object{"type": "message", "channel": channel, "user": user, "ts": s.newTimestamp(), "text": text}
	maps.Copy(m, fields)
	s.messages = append(s.messages, m)
	return m
}

// Say posts a message to the bot, and returns its event.
func (s *Server) Say(channel, user, text string, fields Object) Object {
	s.mu.Lock()
	defer s.mu.Unlock()

	event := Object{"type": "message", "channel_type": "im", "text": text}
	if s.channels[channel]["is_im"] == nil {
		event = Object{"type": "app_mention", "text": "<@" + BotUser + "> " + text}
	}
	maps.Copy(event, Object{"channel": channel, "user": user, "ts": s.newTimestamp()})
	maps.Copy(event, fields)

	s.messages = append(s.messages, event)
	s.sendEvent(event)
	return event
}

// Replies returns the bot's messages in the thread of an event.
func (s *Server) Replies(event Object) []Object {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(s.thread(event["channel"], threadOf(event)), func(m Object) bool {
		return m["user"] != BotUser
	})
}

// Click presses a button of a reply, and returns the ephemeral message that follows.
func (s *Server) Click(reply Object, user, label string) (response string) {
	s.t.Helper()
	s.mu.Lock()
	before := len(s.ephemerals)
	walk(reply["blocks"], func(o Object) {
		if text, _ := o["text"].(Object); o["type"] == "button" && text["text"] == label {
			action := Object{"block_id": "generated", "action_ts": s.newTimestamp()}
			maps.Copy(action, o)
			s.send("interactive", Object{
				"type":    "block_actions",
				"user":    Object{"id": user},
				"channel": Object{"id": reply["channel"]},
				"message": reply,
				"actions": []Object{action},
			})
		}
	})
	s.mu.Unlock()

	s.await("the response to a click", func() bool {
		response = strings.Join(s.ephemerals[before:], "\n")
		return response != ""
	})
	return response
}

// Text returns all texts in the blocks of a message.
func Text(message Object) (all string) {
	walk(message["blocks"], func(o Object) {
		if text, ok := o["text"].(string); ok {
			all += text + "\n"
		}
	})
	return all
}

func walk(value any, visit func(Object)) {
	switch v := value.(type) {
	case []any:
		for _, element := range v {
			walk(element, visit)
		}
	case Object:
		visit(v)
		walk(slices.Collect(maps.Values(v)), visit)
	}
}

func threadOf(m Object) any {
	if ts, isReply := m["thread_ts"]; isReply {
		return ts
	}
	return m["ts"]
}

func (s *Server) thread(channel, ts any) []Object {
	return slices.DeleteFunc(slices.Clone(s.messages), func(m Object) bool {
		return m["channel"] != channel || threadOf(m) != ts
	})
}

func (s *Server) newTimestamp() string {
	s.serial++
	return fmt.Sprintf("%d.%06d", 1_800_000_000+int(s.elapsed.Seconds()), s.serial)
}

// await polls a condition under the lock.
func (s *Server) await(what string, holds func() bool) {
	s.t.Helper()
	for start := time.Now(); time.Since(start) < time.Minute; time.Sleep(2 * time.Millisecond) {
		s.mu.Lock()
		isDone := holds()
		s.mu.Unlock()
		if isDone {
			return
		}
	}
	s.t.Fatal("timed out waiting for " + what)
}
