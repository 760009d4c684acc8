package transcribe

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

const (
	sampleRate  = 16_000 // what speech models use
	sampleBytes = 2

	// A frame is the unit in which loudness is measured, and parts are cut.
	frameTime    = 100 * time.Millisecond
	frameSamples = sampleRate / int(time.Second/frameTime)
	frameBytes   = frameSamples * sampleBytes

	// silenceLevel is the mean amplitude below which a frame is silent, about -66 dBFS. It is below the noise of most
	// rooms, so that no quiet speech is lost.
	silenceLevel = 16

	// longSilence ends a part. Whisper often dates a sentence back to the start of the silence before it.
	longSilence = int(5 * time.Second / frameTime)
	// margin is the silence that a part keeps at each end.
	margin = int(300 * time.Millisecond / frameTime)
	// minSound is the least sound that can be a word. Less is a click.
	minSound = int(300 * time.Millisecond / frameTime)
	// minUpload is the length to which a part is padded. whisper.cpp ignores less than a second.
	minUpload = int(1500 * time.Millisecond / frameTime)
)

var errTooLong = errors.New("transcribe: the sound exceeds the limit")

// meter passes samples on to a file, and records the level of each frame.
type meter struct {
	file      io.Writer
	maxFrames int

	levels  []uint16
	partial []byte // of the next frame
	err     error
}

// Write implements io.Writer.
func (m *meter) Write(p []byte) (int, error) {
	m.partial = append(m.partial, p...)
	whole := len(m.partial) - len(m.partial)%frameBytes
	for frame := range slices.Chunk(m.partial[:whole], frameBytes) {
		m.levels = append(m.levels, meanAmplitude(frame))
	}

	if len(m.levels) > m.maxFrames {
		m.err = errTooLong
	} else {
		_, m.err = m.file.Write(m.partial[:whole])
	}
	if m.err != nil {
		return 0, m.err
	}

	m.partial = append(m.partial[:0], m.partial[whole:]...)
	return len(p), nil
}

func meanAmplitude(frame []byte) uint16 {
	sum := 0
	for i := 0; i < len(frame); i += sampleBytes {
		sample := int(int16(binary.LittleEndian.Uint16(frame[i:])))
		sum += max(sample, -sample)
	}
	return uint16(sum / frameSamples)
}

// sound is a decoded recording.
type sound struct {
	samples io.ReaderAt
	levels  []uint16 // of each frame
}

// part is the range of frames that one request transcribes.
type part struct{ start, end int }

func framesOf(d time.Duration) int { return int(d / frameTime) }

func timeOf(frames int) time.Duration { return time.Duration(frames) * frameTime }

func (s sound) isSilent(frame int) bool { return s.levels[frame] < silenceLevel }

// firstSound returns the first frame in [from, to) that is not silent, or to.
func (s sound) firstSound(from, to int) int {
	for from < to && s.isSilent(from) {
		from++
	}
	return from
}

// nextPart returns the first part at or after a frame. It reports false if only silence is left.
func (s sound) nextPart(from, maxFrames int) (part, bool) {
	for {
		first := s.firstSound(from, len(s.levels))
		if first >= len(s.levels) {
			return part{}, false
		}

		start := max(from, first-margin)
		p := part{start, s.partEnd(start, maxFrames)}
		if s.countSound(p) >= minSound {
			return p, true
		}
		from = p.end
	}
}

// partEnd ends a part at a long silence, or else at the best pause near its maximum length.
func (s sound) partEnd(start, maxFrames int) int {
	limit := min(start+maxFrames, len(s.levels))
	afterSound := start
	for frame := start; frame < limit && frame-afterSound < longSilence; frame++ {
		if !s.isSilent(frame) {
			afterSound = frame + 1
		}
	}

	if limit == len(s.levels) || limit-afterSound >= margin {
		return min(afterSound+margin, limit)
	}
	return s.quietest(limit-maxFrames/4, limit)
}

// quietest returns the middle of the quietest stretch in [from, to). The stretch is longer than the gaps within words.
func (s sound) quietest(from, to int) int {
	const stretch = 4
	best, bestSum := to, -1
	for at := from; at+stretch <= to; at++ {
		sum := 0
		for _, level := range s.levels[at : at+stretch] {
			sum += int(level)
		}
		if bestSum < 0 || sum <= bestSum {
			best, bestSum = at+stretch/2, sum
		}
	}
	return best
}

func (s sound) countSound(p part) (frames int) {
	for frame := p.start; frame < p.end; frame++ {
		if !s.isSilent(frame) {
			frames++
		}
	}
	return frames
}

// wav returns a part as a WAV file, which every service reads. A minute has 1.9 MB.
func (s sound) wav(p part) ([]byte, error) {
	file := silentWAV(max(p.end-p.start, minUpload))
	samples := file[wavHeaderBytes:][:(p.end-p.start)*frameBytes]
	if _, err := s.samples.ReadAt(samples, int64(p.start)*int64(frameBytes)); err != nil {
		return nil, fmt.Errorf("read decoded sound: %w", err)
	}
	return file, nil
}

const wavHeaderBytes = 44

// silentWAV returns a WAV file with the given number of frames.
func silentWAV(frames int) []byte {
	const formatBytes, pcm, channels = 16, 1, 1
	le, size := binary.LittleEndian, frames*frameBytes

	file := append(make([]byte, 0, wavHeaderBytes+size), "RIFF"...)
	file = le.AppendUint32(file, uint32(wavHeaderBytes-8+size))
	file = append(file, "WAVEfmt "...)
	file = le.AppendUint32(file, formatBytes)
	file = le.AppendUint16(file, pcm)
	file = le.AppendUint16(file, channels)
	file = le.AppendUint32(file, sampleRate)
	file = le.AppendUint32(file, sampleRate*sampleBytes)
	file = le.AppendUint16(file, sampleBytes)
	file = le.AppendUint16(file, 8*sampleBytes)
	file = append(file, "data"...)
	file = le.AppendUint32(file, uint32(size))
	return file[:wavHeaderBytes+size]
}
