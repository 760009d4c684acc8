package transcribe

import (
	"context"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/pipeline/transcript"
)

// Runner runs a program in a sandbox.
type Runner interface {
	Run(ctx context.Context, p sandbox.Program) ([]byte, error)
}

// demuxers are the container formats that ffmpeg may read. None of them is a playlist.
const demuxers = "aac,aiff,amr,asf,avi,caf,flac,flv,matroska,mov,mp3,mpeg,ogg,wav"

const (
	// measureTime is the CPU time for reading all packets of a recording without decoding them.
	measureTime = time.Minute
	// minDecodeSpeed is the seconds of sound that must be decoded in a CPU second. Common codecs reach several hundred.
	minDecodeSpeed = 50
	// maxProgressBytes bounds ffmpeg's progress reports, two a second.
	maxProgressBytes = 1 << 20
	// signalStatus is ffmpeg's exit status after SIGTERM or SIGINT.
	signalStatus = 255
)

// errNoSound is the result of reading a file that has no audio track.
var errNoSound = errors.New("transcribe: no audio track")

// input is the sound of a recording that ffmpeg reads.
type input struct {
	open        transcript.Opener
	track       int  // among the audio tracks, from 0
	leftChannel bool // instead of a mix of all channels
}

// ffmpeg reads the audio tracks of recordings.
type ffmpeg struct {
	runner  Runner
	program string // a path, or a name to find in PATH
}

// path finds the program. It is looked up for each run, so installing it needs no restart.
func (f ffmpeg) path() (string, error) {
	path, err := exec.LookPath(f.program)
	if err != nil {
		return "", failure(ReasonNoFFmpeg, err,
			"recordings need ffmpeg, which is not installed on the server; "+
				"ask an operator to install it or to set transcription.ffmpeg, and reprocess the document")
	}
	return path, nil
}

// measure returns the length of the first track by its timestamps. It stops reading at limit.
func (f ffmpeg) measure(ctx context.Context, open transcript.Opener, limit time.Duration) (time.Duration, error) {
	progress, err := f.run(ctx, input{open: open}, sandbox.Program{
		Args: []string{
			"-c", "copy",
			"-t", strconv.Itoa(int(limit.Seconds())),
			"-progress", "pipe:1",
			"-f", "null", "-",
		},
		CPUTime: measureTime,
		Output:  maxProgressBytes,
	})
	if err != nil {
		return 0, err
	}

	var length time.Duration
	for line := range strings.Lines(string(progress)) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "out_time_us="); ok {
			microseconds, _ := strconv.ParseInt(value, 10, 64) // "N/A" before the first packet
			length = time.Duration(min(max(microseconds, 0), limit.Microseconds())) * time.Microsecond
		}
	}
	return length, nil
}

// hasTrack reports whether a recording has an audio track that ffmpeg can read.
func (f ffmpeg) hasTrack(ctx context.Context, in input) (bool, error) {
	_, err := f.run(ctx, in, sandbox.Program{
		Args:    []string{"-c", "copy", "-t", "0", "-f", "null", "-"},
		CPUTime: measureTime,
		Output:  maxProgressBytes,
	})
	if isUnreadable(err) {
		return false, nil
	}
	return err == nil, err
}

// isUnreadable reports whether a track is missing, damaged, or has a codec that ffmpeg lacks.
func isUnreadable(err error) bool {
	e, ok := errors.AsType[*pipeline.Error](err)
	return errors.Is(err, errNoSound) || ok && e.Reason == parse.ReasonMalformed
}

// decode writes the sound, of about the given length, as 16-bit mono samples.
func (f ffmpeg) decode(ctx context.Context, in input, length time.Duration, samples io.Writer) error {
	// Fill a late start and gaps with silence, so that a sample's position is its time in a player.
	filters := "aresample=" + strconv.Itoa(sampleRate) + ":async=1:first_pts=0"
	if in.leftChannel {
		filters = "pan=mono|c0=c0," + filters
	}

	_, err := f.run(ctx, in, sandbox.Program{
		Args:    []string{"-af", filters, "-ac", "1", "-f", "s16le", "pipe:1"},
		Stdout:  samples,
		CPUTime: measureTime + length/minDecodeSpeed,
	})
	return err
}

// run runs ffmpeg on a recording. The arguments of the program are those for its output.
func (f ffmpeg) run(ctx context.Context, in input, program sandbox.Program) ([]byte, error) {
	// A signal that arrives while ffmpeg opens its input makes it fail as for a damaged file. So a failure before any
	// output counts only if it happens again.
	output := &watchedWriter{writer: program.Stdout}
	if program.Stdout != nil {
		program.Stdout = output
	}

	out, err := f.runOnce(ctx, in, program)
	if isUnreadable(err) && !output.isUsed {
		return f.runOnce(ctx, in, program)
	}
	return out, err
}

func (f ffmpeg) runOnce(ctx context.Context, in input, program sandbox.Program) ([]byte, error) {
	path, err := f.path()
	if err != nil {
		return nil, err
	}

	body, err := openForStreaming(in.open)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()

	source := &checkedReader{reader: body}
	program.Stdin = source
	program.SignalStatus = signalStatus
	program.Args = slices.Concat([]string{
		path, "-nostdin", "-nostats", "-loglevel", "error",
		"-threads", "1", "-filter_threads", "1",
		"-protocol_whitelist", "pipe",
		"-format_whitelist", demuxers,
		"-i", "pipe:0",
		"-map", "0:a:" + strconv.Itoa(in.track),
	}, program.Args)

	out, err := f.runner.Run(ctx, program)
	if source.err != nil { // to ffmpeg, that looked like the end of the file
		return nil, source.err
	}
	if err != nil {
		return nil, f.explain(ctx, path, err)
	}
	return out, nil
}

// explain converts the error of a run into one for users.
func (f ffmpeg) explain(ctx context.Context, path string, err error) error {
	if e, ok := errors.AsType[*pipeline.Error](err); ok && e.Reason == parse.ReasonTimeout {
		slow := failure(parse.ReasonTimeout, e.Err, "decoding the recording took too long; convert it to MP3")
		slow.Retryable = e.Retryable
		return slow
	}
	if !errors.Is(err, sandbox.ErrProgramFailed) {
		return err
	}

	// The exit status is the same for all failures.
	if strings.Contains(err.Error(), "matches no streams") {
		return errNoSound
	}

	version := sandbox.Program{Args: []string{path, "-version"}, CPUTime: measureTime, Output: maxProgressBytes}
	if _, broken := f.runner.Run(ctx, version); errors.Is(broken, sandbox.ErrProgramFailed) {
		return failure(ReasonNoFFmpeg, broken,
			"ffmpeg fails to start on the server; ask an operator to reinstall it, and reprocess the document")
	}

	// The cause is dropped, because it is logged and ffmpeg may have quoted the file.
	return failure(parse.ReasonMalformed, nil,
		"the recording is damaged, copy-protected or in an unsupported format; export it again, for example as MP3")
}

// checkedReader remembers the first error other than io.EOF.
type checkedReader struct {
	reader io.Reader
	err    error
}

// Read implements io.Reader.
func (r *checkedReader) Read(p []byte) (int, error) {
	n, err := r.reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) && r.err == nil {
		r.err = err
	}
	return n, err
}

// watchedWriter remembers whether it was written to.
type watchedWriter struct {
	writer io.Writer
	isUsed bool
}

// Write implements io.Writer.
func (w *watchedWriter) Write(p []byte) (int, error) {
	w.isUsed = true
	return w.writer.Write(p)
}
