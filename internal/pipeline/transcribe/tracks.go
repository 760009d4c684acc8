package transcribe

import (
	"cmp"
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/pipeline/transcript"
)

// maxTracks bounds the search for sound. OBS Studio writes up to six audio tracks.
const maxTracks = 6

// decodedTrack is the sound of one audio track in a temporary file. Its zero value is silence.
type decodedTrack struct {
	sound
	file  *sandbox.Scratch
	track int // from 1, or 0 if the recording has no other
}

func (d decodedTrack) remove() {
	if d.file != nil {
		_ = d.file.Remove() // the next start removes leftovers
	}
}

// decodeAudible decodes the first audio track that is not silent. Screen recorders write the computer's sound and the
// microphone to separate tracks. Tracks are not mixed, because they may also be translations of each other.
func (t *Transcriber) decodeAudible(
	ctx context.Context,
	open transcript.Opener,
	length time.Duration,
) (decodedTrack, error) {
	for track := range maxTracks {
		hasNext, err := t.ffmpeg.hasTrack(ctx, input{open: open, track: track + 1})
		if err != nil {
			return decodedTrack{}, err
		}

		// The channels of a microphone with a miswired cable cancel out in a mix.
		for _, leftChannel := range []bool{false, true} {
			decoded, err := t.decode(ctx, input{open: open, track: track, leftChannel: leftChannel}, length)
			if track > 0 && isUnreadable(err) {
				break // phones add a track of spatial audio, in a codec of their own
			}
			if err != nil {
				return decodedTrack{}, err
			}

			if _, isAudible := decoded.nextPart(0, framesOf(t.cfg.PartTime)); isAudible {
				if hasNext || track > 0 {
					decoded.track = track + 1
				}
				return decoded, nil
			}
			decoded.remove()
		}

		if !hasNext {
			break
		}
	}
	return decodedTrack{}, nil
}

// decode decodes an input into a temporary file, which the caller removes.
func (t *Transcriber) decode(ctx context.Context, in input, length time.Duration) (decodedTrack, error) {
	file, err := sandbox.NewScratch(t.cfg.ScratchDir, "sound-*")
	if err != nil {
		return decodedTrack{}, err
	}
	decoded := decodedTrack{file: file}

	samples := &meter{file: file.Writer(), maxFrames: framesOf(t.cfg.MaxDuration + time.Second)}
	err = t.ffmpeg.decode(ctx, in, length, samples)
	err = cmp.Or(samples.err, err)
	if errors.Is(err, errTooLong) {
		err = t.tooLong()
	}
	if err != nil {
		decoded.remove()
		return decodedTrack{}, err
	}

	decoded.sound = sound{samples: file, levels: samples.levels}
	return decoded, nil
}
