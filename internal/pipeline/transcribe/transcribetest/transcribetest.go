// Package transcribetest provides a fake transcription service, and recordings that it understands.
//
// A sentence is "spoken" as a tone of its own pitch. The service finds the tones in the sound that it receives, so it
// notices what real decoding, cutting and offsets get wrong. The model's name selects the dialect of the API.
package transcribetest

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"
)

// Key is the API key that the service requires.
const Key = "sk-open-ears"

// The models, named after the services whose documentation they follow.
const (
	Whisper  = "whisper-1"                 // segments with times
	VLLM     = "openai/whisper-large-v3"   // the same, with numbers in strings
	Untimed  = "gpt-4o-transcribe"         // rejects verbose_json
	Diarized = "gpt-4o-transcribe-diarize" // has speakers, and needs a chunking strategy
)

const (
	sampleRate  = 16_000
	headerBytes = 44
	maxUpload   = 25 << 20

	// The pitch of sentence i is lowestPitch + i*pitchStep, in hertz.
	lowestPitch, pitchStep = 300, 10
	// A tone is found in windows of 20 ms that are louder than toneLevel.
	window, toneLevel = sampleRate / 50, 2000
)

// Sentence is a part of a recording.
type Sentence struct {
	At, Length time.Duration // Length must be at least a second
	Speaker    string
	Text       string
}

// Server is the fake service. Create it with [Start].
type Server struct {
	URL string // base URL, without /audio/transcriptions

	mu        sync.Mutex
	sentences []Sentence // by pitch
	billed    []time.Duration
	intercept func(answered int, w http.ResponseWriter, r *http.Request) bool
}

// Start starts a service that ends with the test.
func Start(t testing.TB) *Server {
	s := &Server{}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/audio/transcriptions", s.serve)
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)

	s.URL = server.URL + "/v1"
	return s
}

// HasFFmpeg reports whether tests can use ffmpeg, or must fail for the lack of it.
func HasFFmpeg() bool {
	_, err := exec.LookPath("ffmpeg")
	return err == nil || os.Getenv("GRANARY_TEST_REQUIRE_FFMPEG") != ""
}

// NeedFFmpeg skips a test that cannot use ffmpeg.
func NeedFFmpeg(t testing.TB) {
	t.Helper()
	if testing.Short() || !HasFFmpeg() {
		t.Skip("it needs the program ffmpeg")
	}
}

// Intercept lets f see each request first, with the number of those answered so far. It returns true if it has
// responded. Nil ends that.
func (s *Server) Intercept(f func(answered int, w http.ResponseWriter, r *http.Request) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.intercept = f
}

// Billed returns the length of each file that the service has transcribed.
func (s *Server) Billed() []time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]time.Duration(nil), s.billed...)
}

// Record returns a WAV file in which the sentences are spoken.
func (s *Server) Record(length time.Duration, sentences ...Sentence) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()

	samples := make([]byte, 2*samplesIn(length))
	for _, sentence := range sentences {
		pitch := float64(lowestPitch + pitchStep*len(s.sentences))
		s.sentences = append(s.sentences, sentence)

		tone := samples[2*samplesIn(sentence.At):]
		for i := range samplesIn(sentence.Length) {
			value := int16(8000 * math.Sin(2*math.Pi*pitch*float64(i)/sampleRate))
			binary.LittleEndian.PutUint16(tone[2*i:], uint16(value))
		}
	}
	return WAV(samples)
}

func samplesIn(d time.Duration) int { return int(d * sampleRate / time.Second) }

// WAV returns a file of 16-bit mono samples at 16 kHz.
func WAV(samples []byte) []byte {
	const format = "WAVEfmt \x10\x00\x00\x00\x01\x00\x01\x00\x80\x3e\x00\x00\x00\x7d\x00\x00\x02\x00\x10\x00data"
	file := binary.LittleEndian.AppendUint32([]byte("RIFF"), uint32(headerBytes-8+len(samples)))
	file = binary.LittleEndian.AppendUint32(append(file, format...), uint32(len(samples)))
	return append(file, samples...)
}

