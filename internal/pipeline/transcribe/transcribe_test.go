package transcribe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"go.uber.org/goleak"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/pipeline/service"
	fake "granary.dev/granary/internal/pipeline/transcribe/transcribetest"
	"granary.dev/granary/internal/pipeline/transcript"
)

const testKey = service.Secret(fake.Key)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "parse-worker" {
		if err := sandbox.WorkerMain(context.Background(), os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	goleak.VerifyTestMain(m)
}

// testEnv is a transcriber with the real ffmpeg in the real sandbox, and a fake service.
type testEnv struct {
	*Transcriber
	t       *testing.T
	service *fake.Server
}

func newTestEnv(t *testing.T, edit ...func(*Config)) *testEnv {
	t.Helper()
	fake.NeedFFmpeg(t)
	pool, err := sandbox.NewPool(sandbox.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pool.Close() })

	service := fake.Start(t)
	cfg := Config{
		URL:         service.URL,
		Model:       fake.Whisper,
		Key:         testKey,
		PartTime:    DefaultPartTime,
		Timeout:     DefaultTimeout,
		MaxDuration: DefaultMaxDuration,
		Runner:      pool,
		FFmpeg:      "ffmpeg",
		ScratchDir:  t.TempDir(),
	}
	for _, e := range edit {
		e(&cfg)
	}

	transcriber, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(transcriber.Close)
	return &testEnv{transcriber, t, service}
}

func openerOf(file []byte) transcript.Opener {
	return func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(file)), nil }
}

// resume measures a file and completes its transcript. No temporary file may remain.
func (env *testEnv) resume(file []byte, out *transcript.Transcript) error {
	length, _, err := env.Measure(env.t.Context(), openerOf(file))
	if err == nil {
		err = env.Transcribe(env.t.Context(), openerOf(file), length, out, func() error { return nil })
	}
	if left, _ := os.ReadDir(env.cfg.ScratchDir); len(left) > 0 {
		env.t.Errorf("temporary files remain: %v", left)
	}
	return err
}

func (env *testEnv) transcribe(file []byte) *transcript.Transcript {
	env.t.Helper()
	out := &transcript.Transcript{}
	if err := env.resume(file, out); err != nil || !out.Complete {
		env.t.Fatalf("%+v, %v", out, err)
	}
	return out
}

// talk returns sentences of three seconds, one every four seconds from the first on.
func talk(n int) (sentences []fake.Sentence) {
	for i := range n {
		sentences = append(sentences, fake.Sentence{
			At:      time.Duration(1+4*i) * time.Second,
			Length:  3 * time.Second,
			Speaker: string(rune('A' + i%2)),
			Text:    fmt.Sprintf("This is sentence %d.", i),
		})
	}
	return sentences
}

func expectSpoken(t *testing.T, got *transcript.Transcript, want []fake.Sentence) {
	t.Helper()
	if len(got.Segments) != len(want) {
		t.Fatalf("%d segments, want %d: %+v", len(got.Segments), len(want), got.Segments)
	}

	const tolerance = 300 * time.Millisecond
	for i, s := range got.Segments {
		w := want[i]
		if s.Text != w.Text || (s.Start-w.At).Abs() > tolerance || (s.End-w.At-w.Length).Abs() > tolerance {
			t.Errorf("got %+v, want %+v", s, w)
		}
	}
}

// convert runs ffmpeg outside the sandbox on a file, and returns the file that it writes under a name.
func convert(t *testing.T, input []byte, name, args string) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	cmd := exec.CommandContext(t.Context(), "ffmpeg", append(strings.Fields("-v error "+args), path)...)
	cmd.Stdin = bytes.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("ffmpeg %s: %v: %s", args, err, out)
	}

	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func TestALongRecordingIsCutBetweenSentencesAndKeepsItsTimes_K8(t *testing.T) {
	env, spoken := newTestEnv(t), talk(299)

	out := env.transcribe(env.service.Record(20*time.Minute, spoken...))

	expectSpoken(t, out, spoken)
	if billed := env.service.Billed(); len(billed) < 4 || len(billed) > 6 || slices.Max(billed) > DefaultPartTime {
		t.Errorf("parts: %v", billed)
	}
}

