package answerlog

import "time"

// Policy says which entries a tenant's settings allow. An answer that is attached to feedback needs no log.
type Policy struct {
	Anonymous bool
	Named     bool
	Days      int32
}

// Retention returns how long an entry is kept.
func (p Policy) Retention() time.Duration { return time.Duration(p.Days) * 24 * time.Hour }

// Keeps reports whether an entry may exist now.
func (p Policy) Keeps(key Key) bool {
	switch {
	case time.Since(key.Time()) >= p.Retention():
		return false
	case key.Kind() == Attached:
		return true
	case key.IsNamed():
		return p.Named
	}
	return p.Anonymous
}
