package slackbot

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/slack-go/slack"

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

// downloads fetches the files of one question and its thread, and remembers those that it has to leave out.
type downloads struct {
	bot         *Bot
	attachments []*v1.Attachment
	bytes       int
	omitted     []string
	lostEarlier string // the name of an omitted file of an earlier message
}

// fetch adds files. One that the server cannot read fails the question, unless it is from an earlier message.
func (d *downloads) fetch(ctx context.Context, files []slack.File, isEarlier bool) {
	for _, file := range files {
		name := clip.Runes(cmp.Or(file.Name, file.Title, "a file"), maxNameRunes)
		content, err := d.download(ctx, file)
		if err != nil {
			why, isRefusal := errors.AsType[refusal](err)
			if !isRefusal {
				d.bot.cfg.Log.Warn("failed to download a file", "file", file.ID, "error", err)
				why = "the download failed"
			}
			d.omitted = append(d.omitted, name+" ("+string(why)+")")
			if isEarlier {
				d.lostEarlier = name
			}
			continue
		}

		d.bytes += len(content)
		d.attachments = append(d.attachments, &v1.Attachment{Name: name, Content: content, BestEffort: isEarlier})
	}
}

func (d *downloads) download(ctx context.Context, file slack.File) ([]byte, error) {
	address := cmp.Or(file.URLPrivateDownload, file.URLPrivate)
	switch {
	case file.IsExternal || address == "":
		return nil, refusal("Slack does not have its content")
	case len(d.attachments) == maxFiles || d.bytes+file.Size > maxFileBytes:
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