// picture is a second input with noise, so that a video is larger than ffmpeg's buffers.
const picture = "-f lavfi -i nullsrc=s=64x64:r=10:d=10,geq=random(1)*255:128:128 "

func TestCommonFormatsAreDetectedAndRead_K8(t *testing.T) {
	env, spoken := newTestEnv(t), talk(2)
	wav := env.service.Record(10*time.Second, spoken...)

	for _, c := range []struct{ name, args, mediaType string }{
		{"a.mp3", "-i -", "audio/mpeg"},
		{"untagged.mp3", "-i - -id3v2_version 0", "audio/mpeg"},
		{"a.m4a", "-i - -ac 2 -ar 44100", "audio/mp4"},
		{"a.opus", "-i -", "audio/ogg"},
		{"a.flac", "-i -", "audio/flac"},
		{"a.wma", "-i -", "video/x-ms-asf"},
		{"index-last.mp4", "-i - " + picture + "-c:v mpeg4 -q:v 1", "video/mp4"},
		{"index-first.mov", "-i - " + picture + "-c:v mpeg4 -q:v 1 -movflags faststart", "video/quicktime"},
		{"a.webm", "-i -", "video/webm"},
		{"without-duration.webm", "-i - -live 1", "video/webm"},
	} {
		t.Run(c.name, func(t *testing.T) {
			file := convert(t, wav, c.name, c.args)
			if got := transcript.RecordingType(file[:transcript.HeadBytes]); got != c.mediaType {
				t.Errorf("detected as %q", got)
			}
			expectSpoken(t, env.transcribe(file), spoken)
		})
	}
}

func TestSoundThatStartsAfterThePictureHasTheTimesOfTheVideo_K8(t *testing.T) {
	env, spoken := newTestEnv(t), talk(1)
	file := convert(t, env.service.Record(5*time.Second, spoken...), "a.mkv", picture+"-itsoffset 4 -i - -c:v mpeg4")

	spoken[0].At += 4 * time.Second
	expectSpoken(t, env.transcribe(file), spoken)
}

func TestTheFirstTrackWithSoundIsTranscribed_K8(t *testing.T) {
	env, spoken := newTestEnv(t), talk(1)
	wav := env.service.Record(5*time.Second, spoken...)

	const twoInputs = "-i - -f lavfi -i anullsrc=d=5:r=16000 -c:a pcm_s16le "
	for _, c := range []struct{ name, args, warning string }{
		{"silent first track", twoInputs + "-map 1 -map 0", "only track 2"},
		{"silent second track", twoInputs + "-map 0 -map 1", "only track 1"},
		{"channels that cancel out", "-i - -af pan=stereo|c0=c0|c1=-1*c0 -c:a pcm_s16le", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			out := env.transcribe(convert(t, wav, "a.mkv", c.args))

			expectSpoken(t, out, spoken)
			warnings := strings.Join(out.Warnings(), "; ")
			if !strings.Contains(warnings, c.warning) || (warnings == "") != (c.warning == "") {
				t.Errorf("warnings: %q", warnings)
			}
		})
	}
}

func TestATruncatedRecordingHasAWarning_K8(t *testing.T) {
	env := newTestEnv(t)
	wav := env.service.Record(20*time.Second, talk(2)...)

	for _, name := range []string{"a.wav", "a.mp3", "a.m4a", "a.mkv", "a.ogg", "a.flac"} {
		file := convert(t, wav, name, "-i - -movflags +faststart")
		for size, want := range map[int]bool{len(file): false, len(file) * 4 / 5: true} {
			warnings := strings.Join(env.transcribe(file[:size]).Warnings(), "; ")
			if strings.Contains(warnings, "truncated") != want {
				t.Errorf("%d of %d bytes of %s: warnings %q", size, len(file), name, warnings)
			}
		}
	}
}

