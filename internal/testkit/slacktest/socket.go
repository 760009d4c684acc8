package slacktest

import (
	"net/http"
	"slices"

	"github.com/gorilla/websocket"
)

// serveSocket sends a new connection what has not been acknowledged. Errors of writes show up in the next read.
func (s *Server) serveSocket(w http.ResponseWriter, r *http.Request) {
	upgrader := websocket.Upgrader{CheckOrigin: func(*http.Request) bool { return true }}
	socket, err := upgrader.Upgrade(w, r, nil)
	if err != nil {
		return
	}
	defer func() { _ = socket.Close() }()

	s.mu.Lock()
	s.sockets = append(s.sockets, socket)
	_ = socket.WriteJSON(Object{"type": "hello", "num_connections": len(s.sockets)})
	s.resend()
	s.mu.Unlock()

	for err == nil {
		var ack struct {
			ID string `json:"envelope_id"`
		}
		err = socket.ReadJSON(&ack)

		s.mu.Lock()
		delete(s.unacked, ack.ID)
		if err != nil {
			s.sockets = slices.DeleteFunc(s.sockets, func(c *websocket.Conn) bool { return c == socket })
			s.resend()
		}
		s.mu.Unlock()
	}
}

func (s *Server) sendEvent(event Object) {
	s.send("events_api", Object{"type": "event_callback", "event_id": "Ev" + s.newTimestamp(), "event": event})
}

func (s *Server) send(kind string, payload Object) {
	id := s.newTimestamp()
	s.unacked[id] = Object{"envelope_id": id, "type": kind, "payload": payload}
	s.write(s.unacked[id])
}

func (s *Server) resend() {
	for _, envelope := range s.unacked {
		s.write(envelope)
	}
}

// write uses the connections in turn.
func (s *Server) write(envelope Object) {
	if len(s.sockets) > 0 {
		_ = s.sockets[0].WriteJSON(envelope)
		s.sockets = append(s.sockets[1:], s.sockets[0])
	}
}

// Repeat delivers an event again, with new ids.
func (s *Server) Repeat(event Object) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sendEvent(event)
}

// Disconnect ends all connections: by asking for a refresh, or else without a word.
func (s *Server) Disconnect(politely bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, socket := range s.sockets {
		if politely {
			_ = socket.WriteJSON(Object{"type": "disconnect", "reason": "refresh_requested"})
		} else {
			_ = socket.Close()
		}
	}
	s.sockets = nil
}

// AwaitAcks waits until all envelopes are acknowledged.
func (s *Server) AwaitAcks() {
	s.t.Helper()
	s.await("acknowledgements", func() bool { return len(s.unacked) == 0 })
}
