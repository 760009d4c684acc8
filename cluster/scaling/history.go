package scaling

import (
	"encoding/binary"
	"errors"
	"math"
	"time"
)

const (
	// SampleEvery is the period of one history sample.
	SampleEvery = 5 * time.Minute
	samplesADay = int(24 * time.Hour / SampleEvery)
	// DaysKept is how many days a forecast can make use of: a year, and the week before the
	// same date.
	DaysKept = 375
)

// Sample holds a group's metrics for five minutes.
type Sample struct {
	Instances int // 0 if unknown
	Load      float64
	Latency   time.Duration
	Queue     int
}

// Day is the history of a day, in UTC.
type Day [samplesADay][groups]Sample

// History maps day numbers ([DayOf]) to days. A missing day is unknown.
type History map[int]*Day

// DayOf is the number of the day that a time belongs to.
func DayOf(t time.Time) int { return sampleOf(t) / samplesADay }

func startOf(day int) time.Time { return time.Unix(int64(day)*24*3600, 0).UTC() }

// weekdayOf returns 0 for Sunday. The Unix epoch was a Thursday.
func weekdayOf(day int) int { return (day + 4) % 7 }

// sampleOf returns the number of the sample that contains a time, counted from the Unix epoch.
func sampleOf(t time.Time) int { return int(t.Unix() / int64(SampleEvery/time.Second)) }

func (h History) sample(i int, g Group) Sample {
	if d := h[i/samplesADay]; d != nil {
		return d[i%samplesADay][g]
	}
	return Sample{}
}

// Put records a group's sample for the five minutes that contain a time.
func (h History) Put(t time.Time, g Group, s Sample) {
	i := sampleOf(t)
	day := i / samplesADay
	if h[day] == nil {
		h[day] = new(Day)
	}
	h[day][i%samplesADay][g] = s
}

// Recent returns the known samples of the hour before a time, oldest first.
func (h History) Recent(now time.Time, g Group) []Sample {
	const hour = int(time.Hour / SampleEvery)
	out := make([]Sample, 0, hour)
	for i := sampleOf(now) - hour; i < sampleOf(now); i++ {
		if s := h.sample(i, g); s.Instances > 0 {
			out = append(out, s)
		}
	}
	return out
}

// DaysNeeded returns the days of history that [Learn] reads.
func DaysNeeded(now time.Time) []int {
	var out []int
	today := DayOf(now)
	for day := today - learnDays - 7; day <= today; day++ {
		out = append(out, day)
	}
	lastYear := DayOf(now.AddDate(-1, 0, 0))
	for day := lastYear - 1 - 7; day <= lastYear+1; day++ {
		out = append(out, day)
	}
	return out
}

// Unchanged returns how long a group has had its current size, according to the last hour's samples. newest is when
// its newest node started, or zero. If the time of the change is uncertain, it assumes the latest.
func Unchanged(recent []Sample, instances int, newest, now time.Time) time.Duration {
	n := 0
	for n < len(recent) && recent[len(recent)-1-n].Instances == instances {
		n++
	}

	// A sample has the size at the end of its interval, so the change lies between two samples.
	atMost := now.Sub(now.Truncate(SampleEvery)) + time.Duration(n)*SampleEvery
	atLeast := max(0, atMost-SampleEvery)

	// A start at another time is a restart, which must not keep the group from scaling.
	hasShrunk := n < len(recent) && recent[len(recent)-1-n].Instances > instances
	if age := now.Sub(newest); !hasShrunk && age >= atLeast && age <= atMost {
		return age
	}
	return atLeast
}

// The stored form of a day: a version, and for each sample and group instances, load,
// latency in milliseconds and queue, each of a fixed size.
const (
	dayVersion  = 1
	sampleBytes = 2 + 4 + 4 + 4
)

// Encode returns the stored form.
func (d *Day) Encode() []byte {
	out := make([]byte, 1, 1+samplesADay*int(groups)*sampleBytes)
	out[0] = dayVersion
	for i := range d {
		for g := range d[i] {
			s := &d[i][g]
			out = binary.LittleEndian.AppendUint16(out, uint16(min(s.Instances, math.MaxUint16)))
			out = binary.LittleEndian.AppendUint32(out, math.Float32bits(float32(s.Load)))
			out = binary.LittleEndian.AppendUint32(out, uint32(min(s.Latency.Milliseconds(), math.MaxUint32)))
			out = binary.LittleEndian.AppendUint32(out, uint32(min(s.Queue, math.MaxUint32)))
		}
	}
	return out
}

// ErrDay means that this version cannot decode the stored day.
var ErrDay = errors.New("scaling: invalid load history record")

// DecodeDay reads the stored form.
func DecodeDay(b []byte) (*Day, error) {
	if len(b) != 1+samplesADay*int(groups)*sampleBytes || b[0] != dayVersion {
		return nil, ErrDay
	}
	b = b[1:]
	d := new(Day)
	for i := range d {
		for g := range d[i] {
			load := float64(math.Float32frombits(binary.LittleEndian.Uint32(b[2:])))
			if !(load >= 0 && load <= math.MaxUint16) {
				return nil, ErrDay
			}
			d[i][g] = Sample{
				Instances: int(binary.LittleEndian.Uint16(b)),
				Load:      load,
				Latency:   time.Duration(binary.LittleEndian.Uint32(b[6:])) * time.Millisecond,
				Queue:     int(binary.LittleEndian.Uint32(b[10:])),
			}
			b = b[sampleBytes:]
		}
	}
	return d, nil
}