func TestAnMP3AfterPaddingIsRead_K8(t *testing.T) {
	env, spoken := newTestEnv(t), talk(1)
	mp3 := convert(t, env.service.Record(5*time.Second, spoken...), "a.mp3", "-i - -id3v2_version 0")
	file := append(make([]byte, 600), mp3...)

	if got := transcript.RecordingType(file[:transcript.HeadBytes]); got != "audio/mpeg" {
		t.Errorf("detected as %q", got)
	}
	expectSpoken(t, env.transcribe(file), spoken)
}

func TestAPhraseThatWhisperLoopsOnIsCutShort_K8(t *testing.T) {
	env := newTestEnv(t)
	env.service.Intercept(func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		loop := strings.Repeat(`{"start": 1, "end": 2, "text": " Thanks."},`, 50)
		_, _ = io.WriteString(w, `{"segments": [`+loop+`
			{"start": 2, "end": 3, "text": " Rye."}, {"start": 3, "end": 4, "text": " Thanks."}]}`)
		return true
	})

	var got []string
	for _, s := range env.transcribe(env.service.Record(5*time.Second, talk(1)...)).Segments {
		got = append(got, s.Text)
	}
	if strings.Join(got, " ") != "Thanks. Thanks. Thanks. Rye. Thanks." {
		t.Errorf("got %q", got)
	}
}

func TestSilenceIsNotSentToTheService_K8(t *testing.T) {
	env := newTestEnv(t)
	if out := env.transcribe(env.service.Record(time.Minute)); out.Parts != 0 || len(out.Warnings()) != 1 {
		t.Errorf("%+v", out)
	}

	spoken := talk(2)
	spoken[1].At = 50 * time.Second
	expectSpoken(t, env.transcribe(env.service.Record(time.Minute, spoken...)), spoken)
	if billed := env.service.Billed(); len(billed) != 2 || slices.Max(billed) > 4*time.Second {
		t.Errorf("billed for %v", billed)
	}

	mute := convert(t, nil, "mute.mp4", picture+"-c:v mpeg4")
	if _, hasSound, err := env.Measure(t.Context(), openerOf(mute)); hasSound || err != nil {
		t.Errorf("a video without sound: %t, %v", hasSound, err)
	}
}

func TestTheDialectsOfTheAPIAreUnderstood_K8(t *testing.T) {
	start := func(model string) (*testEnv, *transcript.Transcript) {
		env := newTestEnv(t, func(c *Config) { c.Model, c.PartTime = model, 40*time.Second })
		return env, env.transcribe(env.service.Record(time.Minute, talk(14)...))
	}

	_, out := start(fake.VLLM)
	expectSpoken(t, out, talk(14))

	_, out = start(fake.Diarized)
	expectSpoken(t, out, talk(14))
	if first, last := out.Segments[0].Speaker, out.Segments[13].Speaker; first != "Speaker A" ||
		last != "Speaker B (part 2)" {
		t.Errorf("speakers %q and %q", first, last)
	}

	env, out := start(fake.Untimed)
	if !out.Untimed || slices.Max(env.service.Billed()) > untimedPartTime ||
		strings.Count(string(out.VTT()), "sentence") != 14 {
		t.Errorf("%+v in parts of %v", out, env.service.Billed())
	}

	azure := newTestEnv(t, func(c *Config) { c.URL += "/audio/transcriptions?api-version=2024-06-01" })
	azure.service.Intercept(func(_ int, _ http.ResponseWriter, r *http.Request) bool {
		if r.Header.Get("Api-Key") != fake.Key || r.URL.RawQuery == "" {
			t.Errorf("a request to Azure: %s %v", r.URL, r.Header)
		}
		return false
	})
	if timed, err := azure.CheckService(t.Context()); !timed || err != nil {
		t.Errorf("%t, %v", timed, err)
	}
}

