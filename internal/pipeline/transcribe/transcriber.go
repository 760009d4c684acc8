package transcribe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"granary.dev/granary/internal/pipeline/service"
	"granary.dev/granary/internal/pipeline/transcript"
)

// Defaults and bounds of a [Config].
const (
	DefaultPartTime    = 5 * time.Minute // keeps within the 2,000 tokens that OpenAI's newer models write
	MinPartTime        = 10 * time.Second
	MaxPartTime        = 12 * time.Minute // 23 MB; most services take 25
	DefaultTimeout     = 10 * time.Minute
	DefaultMaxDuration = 12 * time.Hour
)

// untimedPartTime is the length of the parts for a model that gives no times. It bounds the error of the estimates.
const untimedPartTime = 30 * time.Second

// Config configures a [Transcriber].
type Config struct {
	URL      string
	Model    string // "" chooses one that suits the service
	Key      service.Key
	Language string // ISO 639-1 code; "" lets the service detect it
	Format   string // response format; "" tries the best one for the model, and then [FormatPlain]

	PartTime    time.Duration // maximum length of the sound in one request
	Timeout     time.Duration // of one request
	MaxDuration time.Duration // of a recording

	Runner     Runner
	FFmpeg     string // a path, or a name to find in PATH
	ScratchDir string // for the decoded sound
}

// Transcriber transcribes recordings. It is safe for concurrent use.
type Transcriber struct {
	cfg    Config
	ffmpeg ffmpeg
	client *client
}

// New returns a transcriber. It contacts nothing.
func New(cfg Config) (*Transcriber, error) {
	client, err := newClient(cfg)
	if err != nil {
		return nil, err
	}
	return &Transcriber{cfg: cfg, ffmpeg: ffmpeg{runner: cfg.Runner, program: cfg.FFmpeg}, client: client}, nil
}

// Close closes idle connections.
func (t *Transcriber) Close() { t.client.http.Close() }

// Model identifies the settings that decide what a transcript says.
func (t *Transcriber) Model() string {
	return strings.Join([]string{t.client.http.Model, t.cfg.Language, t.cfg.Format}, "|")
}

// Measure returns the length of a recording without decoding it, or an error if that exceeds the limit. hasSound is
// false for a video without an audio track.
func (t *Transcriber) Measure(
	ctx context.Context,
	open transcript.Opener,
) (length time.Duration, hasSound bool, err error) {
	length, err = t.ffmpeg.measure(ctx, open, t.cfg.MaxDuration+time.Minute)
	switch {
	case errors.Is(err, errNoSound):
		return 0, false, nil
	case err != nil:
		return 0, false, err
	case length > t.cfg.MaxDuration:
		return 0, false, t.tooLong()
	}
	return length, true, nil
}

func (t *Transcriber) tooLong() error {
	return failure(ReasonTooLong, nil, "the recording is longer than %v (transcription.max_duration); split the file",
		t.cfg.MaxDuration)
}

// Transcribe completes the transcript of a recording of the measured length. It starts at the transcript's position,
// and calls save after each part and at the end.
func (t *Transcriber) Transcribe(
	ctx context.Context,
	open transcript.Opener,
	length time.Duration,
	out *transcript.Transcript,
	save func() error,
) error {
	decoded, err := t.decodeAudible(ctx, open, length)
	if err != nil {
		return err
	}
	defer decoded.remove()
	out.Track = decoded.track
	if out.Truncated, err = isTruncated(open, length); err != nil {
		return err
	}

	run := t.newRun(decoded.sound, out)
	for !out.Complete {
		if err := run.next(ctx); err != nil {
			return err
		}
		if err := save(); err != nil {
			return err
		}
	}
	return nil
}

// CheckFFmpeg has ffmpeg decode a short file.
func (t *Transcriber) CheckFFmpeg(ctx context.Context) error {
	wav := string(silentWAV(minUpload))
	open := func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(wav)), nil }
	return t.ffmpeg.decode(ctx, input{open: open}, timeOf(minUpload), io.Discard)
}

