package node_test

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline/transcribe/transcribetest"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// whisperPart is the length of a part, which fits in the reduced audio context of [startWhisper].
const whisperPart = 20 * time.Second

// startWhisper starts whisper.cpp from the directory that deploy/provide.sh prepares, and returns its URL.
func startWhisper(t *testing.T) string {
	dir := os.Getenv("GRANARY_TEST_WHISPER")
	if _, err := exec.LookPath("espeak-ng"); err != nil || dir == "" {
		t.Skip("it needs espeak-ng, and whisper.cpp in GRANARY_TEST_WHISPER")
	}

	address := nodetest.FreeAddr(t)
	host, port, _ := net.SplitHostPort(address)
	// The last four options make it about ten times faster on a CPU.
	server := exec.CommandContext(t.Context(), filepath.Join(dir, "bin", "whisper-server"),
		"--model", filepath.Join(dir, "ggml-tiny.bin"), "--host", host, "--port", port,
		"--threads", "1", "--no-flash-attn", "--no-language-probabilities", "--audio-ctx", "1024")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // the test's context kills it

	nodetest.Await(t, "whisper.cpp", func() bool {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
		return err == nil && conn.Close() == nil
	})
	return "http://" + address + "/inference"
}

func pipeThrough(t *testing.T, input []byte, program string, args ...string) []byte {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdin = bytes.NewReader(input)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", program, err)
	}
	return out
}

// synthesizeMeeting returns an MP3 file of 20 minutes, and when each sentence in it starts. It is mostly silence, which
// costs the model nothing. The second passage is longer than two parts.
func synthesizeMeeting(t *testing.T) (mp3 []byte, spoken []transcribetest.Sentence) {
	const bytesPerSecond = 2 * 16_000
	samples := make([]byte, 20*60*bytesPerSecond)

	for _, passage := range []struct {
		second int
		text   string
	}{
		{7, `Good morning and welcome to the weekly meeting.
			The water pump in the basement must be replaced before winter.`},
		{290, `Our customers in France have ordered wooden chairs.
			The library will be closed on Monday morning.
			Please send the budget report to the finance team.
			The new engine uses less fuel than the old one.
			Children under twelve can visit the museum for free.
			The doctor recommends walking for an hour every day.
			Heavy rain has damaged the bridge near the station.
			Every password should be changed after the holidays.
			The kitchen needs a larger table and better lights.
			Our lawyer will read the contract again tomorrow.
			The garden looks beautiful in the early summer.
			Nobody has answered the letter from the university.`},
		{731, `The airport opens a second terminal next year.
			Fresh vegetables arrive at the market every Friday.
			The orchestra will practice in the church tonight.`},
		{1185, `Remember to lock the windows before you leave.
			Thank you very much for listening to this recording.`},
	} {
		at := passage.second * bytesPerSecond
		for line := range strings.Lines(passage.text) {
			text := strings.TrimSpace(line)
			wav := pipeThrough(t, nil, "espeak-ng", "-v", "en-us", "-s", "150", "--stdout", text)
			sound := pipeThrough(t, wav, "ffmpeg", "-i", "-", "-ar", "16000", "-f", "s16le", "-")

			spoken = append(
				spoken,
				transcribetest.Sentence{At: time.Duration(at) * time.Second / bytesPerSecond, Text: text},
			)
			at += copy(samples[at:], sound)
		}
	}
	return pipeThrough(t, transcribetest.WAV(samples), "ffmpeg", "-i", "-", "-b:a", "32k", "-f", "mp3", "-"), spoken
}

func TestCitedTimesOfRealSpeechAreWithinFiveSeconds_K8(t *testing.T) {
	testsize.Long(t)
	transcribetest.NeedFFmpeg(t)
	url, llm := startWhisper(t), llmtest.Start(t, "")
	s := nodetest.Start(t, withLLM(llm), func(c *node.Config) {
		c.Transcription = node.TranscriptionConfig{URL: url, Language: "en", PartTime: whisperPart}
	})
	s.CreateKB(t, "talks")
	mp3, spoken := synthesizeMeeting(t)

	// The model takes longer than Settle waits.
	req := &granaryv1.GetDocumentRequest{Name: uploadRecording(t, s.Clients, "meeting.mp3", mp3)}
	for range time.Tick(time.Second) {
		res, err := s.Documents.GetDocument(t.Context(), req)
		if err != nil || res.GetDocument().GetError() != nil {
			t.Fatal(res, err)
		}
		if nodetest.Terminal(res.GetDocument().GetState()) {
			break
		}
	}

	text, _ := s.Documents.GetDocumentText(t.Context(), &granaryv1.GetDocumentTextRequest{Name: req.GetName()})
	t.Log(text.GetText())
	for _, sentence := range spoken {
		off := citedStart(t, s.Clients, llm, "talks", sentence.Text) - sentence.At
		t.Logf("%+.2f s: %s", off.Seconds(), sentence.Text)
		if off.Abs() > 5*time.Second {
			t.Errorf("%q is cited %v from where it starts", sentence.Text, off)
		}
	}
}