func TestTheHabitsOfWhisperAreCorrected_K8(t *testing.T) {
	env := newTestEnv(t)
	env.service.Intercept(func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		_, _ = io.WriteString(w, `{"text": "", "segments": [
			{"start": 0, "end": 2, "text": " The mill"}, {"start": 2, "end": 3.3, "text": "stone turns."},
			{"start": 3.3, "end": 30, "text": " It grinds rye."}, {"start": 30, "end": 40, "text": " [BLANK_AUDIO]"}]}`)
		return true
	})
	spoken := []fake.Sentence{
		{At: time.Second, Length: 3 * time.Second, Text: "The millstone turns."},
		{At: 8 * time.Second, Length: 2 * time.Second, Text: "It grinds rye."},
	}

	expectSpoken(t, env.transcribe(env.service.Record(10*time.Second, spoken...)), spoken)
}

func TestAFailedServiceIsNamedAndFinishedPartsAreNotRepeated_K8(t *testing.T) {
	env, spoken := newTestEnv(t, func(c *Config) { c.PartTime = MinPartTime }), talk(6)
	file, out := env.service.Record(25*time.Second, spoken...), &transcript.Transcript{}

	for status, reason := range map[int]string{
		http.StatusServiceUnavailable:    ReasonUnavailable,
		http.StatusTooManyRequests:       ReasonRateLimited,
		http.StatusUnauthorized:          ReasonUnauthorized,
		http.StatusRequestEntityTooLarge: ReasonRejected,
		http.StatusOK:                    ReasonBadResponse,
	} {
		env.service.Intercept(func(answered int, w http.ResponseWriter, _ *http.Request) bool {
			if answered > 0 {
				fake.Reject(w, status, "no luck with "+fake.Key)
			}
			return answered > 0
		})
		err := env.resume(file, out)
		if e, ok := errors.AsType[*pipeline.Error](err); !ok || e.Reason != reason || !e.Retryable {
			t.Fatalf("status %d: %v", status, err)
		}
		if strings.Contains(err.Error(), fake.Key) {
			t.Errorf("the key is in %q", err)
		}
	}

	env.service.Intercept(nil)
	if err := env.resume(file, out); err != nil || len(env.service.Billed()) != out.Parts {
		t.Errorf("%d parts, billed for %v: %v", out.Parts, env.service.Billed(), err)
	}
	expectSpoken(t, out, spoken)
}

// endless yields zeros for ever.
type endless struct{}

func (endless) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

func TestEndlessSoundIsRefusedAtTheLimit_K8(t *testing.T) {
	env := newTestEnv(t, func(c *Config) { c.MaxDuration = time.Minute })
	header := fake.WAV(nil)
	copy(header[len(header)-4:], "\xFF\xFF\xFF\xFF") // the size that streams declare
	open := func() (io.ReadCloser, error) {
		return io.NopCloser(io.MultiReader(bytes.NewReader(header), endless{})), nil
	}

	if _, _, err := env.Measure(t.Context(), open); pipeline.ReasonOf(err) != ReasonTooLong {
		t.Errorf("measuring: %v", err)
	}

	// As if its timestamps had hidden its length.
	err := env.Transcribe(t.Context(), open, time.Second, &transcript.Transcript{}, nil)
	if pipeline.ReasonOf(err) != ReasonTooLong || len(env.service.Billed()) > 0 {
		t.Errorf("decoding: %v", err)
	}
}

