package combinations

import (
	"path/filepath"
	"time"

	"granary.dev/granary/internal/pipeline/transcribe/transcribetest"
)

func (env *testEnv) canRecord() bool { return transcribetest.HasFFmpeg() }

// addRecording adds a version of a plain document in which its text is spoken. The source has no marker, so what the
// routes and the store have of it comes from its transcript.
func (env *testEnv) addRecording() {
	e := env.newVersion(pick(env, plainIDs...))
	wav := env.server.speech.Record(2*time.Second, transcribetest.Sentence{Length: time.Second, Text: e.text.content()})

	env.check(env.admin.Documents.CreateDocument(env.Context(), upload(env.spec(e.id+".wav", e), string(wav))))
	env.putVersion(e)
}

// checkDecodedSound fails if the temporary file of a transcription remains. No background holds one.
func (env *testEnv) checkDecodedSound() {
	files, err := filepath.Glob(filepath.Join(env.server.Data, "parse", "sound-*"))
	env.check(nil, err)
	if len(files) > 0 {
		env.Fatalf("decoded sound remains in %q", files)
	}
}
