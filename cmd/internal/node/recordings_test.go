package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/webdav"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline/transcribe/transcribetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// startSpeechService starts a fake transcription service, and returns the settings for it. Parts are short.
func startSpeechService(t *testing.T) (*transcribetest.Server, func(*node.Config)) {
	transcribetest.NeedFFmpeg(t)
	service, key := transcribetest.Start(t), fileWith(t, transcribetest.Key)
	return service, func(c *node.Config) {
		c.Transcription = node.TranscriptionConfig{URL: service.URL, APIKeyFile: key, PartTime: 10 * time.Second}
	}
}

// millTour has three parts, each with two sentences.
func millTour() (sentences []transcribetest.Sentence) {
	for i, text := range []string{
		"The wheel was built in oak.",
		"A sluice feeds it from the brook.",
		"The stones come from Champagne.",
		"They are dressed every autumn.",
		"Rye needs a wider gap than wheat.",
		"The shop closes at noon.",
	} {
		at := time.Duration(1+4*i+20*(i/2)) * time.Second
		sentences = append(sentences, transcribetest.Sentence{At: at, Length: 3 * time.Second, Text: text})
	}
	return sentences
}

// uploadRecording adds a file to the knowledge base "talks", and returns its document's name.
func uploadRecording(t *testing.T, c *nodetest.Clients, name string, data []byte) string {
	t.Helper()
	stream, err := c.Documents.UploadDocument(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	spec := &granaryv1.DocumentSpec{KnowledgeBase: "talks", DocumentId: name, DisplayName: name}
	err = stream.Send(&granaryv1.UploadDocumentRequest{Part: &granaryv1.UploadDocumentRequest_Spec{Spec: spec}})
	for piece := range slices.Chunk(data, 512<<10) {
		part := &granaryv1.UploadDocumentRequest_Data{Data: piece}
		err = errors.Join(err, stream.Send(&granaryv1.UploadDocumentRequest{Part: part}))
	}

	res, closeErr := stream.CloseAndReceive()
	if err := errors.Join(closeErr, err); err != nil {
		t.Fatal(err)
	}
	return res.GetDocument().GetName()
}

// citedStart has the LLM state a sentence and cite the best hit for it, and returns the citation's start.
func citedStart(t *testing.T, c *nodetest.Clients, llm *llmtest.Server, kb, sentence string) time.Duration {
	t.Helper()
	llm.Say(strings.TrimSuffix(sentence, ".") + " [1].")
	answer, err := ask(t.Context(), c, &granaryv1.AskRequest{KnowledgeBase: kb, Question: sentence})
	if err != nil || len(answer.said) != 1 || len(answer.said[0].GetCitations()) != 1 {
		t.Fatalf("%q: %v, %v", sentence, answer.said, err)
	}
	return time.Duration(answer.said[0].GetCitations()[0].GetTime().GetStartSeconds() * float64(time.Second))
}

func TestARecordingIsPaidForOnce_K8(t *testing.T) {
	t.Parallel()
	service, withService := startSpeechService(t)
	llm := llmtest.Start(t, "")
	s := nodetest.Start(t, withService, withLLM(llm))
	s.CreateKB(t, "talks")
	wav := service.Record(70*time.Second, millTour()...)
	expectParts := func(after string, want int) {
		t.Helper()
		if billed := service.Billed(); len(billed) != want {
			t.Fatalf("after %s, the service has billed %v", after, billed)
		}
	}
	expectTimes := func(kb string) {
		t.Helper()
		for _, sentence := range millTour() {
			if got := citedStart(t, s.Clients, llm, kb, sentence.Text); (got - sentence.At).Abs() > time.Second {
				t.Errorf("%s cites %q at %v, want %v", kb, sentence.Text, got, sentence.At)
			}
		}
	}

	draft := draftOf(t, s.Clients, "talks", "plan", map[string][]byte{"short.wav": wav[:400_044]})
	estimateOf(t, s.Clients, &granaryv1.EstimateDraftRequest{Name: draft})
	preview, err := s.Drafts.PreviewDraft(
		t.Context(),
		&granaryv1.PreviewDraftRequest{Name: draft + "/sources/1"},
	)
	if warnings := preview.GetSource().GetWarnings(); len(warnings) != 1 ||
		!strings.Contains(warnings[0], "is transcribed when") {
		t.Errorf("%v, %v", preview, err)
	}
	expectParts("a preview", 0)

	// The node stops while the service works on the third part.
	stalled := make(chan struct{})
	service.Intercept(func(answered int, _ http.ResponseWriter, r *http.Request) bool {
		if answered == 2 {
			close(stalled)
			<-r.Context().Done()
		}
		return answered == 2
	})
	name := uploadRecording(t, s.Clients, "tour.wav", wav)
	<-stalled
	if found := inFiles(t, s.Data, "come from Champagne", string(wav[40_000:40_030])); len(found) > 0 {
		t.Errorf("unencrypted: %q", found)
	}
	service.Intercept(nil)
	s.Restart()

	if d := s.Settle(t, name); d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY {
		t.Fatal(d)
	}
	expectParts("a restart", 3)
	expectTimes("talks")

	if _, err := s.KBs.RebuildKnowledgeBase(
		t.Context(),
		&granaryv1.RebuildKnowledgeBaseRequest{Name: "talks", Rechunk: true},
	); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "the reindex", func() bool {
		res, _ := s.KBs.GetKnowledgeBase(t.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: "talks"})
		return slices.ContainsFunc(res.GetKnowledgeBase().GetGenerations(), func(g *granaryv1.Generation) bool {
			return g.GetNumber() == 2 && g.GetState() == granaryv1.GenerationState_GENERATION_STATE_SERVING
		})
	})
	expectTimes("talks")

	if _, err := s.Documents.ReprocessDocument(
		t.Context(),
		&granaryv1.ReprocessDocumentRequest{Name: name},
	); err != nil {
		t.Fatal(err)
	}
	s.Settle(t, name)

	exported := exportKB(t, s.Clients, "talks", granaryv1.Compression_COMPRESSION_UNSPECIFIED)
	if _, err := importKB(t, s.Clients, "copy", "", exported); err != nil {
		t.Fatal(err)
	}
	s.Settle(t, "knowledgeBases/copy/documents/tour.wav")
	expectTimes("copy")
	expectParts("a reindex, reprocessing and an import", 3)
}

