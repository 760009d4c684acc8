// Package transcribe turns audio and video files into transcripts:
//
//	source ─▶ ffmpeg ─▶ 16 kHz mono samples ─▶ parts ─▶ transcription service ─▶ segments
//
// Authority: none. The caller stores the transcript after each part, and passes it in again to resume.
//
// Invariants:
//   - ffmpeg runs in the sandbox. It reads only its standard input, so a playlist cannot make it open a file or a URL.
//   - The samples are written only to an encrypted temporary file, which is removed when the call returns.
//   - A recording above the limit is rejected before it is decoded. If its timestamps hide its length, decoding stops
//     at the limit.
//   - Silence is not sent to the service, which would bill it and might invent words for it.
package transcribe

import (
	"fmt"

	"granary.dev/granary/internal/pipeline"
)

// Reasons for failures, in addition to those of package parse.
const (
	ReasonTooLong      = "RECORDING_TOO_LONG"
	ReasonNoFFmpeg     = "FFMPEG_UNAVAILABLE"
	ReasonUnavailable  = "TRANSCRIPTION_UNAVAILABLE"
	ReasonTimeout      = "TRANSCRIPTION_TIMEOUT"
	ReasonRateLimited  = "TRANSCRIPTION_RATE_LIMITED"
	ReasonUnauthorized = "TRANSCRIPTION_UNAUTHORIZED"
	ReasonNotFound     = "TRANSCRIPTION_NOT_FOUND"
	ReasonRejected     = "TRANSCRIPTION_REJECTED"
	ReasonBadResponse  = "TRANSCRIPTION_BAD_RESPONSE"
)

// failure returns an error that a retry cannot fix.
func failure(reason string, cause error, format string, args ...any) *pipeline.Error {
	return &pipeline.Error{Stage: "parse", Reason: reason, Message: fmt.Sprintf(format, args...), Err: cause}
}
