package gossip

import (
	"errors"
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// MaxMeta is how many bytes the encoded [Meta] of a node may take: memberlist's limit.
const MaxMeta = 512

// ErrMetaTooLong means that an encoded [Meta] exceeds [MaxMeta] bytes.
var ErrMetaTooLong = errors.New("gossip: addresses, roles, zone and version are too long together")

var errMeta = errors.New("gossip: invalid node metadata")

// Meta is the metadata that a node gossips about itself.
type Meta struct {
	Actors   string   // host:port for calls from other nodes
	API      string   // host:port for calls from clients
	Roles    []string // gateway, host, worker
	Zone     string
	Version  string  // of the program
	Draining bool    // it accepts no new work
	Healthy  bool    // by its own health check
	Load     float64 // 0 idle, 1 full; may be above 1. Carried as a float32
	View     int64   // version of the view that it acts on
	Format   int     // newest journal format that it supports; 0 for the first release
	Slots    int     // that it offers for the processing steps of other nodes
	HasModel bool    // it runs the downloaded embedding model of its configuration

	// Memory is the working set of its grains, and MemoryLimit what it has for that, in bytes. Both are 0 up to 0.5.0.
	Memory, MemoryLimit int64
}

// announcement is a Meta with this package's own fields.
type announcement struct {
	Meta
	started time.Time // start of the incarnation in microseconds, which orders incarnations
	leaving bool      // it is leaving gracefully
}

// Field numbers. They are part of the protocol between versions: a number is
// never reused, and a reader skips what it does not know.
const (
	fieldActors   protowire.Number = 1
	fieldAPI      protowire.Number = 2
	fieldRole     protowire.Number = 3
	fieldZone     protowire.Number = 4
	fieldVersion  protowire.Number = 5
	fieldDraining protowire.Number = 6
	fieldHealthy  protowire.Number = 7
	fieldLoad     protowire.Number = 8
	fieldView     protowire.Number = 9
	fieldStarted  protowire.Number = 10
	fieldLeaving  protowire.Number = 11
	fieldFormat   protowire.Number = 12
	fieldSlots    protowire.Number = 15

	fieldMemory      protowire.Number = 20
	fieldMemoryLimit protowire.Number = 21
	fieldHasModel    protowire.Number = 22
)

// encode returns the wire form, or [ErrMetaTooLong]. Fields that change while a node runs have a fixed size, so
// metadata that fits once always fits.
func (a announcement) encode() ([]byte, error) {
	var b []byte
	text := func(n protowire.Number, s string) {
		b = protowire.AppendString(protowire.AppendTag(b, n, protowire.BytesType), s)
	}
	flag := func(n protowire.Number, v bool) {
		b = protowire.AppendVarint(protowire.AppendTag(b, n, protowire.VarintType), protowire.EncodeBool(v))
	}
	fixed := func(n protowire.Number, v int64) {
		b = protowire.AppendFixed64(protowire.AppendTag(b, n, protowire.Fixed64Type), uint64(v))
	}
	text(fieldActors, a.Actors)
	text(fieldAPI, a.API)
	for _, role := range a.Roles {
		text(fieldRole, role)
	}
	text(fieldZone, a.Zone)
	text(fieldVersion, a.Version)
	flag(fieldDraining, a.Draining)
	flag(fieldHealthy, a.Healthy)
	b = protowire.AppendFixed32(
		protowire.AppendTag(b, fieldLoad, protowire.Fixed32Type),
		math.Float32bits(float32(a.Load)),
	)
	fixed(fieldView, a.View)
	fixed(fieldStarted, a.started.UnixMicro())
	flag(fieldLeaving, a.leaving)
	b = protowire.AppendVarint(protowire.AppendTag(b, fieldFormat, protowire.VarintType), uint64(a.Format))
	fixed(fieldSlots, int64(a.Slots))
	flag(fieldHasModel, a.HasModel)
	if a.MemoryLimit != 0 || a.Memory != 0 {
		fixed(fieldMemory, a.Memory)
		fixed(fieldMemoryLimit, a.MemoryLimit)
	}
	if len(b) > MaxMeta {
		return nil, fmt.Errorf("%w: %d bytes encoded, at most %d", ErrMetaTooLong, len(b), MaxMeta)
	}
	return b, nil
}

// decode reads the wire form of any version. It rejects more than MaxMeta bytes and keeps no reference to b.
func decode(b []byte) (announcement, error) {
	var a announcement
	if len(b) == 0 || len(b) > MaxMeta {
		return a, errMeta
	}
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return announcement{}, errMeta
		}
		b = b[n:]
		if n = a.field(num, typ, b); n < 0 {
			return announcement{}, errMeta
		}
		b = b[n:]
	}
	if a.started.IsZero() || math.IsNaN(a.Load) || math.IsInf(a.Load, 0) {
		return announcement{}, errMeta
	}
	return a, nil
}

// field decodes one field's value from the front of b. It returns its length, which is negative if it is malformed.
func (a *announcement) field(num protowire.Number, typ protowire.Type, b []byte) int {
	switch typ {
	case protowire.BytesType:
		v, n := protowire.ConsumeBytes(b)
		a.text(num, string(v))
		return n
	case protowire.VarintType:
		v, n := protowire.ConsumeVarint(b)
		if num == fieldFormat {
			a.Format = int(min(v, math.MaxInt32))
		}
		a.flag(num, protowire.DecodeBool(v))
		return n
	case protowire.Fixed32Type:
		v, n := protowire.ConsumeFixed32(b)
		if num == fieldLoad {
			a.Load = float64(math.Float32frombits(v))
		}
		return n
	case protowire.Fixed64Type:
		v, n := protowire.ConsumeFixed64(b)
		switch num {
		case fieldView:
			a.View = int64(v)
		case fieldSlots:
			a.Slots = int(min(v, math.MaxUint16))
		case fieldMemory:
			a.Memory = int64(v)
		case fieldMemoryLimit:
			a.MemoryLimit = int64(v)
		case fieldStarted:
			a.started = time.UnixMicro(int64(v))
		}
		return n
	default:
		return protowire.ConsumeFieldValue(num, typ, b)
	}
}

func (a *announcement) text(num protowire.Number, v string) {
	switch num {
	case fieldActors:
		a.Actors = v
	case fieldAPI:
		a.API = v
	case fieldRole:
		a.Roles = append(a.Roles, v)
	case fieldZone:
		a.Zone = v
	case fieldVersion:
		a.Version = v
	}
}

func (a *announcement) flag(num protowire.Number, v bool) {
	switch num {
	case fieldDraining:
		a.Draining = v
	case fieldHealthy:
		a.Healthy = v
	case fieldHasModel:
		a.HasModel = v
	case fieldLeaving:
		a.leaving = v
	}
}