func TestPlaylistsAndDamagedFilesAreRefused_K8(t *testing.T) {
	env := newTestEnv(t)
	wav := env.service.Record(5*time.Second, talk(1)...)
	other := filepath.Join(t.TempDir(), "other.mp3")
	if err := os.WriteFile(other, convert(t, wav, "other.mp3", "-i -"), 0o600); err != nil {
		t.Fatal(err)
	}
	env.service.Intercept(func(int, http.ResponseWriter, *http.Request) bool {
		t.Error("the service was called")
		return false
	})

	// ffmpeg skips an ID3 tag before it detects the format, so these count as recordings.
	const tag = "ID3\x04\x00\x00\x00\x00\x00\x00"
	m4a := convert(t, wav, "a.m4a", "-i -")
	for name, file := range map[string]string{
		"concat list":      tag + "ffconcat version 1.0\nfile 'file:" + other + "'\n",
		"playlist":         tag + "#EXTM3U\n#EXT-X-TARGETDURATION:5\n#EXTINF:5,\nfile:" + other + "\n#EXT-X-ENDLIST\n",
		"without an index": string(m4a[:len(m4a)/2]),
	} {
		if err := env.resume([]byte(file), &transcript.Transcript{}); pipeline.ReasonOf(err) != parse.ReasonMalformed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestASourceThatBreaksOffIsNotTakenForAShortRecording_K8(t *testing.T) {
	env, broken := newTestEnv(t), errors.New("the store is unavailable")
	wav := env.service.Record(10*time.Second, talk(2)...)
	open := func() (io.ReadCloser, error) {
		return io.NopCloser(io.MultiReader(bytes.NewReader(wav[:len(wav)/2]), iotest.ErrReader(broken))), nil
	}

	if err := env.Transcribe(t.Context(), open, time.Minute, &transcript.Transcript{}, nil); !errors.Is(err, broken) {
		t.Error(err)
	}
}

func TestAMissingOrBrokenFFmpegIsNamed_K8(t *testing.T) {
	for _, program := range []string{filepath.Join(t.TempDir(), "ffmpeg"), "false"} {
		env := newTestEnv(t, func(c *Config) { c.FFmpeg = program })
		if err := env.CheckFFmpeg(t.Context()); pipeline.ReasonOf(err) != ReasonNoFFmpeg {
			t.Errorf("%s: %v", program, err)
		}
	}
}

// FuzzFastStart checks that moving the index neither loses nor adds bytes.
func FuzzFastStart(f *testing.F) {
	box := func(kind, content string) string {
		return "\x00\x00\x00" + string(rune(8+len(content))) + kind + content
	}
	table := box("stco", "\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x14")
	index := box("moov", box("trak", box("mdia", box("minf", box("stbl", table)))))
	f.Add([]byte(box("ftyp", "isom") + box("mdat", "sound") + index + box("free", "")))

	f.Fuzz(func(t *testing.T, file []byte) {
		body, err := openForStreaming(openerOf(file))
		if err != nil {
			t.Fatal(err)
		}
		if moved, err := io.ReadAll(body); err != nil || len(moved) != len(file) {
			t.Errorf("%d bytes of %d, %v", len(moved), len(file), err)
		}
	})
}

func TestWithoutAModelTheServiceGetsOneThatItHas_K8(t *testing.T) {
	if got := firstModel(&url.URL{Host: "api.openai.com"}); got != DefaultModel {
		t.Errorf("OpenAI gets %s", got)
	}

	service := fake.Start(t)
	transcriber, err := New(Config{URL: service.URL, Key: testKey, Language: "de", Timeout: DefaultTimeout})
	if err != nil {
		t.Fatal(err)
	}
	defer transcriber.Close()
	if timed, err := transcriber.CheckService(t.Context()); !timed || err != nil {
		t.Errorf("a service with Whisper: %t, %v", timed, err)
	}

	service.Intercept(func(_ int, w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.FormValue("model") != DefaultModel:
			fake.Reject(w, http.StatusNotFound, "The model does not exist.")
		case r.FormValue("response_format") != FormatPlain,
			r.FormValue("language") != "",
			r.FormValue("languages[]") != "de":
			fake.Reject(w, http.StatusBadRequest, "Unsupported parameter.")
		default:
			_, _ = io.WriteString(w, `{"text": ""}`)
		}
		return true
	})
	if timed, err := transcriber.CheckService(t.Context()); timed || err != nil {
		t.Errorf("a proxy for OpenAI: %t, %v", timed, err)
	}
}
