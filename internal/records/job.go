package records

import (
	"bufio"
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// A server does not read an uploaded file itself. A sandbox process runs [Serve], and the server replays its output.

// MaxJobRecords bounds the records of a job, because an import remembers the id of each.
const MaxJobRecords = 250_000

// job is [Options] as a worker gets them. JSON keeps an empty role apart from one that is nil.
type job struct {
	Options
	Documents [][]byte // of Imported
}

// event is one call of a [Sink], or the error that ended them.
type event struct {
	Note    string
	Mapping *Mapping
	Failure *FileError

	// Of an [Entry].
	Line                 int
	Record               []byte
	Problem              string
	Written              map[string]string
	Percents             map[string]Percent
	Omitted, Unconverted []string
}

// EncodeJob returns the options for [Serve].
func EncodeJob(o Options) ([]byte, error) {
	j := job{Options: o}
	for _, d := range o.Imported {
		data, err := proto.Marshal(&v1.Document{Name: d.GetName(), Metadata: d.GetMetadata()})
		if err != nil {
			return nil, err
		}
		j.Documents = append(j.Documents, data)
	}
	return json.Marshal(j)
}

// Serve converts a file, and writes the outcome for [Replay]. An error means that the options or w are broken.
func Serve(ctx context.Context, options []byte, file io.Reader, w io.Writer) error {
	var j job
	if err := json.Unmarshal(options, &j); err != nil {
		return err
	}
	for _, data := range j.Documents {
		d := &v1.Document{}
		if err := proto.Unmarshal(data, d); err != nil {
			return err
		}
		j.Imported = append(j.Imported, d)
	}

	out, entries := gob.NewEncoder(w), 0
	err := Convert(ctx, j.Options, file, Sink{
		Note:  func(text string) { _ = out.Encode(event{Note: text}) }, // the next write fails too
		Begin: func(m *Mapping) error { return out.Encode(event{Mapping: m}) },
		Add: func(e Entry) error {
			entries++
			if entries > MaxJobRecords {
				return &FileError{Message: fmt.Sprintf(
					`%s has more than %d records; import it with "granary doc import"`, j.Name, MaxJobRecords)}
			}
			return out.Encode(eventOf(e))
		},
	})
	if failure, ok := errors.AsType[*FileError](err); ok {
		return out.Encode(event{Failure: failure})
	}
	return err
}

func eventOf(e Entry) event {
	out := event{
		Line:        e.Line,
		Problem:     e.Problem,
		Written:     e.Written,
		Percents:    e.Percents,
		Omitted:     e.Omitted,
		Unconverted: e.Unconverted,
	}
	if data, err := proto.Marshal(e.Record); err == nil {
		out.Record = data
	} else {
		out.Problem = errNotUTF8.Error()
	}
	return out
}

// Replay does with the output of [Serve] what [Convert] does with its file.
func Replay(ctx context.Context, r io.Reader, sink Sink) error {
	in := gob.NewDecoder(bufio.NewReader(r))
	for ctx.Err() == nil {
		var e event
		if err := in.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}

		if err := e.deliver(sink); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (e *event) deliver(sink Sink) error {
	switch {
	case e.Failure != nil:
		return e.Failure
	case e.Mapping != nil:
		return sink.Begin(e.Mapping)
	case e.Note != "":
		sink.Note(e.Note)
		return nil
	}

	entry := Entry{
		Line:        e.Line,
		Problem:     e.Problem,
		Written:     e.Written,
		Percents:    e.Percents,
		Omitted:     e.Omitted,
		Unconverted: e.Unconverted,
	}
	if e.Record != nil {
		entry.Record = &v1.Record{}
		if err := proto.Unmarshal(e.Record, entry.Record); err != nil {
			return err
		}
	}
	return sink.Add(entry)
}
