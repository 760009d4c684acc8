package main

import (
	"strings"

	"google.golang.org/protobuf/compiler/protogen"
)

// services writes a class for each service, and a Services class that holds them all.
func (s *source) services(all []*protogen.Service) {
	s.line(mark + `"""All API methods, generated from the protos."""

from __future__ import annotations

from collections.abc import AsyncGenerator, AsyncIterable

from .. import v1
from .._message import Message
from .connection import Connection
`)
	for _, service := range all {
		s.line("\nclass %s:", service.Desc.Name())
		s.doc("    ", service.Comments.Leading, "")
		s.line("\n    def __init__(self, connection: Connection) -> None:\n        self._connection = connection")
		for _, m := range service.Methods {
			s.method(m)
		}
		s.line("")
	}
	s.line("\nclass Services:")
	s.line(
		`    """All API services. Each method takes a request message; unary calls are retried on transient errors."""`,
	)
	s.line("\n    def __init__(self, connection: Connection) -> None:")
	for _, service := range all {
		s.line("        self.%s = %s(connection)",
			snake(strings.TrimSuffix(string(service.Desc.Name()), "Service")), service.Desc.Name())
	}
}

func (s *source) method(m *protogen.Method) {
	in, out := "v1."+string(m.Input.Desc.Name()), "v1."+string(m.Output.Desc.Name())
	if m.Output.Desc.FullName() == "google.protobuf.Empty" {
		out = "None"
	}
	name := snake(string(m.Desc.Name()))
	path := string(m.Parent.Desc.FullName()) + "/" + string(m.Desc.Name())
	switch {
	case m.Desc.IsStreamingClient():
		s.line("\n    async def %s(self, requests: AsyncIterable[%s], *, timeout: float | None = None) -> %s:",
			name, in, out)
		s.doc("        ", m.Comments.Leading, "")
		s.line("        return await self._connection.send(%q, requests, %s, timeout)", path, out)
	case m.Desc.IsStreamingServer():
		s.line("\n    def %s(self, request: %s, *, silence: float | None = None) -> AsyncGenerator[%s, None]:",
			name, in, out)
		s.doc("        ", m.Comments.Leading, "")
		s.line("        return self._connection.receive(%q, request, %s, silence)", path, out)
	default:
		args, request := "request: "+in, "request"
		if len(m.Input.Fields) == 0 {
			args, request = args+" | None = None", "request or "+in+"()"
		}
		s.line("\n    async def %s(self, %s, *, timeout: float | None = None) -> %s:", name, args, out)
		s.doc("        ", m.Comments.Leading, "")
		if out == "None" {
			s.line("        await self._connection.call(%q, %s, Message, timeout)", path, request)
		} else {
			s.line("        return await self._connection.call(%q, %s, %s, timeout)", path, request, out)
		}
	}
}

// snake converts a name to snake case: CreateDocument becomes create_document, and WhoAmI becomes who_am_i.
func snake(name string) string {
	var b strings.Builder
	for i, r := range name {
		if r >= 'A' && r <= 'Z' {
			if i > 0 {
				b.WriteByte('_')
			}
			r += 'a' - 'A'
		}
		b.WriteRune(r)
	}
	return b.String()
}
