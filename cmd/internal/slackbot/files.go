package slackbot

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"granary.dev/granary/internal/clip"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The limits of AskRequest.attachments.
const (
	maxFiles     = 20
	maxFileBytes = 20 << 20
	maxNameRunes = 255

	errFilesTooLarge = refusal("over the limit of 20 files with 20 MiB")
)

// file is a file in Slack.
type file struct {
	Name        string `json:"name"`
	Title       string `json:"title"`
	Size        int    `json:"size"`
	IsExternal  bool   `json:"is_external"`
	URL         string `json:"url_private"`
	DownloadURL string `json:"url_private_download"`
}

// downloads fetches the files of one question and its thread, and remembers those that it has to leave out.
type downloads struct {
	bot         *Bot
	attachments []*v1.Attachment
	bytes       int
	omitted     []string
	lostEarlier string // the name of an omitted file of an earlier message
}

// fetch adds the files of a message. The answer names those that the server cannot read, and does without them.
func (d *downloads) fetch(ctx context.Context, from content, isEarlier bool) {
	for _, pasted := range from.pasted {
		d.add(pasted, isEarlier, nil)
	}
	for _, f := range from.files {
		data, err := d.download(ctx, f)
		name := clip.Runes(cmp.Or(f.Name, f.Title, "a file"), maxNameRunes)
		d.add(&v1.Attachment{Name: name, Content: data}, isEarlier, err)
	}
}

// add takes an attachment, unless its download has failed with err, or it exceeds the limits.
func (d *downloads) add(a *v1.Attachment, isEarlier bool, err error) {
	size := len(a.GetContent()) + len(a.GetText())
	if err == nil && !d.hasRoom(size) {
		err = errFilesTooLarge
	}
	if err == nil {
		a.BestEffort, a.Current = true, !isEarlier
		d.attachments, d.bytes = append(d.attachments, a), d.bytes+size
		return
	}

	why, isRefusal := errors.AsType[refusal](err)
	if !isRefusal {
		d.bot.cfg.Log.Warn("failed to download a file", "error", err)
		why = "the download failed"
	}
	d.omitted = append(d.omitted, a.GetName()+" ("+string(why)+")")
	if isEarlier {
		d.lostEarlier = a.GetName()
	}
}

func (d *downloads) hasRoom(size int) bool {
	return len(d.attachments) < maxFiles && d.bytes+size <= maxFileBytes
}

func (d *downloads) download(ctx context.Context, f file) ([]byte, error) {
	address := cmp.Or(f.DownloadURL, f.URL)
	switch {
	case f.IsExternal || address == "":
		return nil, refusal("Slack does not have its content")
	case !d.hasRoom(f.Size):
		return nil, errFilesTooLarge
	case !d.bot.hasScope("files:read"): // Slack would send its sign-in page in place of the file
		return nil, refusal("I lack the scope files:read")
	}

	// The library sends the token only to Slack's own hosts.
	var body boundedBuffer
	err := d.bot.retry(ctx, func() error {
		body = boundedBuffer{limit: maxFileBytes - d.bytes}
		return d.bot.slack.GetFileContext(ctx, address, &body)
	})
	return body.data, err
}

// forRequest returns the attachments of the question. Earlier answers may quote a file that is gone by now, so the
// server must still learn that the thread has one, or it would log the answer for reviewers.
func (d *downloads) forRequest() []*v1.Attachment {
	if len(d.attachments) == 0 && d.lostEarlier != "" {
		return []*v1.Attachment{{Name: d.lostEarlier, BestEffort: true}}
	}
	return d.attachments
}

func (d *downloads) describeOmitted() string {
	if len(d.omitted) == 0 {
		return ""
	}
	return "I did not read " + strings.Join(d.omitted, ", ") + "."
}

type boundedBuffer struct {
	data  []byte
	limit int
}

// Write implements io.Writer.
func (b *boundedBuffer) Write(p []byte) (int, error) {
	if len(b.data)+len(p) > b.limit {
		return 0, errFilesTooLarge
	}
	b.data = append(b.data, p...)
	return len(p), nil
}