// Reject responds with an error in OpenAI's format.
func Reject(w http.ResponseWriter, status int, message string) {
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, `{"error": {"message": %q, "type": "invalid_request_error"}}`, message)
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	intercept, answered := s.intercept, len(s.billed)
	s.mu.Unlock()

	// Read the request first. Only then does the server notice that a client has left.
	wav, status, problem := readUpload(w, r)
	if intercept != nil && intercept(answered, w, r) {
		return
	}
	if problem != "" {
		Reject(w, status, problem)
		return
	}

	_ = json.NewEncoder(w).Encode(response(r.FormValue("model"), r.FormValue("response_format"), s.hear(wav)))
}

// readUpload returns the file of a request, or why the request is invalid.
func readUpload(w http.ResponseWriter, r *http.Request) (wav []byte, status int, problem string) {
	r.Body = http.MaxBytesReader(w, r.Body, maxUpload)
	file, header, err := r.FormFile("file")
	if err == nil {
		wav, err = io.ReadAll(file)
	}

	model, format := r.FormValue("model"), r.FormValue("response_format")
	switch {
	case r.Header.Get("Authorization") != "Bearer "+Key && r.Header.Get("Api-Key") != Key:
		return nil, http.StatusUnauthorized, "Incorrect API key provided: " + r.Header.Get("Authorization")
	case err != nil:
		return nil, http.StatusRequestEntityTooLarge, err.Error()
	case !strings.HasSuffix(header.Filename, ".wav") || string(wav) != string(WAV(wav[min(len(wav), headerBytes):])):
		return nil, http.StatusBadRequest, "Invalid file format."
	case format == "verbose_json" && (model == Untimed || model == Diarized),
		format == "diarized_json" && model != Diarized:
		return nil, http.StatusBadRequest, "This response_format is not compatible with the model."
	case model == Diarized && r.FormValue("chunking_strategy") == "":
		return nil, http.StatusBadRequest, "chunking_strategy is required for diarization models"
	}
	return wav, 0, ""
}

// hear returns the sentences in a file, with their times in it. It does not understand one that is cut off.
func (s *Server) hear(wav []byte) (heard []Sentence) {
	samples := make([]int16, (len(wav)-headerBytes)/2)
	for i := range samples {
		samples[i] = int16(binary.LittleEndian.Uint16(wav[headerBytes+2*i:]))
	}
	timeOf := func(sample int) time.Duration { return time.Duration(sample) * time.Second / sampleRate }

	s.mu.Lock()
	defer s.mu.Unlock()
	s.billed = append(s.billed, timeOf(len(samples)))

	for start := 0; start < len(samples); start += window {
		end := start
		for end+window <= len(samples) && isLoud(samples[end:end+window]) {
			end += window
		}

		if i := sentenceIndex(samples[start:end]); 0 <= i && i < len(s.sentences) {
			sentence := s.sentences[i]
			if (timeOf(end-start) - sentence.Length).Abs() > 150*time.Millisecond {
				sentence.Text = "Mumble."
			}
			sentence.At, sentence.Length = timeOf(start), timeOf(end-start)
			heard = append(heard, sentence)
		}
		start = end
	}
	return heard
}

func isLoud(samples []int16) bool {
	for _, v := range samples {
		if v > toneLevel {
			return true
		}
	}
	return false
}

// sentenceIndex measures the pitch in the middle half second of a tone. It returns -1 for a shorter one.
func sentenceIndex(tone []int16) int {
	if len(tone) < sampleRate/2 {
		return -1
	}

	middle, crossings := tone[len(tone)/2-sampleRate/4:][:sampleRate/2], 0
	for i := 1; i < len(middle); i++ {
		if (middle[i-1] < 0) != (middle[i] < 0) {
			crossings++
		}
	}
	return int(math.Round(float64(crossings-lowestPitch) / pitchStep))
}

func response(model, format string, heard []Sentence) map[string]any {
	var text string
	segments := []map[string]any{}
	for i, s := range heard {
		segment := map[string]any{
			"id":    i,
			"start": s.At.Seconds(),
			"end":   (s.At + s.Length).Seconds(),
			"text":  " " + s.Text,
		}
		switch model {
		case VLLM:
			segment["start"], segment["end"] = fmt.Sprint(segment["start"]), fmt.Sprint(segment["end"])
		case Diarized:
			segment["id"], segment["speaker"] = fmt.Sprint("seg_", i), s.Speaker
		}
		text, segments = text+" "+s.Text, append(segments, segment)
	}

	if format == "json" {
		return map[string]any{"text": text}
	}
	return map[string]any{"text": text, "language": "english", "duration": "1.0", "segments": segments}
}