func TestOnlyANewVersionIsTranscribedByANewModel_K8(t *testing.T) {
	t.Parallel()
	service, withService := startSpeechService(t)
	s := nodetest.Start(t, withService)
	s.CreateKB(t, "talks")
	name := uploadRecording(t, s.Clients, "a.wav", service.Record(5*time.Second, millTour()[0]))
	s.Settle(t, name)
	exported := exportKB(t, s.Clients, "talks", granaryv1.Compression_COMPRESSION_UNSPECIFIED)

	// The transcript serves a node without a service too.
	for _, c := range []struct {
		edit   func(*node.Config)
		billed int
	}{
		{func(*node.Config) {}, 1},
		{func(c *node.Config) { withService(c); c.Transcription.Model = transcribetest.VLLM }, 2},
	} {
		other := nodetest.Start(t, c.edit)
		if _, err := importKB(t, other.Clients, "talks", "", exported); err != nil {
			t.Fatal(err)
		}
		if d := other.Settle(t, name); d.GetChunkCount() != 1 || len(service.Billed()) != 1 {
			t.Errorf("imported as %v, billed %v", d, service.Billed())
		}

		if _, err := other.Documents.ReprocessDocument(
			t.Context(),
			&granaryv1.ReprocessDocumentRequest{Name: name},
		); err != nil {
			t.Fatal(err)
		}
		if d := other.Settle(t, name); d.GetError() != nil || len(service.Billed()) != c.billed {
			t.Errorf("reprocessed as %v, billed %v", d, service.Billed())
		}
	}
}

func TestErasingARecordingDuringItsTranscriptionLeavesNothing_K8_M4(t *testing.T) {
	t.Parallel()
	service, withService := startSpeechService(t)
	s := nodetest.Start(t, withService)
	s.CreateKB(t, "talks")
	stalled := make(chan struct{})
	service.Intercept(func(answered int, _ http.ResponseWriter, r *http.Request) bool {
		if answered == 2 {
			close(stalled)
			<-r.Context().Done()
		}
		return answered == 2
	})
	name := uploadRecording(t, s.Clients, "tour.wav", service.Record(70*time.Second, millTour()...))
	<-stalled

	if _, err := s.Documents.DeleteDocument(t.Context(), &granaryv1.DeleteDocumentRequest{Name: name}); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "the erasure", func() bool {
		return s.Metrics(t).Sum("granary_erasures_total") == 1
	})

	blobs, err := s.Store().SealedBlobs(t.Context(), "dev", "", 10)
	files, _ := os.ReadDir(filepath.Join(s.Data, "parse"))
	if err != nil || len(blobs)+len(files) > 0 {
		t.Errorf("%d blobs and the files %v remain: %v", len(blobs), files, err)
	}
}