// CheckService sends the service a short silence. timed is false if it accepts only requests for plain text.
func (t *Transcriber) CheckService(ctx context.Context) (timed bool, err error) {
	run := t.newRun(sound{}, &transcript.Transcript{})
	_, err = t.client.transcribe(ctx, silentWAV(minUpload), run.model, run.format)
	if run.fallBack(err) {
		_, err = t.client.transcribe(ctx, silentWAV(minUpload), run.model, run.format)
	}
	return run.format != FormatPlain, err
}

// run is the transcription of one decoded recording.
type run struct {
	*Transcriber
	sound  sound
	out    *transcript.Transcript
	model  string
	format string
}

func (t *Transcriber) newRun(s sound, out *transcript.Transcript) *run {
	r := &run{Transcriber: t, sound: s, out: out}
	r.useModel(t.client.http.Model)
	return r
}

// useModel chooses a model, and the best format that it has.
func (r *run) useModel(model string) {
	best := FormatVerbose
	switch {
	case strings.Contains(model, "diarize"):
		best = FormatDiarized
	case isGPTTranscribe(model):
		best = FormatPlain
	}
	r.model, r.format = model, cmp.Or(r.cfg.Format, best)
}

// fallBack changes the model or the format, if an error may be the rejection of one that the operator did not choose.
func (r *run) fallBack(err error) bool {
	if r.cfg.Model == "" && r.model != DefaultModel && isUnknownModel(err) { // the service is a proxy for OpenAI
		r.useModel(DefaultModel)
		return true
	}

	if r.cfg.Format != "" || r.format == FormatPlain || !hasStatus(err, http.StatusBadRequest) {
		return false
	}
	r.format = FormatPlain
	return true
}

// next adds the next part to the transcript, and completes it if no further part has sound.
func (r *run) next(ctx context.Context) error {
	p, ok := r.nextPart()
	if !ok {
		r.out.Complete = true
		return nil
	}

	wav, err := r.sound.wav(p)
	if err != nil {
		return err
	}
	heard, err := r.client.transcribe(ctx, wav, r.model, r.format)
	if r.fallBack(err) {
		return r.next(ctx) // with a shorter part
	}
	if err != nil {
		return err
	}

	r.add(p, heard)
	_, hasMore := r.nextPart()
	r.out.Complete = !hasMore
	return nil
}

func (r *run) nextPart() (part, bool) {
	length := r.cfg.PartTime
	if r.format == FormatPlain || r.out.Untimed {
		length = min(length, untimedPartTime)
	}
	return r.sound.nextPart(max(0, framesOf(r.out.Position)), framesOf(length))
}

// add appends what the service has heard in a part, with times from the start of the recording.
func (r *run) add(p part, heard reply) {
	start, end := timeOf(p.start), timeOf(p.end)
	r.out.Parts++
	r.out.Position = end
	r.out.Unbilled += end - start

	if heard.untimed != "" {
		heard.segments = []transcript.Segment{{End: end - start, Text: heard.untimed}}
		r.out.Untimed = true
	}

	for _, s := range withoutLoops(heard.segments) {
		// Models report times beyond the end of a file.
		s.End = min(start+max(s.Start, s.End), end)
		s.Start = min(start+s.Start, end)

		// They also count the pause before a sentence as part of it.
		if first := r.sound.firstSound(framesOf(s.Start), framesOf(s.End)); first < framesOf(s.End) {
			s.Start = max(s.Start, timeOf(first))
		}

		// A service assigns labels anew for each file, so equal labels would claim that two people are one.
		if s.Speaker != "" && r.out.Parts > 1 {
			s.Speaker = fmt.Sprintf("%s (part %d)", s.Speaker, r.out.Parts)
		}
		r.out.Segments = append(r.out.Segments, s)
	}
}

// withoutLoops shortens runs of equal segments. In noise or music, Whisper can repeat a phrase to the end of a part,
// which would fill whole chunks. People repeat themselves too, so the first few stay.
func withoutLoops(segments []transcript.Segment) (kept []transcript.Segment) {
	const maxRepeats = 2

	repeats := 0
	for i, s := range segments {
		repeats++
		if i == 0 || s.Text != segments[i-1].Text || s.Speaker != segments[i-1].Speaker {
			repeats = 0
		}
		if repeats <= maxRepeats {
			kept = append(kept, s)
		}
	}
	return kept
}
