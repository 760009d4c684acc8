package ingest

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"

	"granary.dev/granary/actors/offload"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/transcript"
)

// Transcriber turns recordings into transcripts, see package transcribe. Errors are *pipeline.Error.
type Transcriber interface {
	// Model identifies the settings that decide what a transcript says.
	Model() string
	// Measure returns the length of a recording, and rejects one that is too long. It calls no service.
	Measure(ctx context.Context, open transcript.Opener) (length time.Duration, hasSound bool, err error)
	// Transcribe completes a transcript, and calls save after each part.
	Transcribe(
		ctx context.Context,
		open transcript.Opener,
		length time.Duration,
		out *transcript.Transcript,
		save func() error,
	) error
}

// Transcription is a node's transcriber, and the slots that limit how many recordings it works on.
type Transcription struct {
	Transcriber
	Slots *sched.Slots
}

// transcriptKey is the key of a transcript in a source's derived text.
const transcriptKey = "transcript"

// parseFile extracts the text of a file. That of a recording is its transcript.
func (j *Job) parseFile(ctx context.Context, r ParseRequest, blob string) (*pipeline.Parsed, error) {
	body := bufio.NewReaderSize(r.Body, transcript.HeadBytes)
	head, err := body.Peek(transcript.HeadBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	r.Body = body

	mediaType := transcript.RecordingType(head)
	if mediaType == "" {
		return j.Pipeline.Parser.Parse(ctx, r)
	}

	rec := &recording{job: j, request: r, blob: blob, mediaType: mediaType}
	if isPreview := j.Doc.ID == ""; isPreview {
		return rec.preview(ctx)
	}
	return rec.parse(ctx)
}

// recording is an audio or video file that a job processes.
type recording struct {
	job       *Job
	request   ParseRequest
	blob      string
	mediaType string

	store      *derivedText
	transcript transcript.Transcript
}

const noSoundWarning = "the video has no sound"

// preview reports the length of the recording, which is what a service bills.
func (r *recording) preview(ctx context.Context) (*pipeline.Parsed, error) {
	length, hasSound, err := r.measure(ctx)
	if err != nil {
		return nil, err
	}
	if !hasSound {
		return r.withoutText(noSoundWarning), nil
	}

	return r.withoutText(fmt.Sprintf(
		"this recording of %v is transcribed when it is added; previews and estimates do not include its text",
		length.Round(time.Second),
	)), nil
}

// parse returns the transcript, after transcribing what earlier runs have not.
func (r *recording) parse(ctx context.Context) (*pipeline.Parsed, error) {
	if err := r.load(ctx); err != nil {
		return nil, err
	}

	if !r.transcript.Complete {
		length, hasSound, err := r.measure(ctx)
		if err != nil {
			return nil, err
		}
		if !hasSound {
			return r.withoutText(noSoundWarning), nil
		}

		// The service takes long, and uses no CPU of this node.
		if err := r.request.Yield(func() error { return r.transcribe(ctx, length) }); err != nil {
			return nil, err
		}
	}

	return r.text(ctx)
}

// load reads the stored transcript, which may be unfinished.
func (r *recording) load(ctx context.Context) (err error) {
	j := r.job
	if j.Pipeline.Transcription == nil && j.Doc.DerivedBlob(r.blob) == "" {
		return errNoTranscription()
	}
	if r.store, err = j.openDerived(ctx, r.blob); err != nil {
		return err
	}

	stored, _ := r.store.Get(transcriptKey)
	isValid := json.Unmarshal([]byte(stored), &r.transcript) == nil
	if service := j.Pipeline.Transcription; service != nil {
		// Only a user's request pays for another model's transcript: a new version, but no reindex or import.
		isRequested := j.Doc.Version > 1 && !j.reindexing
		if !isValid || isRequested && r.transcript.Model != service.Model() {
			r.transcript = transcript.Transcript{Model: service.Model()}
		}
	}
	return nil
}

func errNoTranscription() error {
	return core.Failf(core.ReasonUnsupported,
		"this is a recording, and the server has no transcription service; "+
			"ask an operator to set transcription.url and install ffmpeg, or add subtitles (vtt, srt) instead")
}

func (r *recording) opener(ctx context.Context) transcript.Opener {
	return func() (io.ReadCloser, error) {
		body, _, err := r.job.Pipeline.Blobs.OpenBlob(ctx, r.job.Scope.Tenant, r.blob)
		return body, err
	}
}

func (r *recording) measure(ctx context.Context) (length time.Duration, hasSound bool, err error) {
	service := r.job.Pipeline.Transcription
	if service == nil {
		return 0, false, errNoTranscription()
	}
	return service.Measure(ctx, r.opener(ctx))
}

// transcribe completes the transcript, and stores it after each part.
func (r *recording) transcribe(ctx context.Context, length time.Duration) error {
	j, service := r.job, r.job.Pipeline.Transcription
	defer j.Profile.Begin(offload.InService)()

	slot := j.newSlot(ctx, service.Slots, sched.PriorityKeywords)
	if err := slot.Take(); err != nil {
		return err
	}
	defer slot.Release()

	// A running stopwatch would take a share of the time of this node's other work.
	j.watch.stop()

	began := time.Now()
	err := service.Transcribe(ctx, r.opener(ctx), length, &r.transcript, func() error {
		data, err := json.Marshal(r.transcript)
		if err != nil {
			return err
		}
		r.store.Put(transcriptKey, string(data))

		j.reportStage(kb.StateParsing, min(1, r.transcript.Position.Seconds()/max(length.Seconds(), 1)))
		if err := r.store.Save(ctx); err != nil {
			return err
		}

		// A part is billed once it is stored, because a retry then skips it.
		sent := r.transcript.Unbilled.Milliseconds()
		j.Pipeline.OnConsumption.Record(j.Scope.Tenant, began, storeapi.MeterTranscribedMillis, sent)
		r.transcript.Unbilled = 0
		began = time.Now()
		return nil
	})
	if errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("%w: %w", storeapi.ErrFull, err)
	}
	return err
}

// text parses the transcript as subtitles, so that both get the same paragraphs, times and limits.
func (r *recording) text(ctx context.Context) (*pipeline.Parsed, error) {
	if len(r.transcript.Segments) == 0 {
		return r.withoutText(r.transcript.Warnings()...), nil
	}

	subtitles := r.transcript.VTT()
	parsed, err := r.job.Pipeline.Parser.Parse(ctx, ParseRequest{
		Tenant:    r.request.Tenant,
		MediaType: core.TypeVTT,
		Body:      bytes.NewReader(subtitles),
		Size:      int64(len(subtitles)),
		Yield:     r.request.Yield,
	})
	if err != nil {
		return nil, err
	}

	parsed.MediaType = r.mediaType
	parsed.Warnings = r.transcript.Warnings()
	return parsed, nil
}

func (r *recording) withoutText(warnings ...string) *pipeline.Parsed {
	return &pipeline.Parsed{MediaType: r.mediaType, Metadata: map[string]string{}, Warnings: warnings}
}