func TestARecordingWithoutAServiceSaysWhatToSetUp_K8(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "talks")
	wav := transcribetest.WAV(noise(200_000))

	d := s.Settle(t, uploadRecording(t, s.Clients, "a.wav", wav))
	if e := d.GetError(); e.GetReason() != "UNSUPPORTED_TYPE" ||
		!strings.Contains(e.GetMessage(), "transcription.url") {
		t.Error(d)
	}

	// A player seeks with ranges.
	for _, r := range []struct{ offset, length, from, to int }{
		{70_000, 100_000, 70_000, 170_000},
		{199_000, 0, 199_000, len(wav)},
		{1 << 30, 10, 0, 0},
	} {
		req := &granaryv1.DownloadDocumentRequest{Name: d.GetName(), Offset: int64(r.offset), Length: int64(r.length)}
		stream, err := s.Documents.DownloadDocument(t.Context(), req)
		var got []byte
		var size int64
		for err == nil {
			var m *granaryv1.DownloadDocumentResponse
			m, err = stream.Receive()
			got, size = append(got, m.GetData()...), max(size, m.GetSizeBytes())
		}
		if !errors.Is(err, io.EOF) || !bytes.Equal(got, wav[r.from:r.to]) || size != int64(len(wav)) {
			t.Errorf("%+v: %d bytes of %d, %v", r, len(got), size, err)
		}
	}
}

func TestAConnectorSyncsOnlyTheRecordingsThatItsPatternsName_K8(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, name := range []string{"a.txt", "b.mp3", "c.mp4"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	share := httptest.NewServer(&webdav.Handler{FileSystem: webdav.Dir(dir), LockSystem: webdav.NewMemLS()})
	defer share.Close()
	s := nodetest.Start(t, func(c *node.Config) {
		c.Fetch.Ports = []uint16{share.Listener.Addr().(*net.TCPAddr).AddrPort().Port()}
	})

	for i, include := range [][]string{{"*"}, {"*", "*.mp3"}} {
		kb := s.CreateKB(t, fmt.Sprint("share", i)).GetName()
		created, err := s.Connectors.CreateConnector(t.Context(), &granaryv1.CreateConnectorRequest{
			Parent:      kb,
			ConnectorId: "share",
			Connector: &granaryv1.Connector{
				Type:     "webdav",
				Settings: map[string]string{"url": share.URL},
				Include:  include,
			},
		})
		name := created.GetConnector().GetName()
		if err == nil {
			_, err = s.Connectors.RunConnector(t.Context(), &granaryv1.RunConnectorRequest{Name: name})
		}
		if err != nil {
			t.Fatal(err)
		}
		nodetest.Await(t, "the run", func() bool {
			res, _ := s.Connectors.GetConnector(t.Context(), &granaryv1.GetConnectorRequest{Name: name})
			return res.GetConnector().GetLastRun().GetEndTime() != nil
		})

		list, err := s.Documents.ListDocuments(t.Context(), &granaryv1.ListDocumentsRequest{Parent: kb})
		if len(list.GetDocuments()) != 1+i {
			t.Errorf("with %q: %v, %v", include, list, err)
		}
	}
}

func TestDoctorChecksTheTranscriptionServiceAndFFmpeg_K8_O4(t *testing.T) {
	t.Parallel()
	service, _ := startSpeechService(t)
	check := func(key, more string) string {
		return runDoctor(t, nil, "--dev", "--config", fileWith(t, fmt.Sprintf(
			"data: %q\nocr: {provider: none}\ntranscription: {url: %q, api_key_file: %q, %s}",
			t.TempDir(), service.URL, fileWith(t, key), more)))
	}

	expectFindings(t, check(transcribetest.Key, ""), "ok transcription")
	expectFindings(t, check(transcribetest.Key, "model: "+transcribetest.Untimed), "warning transcription no times")

	out := check("sk-plantedkey", "ffmpeg: /nonexistent/ffmpeg")
	expectFindings(t, out, "error transcription API key", "error transcription not installed")
	if strings.Contains(out, "plantedkey") {
		t.Error("the report has the key")
	}
}
