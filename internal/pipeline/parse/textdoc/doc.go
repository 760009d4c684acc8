// Package textdoc reads text formats: plain text, code, Markdown and other markup, CSV, JSON, XML,
// feeds, notebooks, subtitles, chat exports, calendars and contacts.
package textdoc
