package search

import (
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// singleFound passes on an answer with one found message, from which scripts resolve all citations. A second search can
// add hits after the first statements, so those wait until the hits are final.
type singleFound struct {
	show func(*granaryv1.AskResponse) error
	held []*granaryv1.AskResponse // starting with the found message
}

func (f *singleFound) add(m *granaryv1.AskResponse) error {
	isHolding := len(f.held) > 0

	switch {
	case isHolding && m.GetFound() != nil: // the earlier hits keep their positions
		f.held[0] = m
		return f.flush()
	case isHolding, m.GetFound().GetApplied().GetConfig().GetRetrieval().GetSecondSearch():
		f.held = append(f.held, m)
		return nil
	}
	return f.show(m)
}

// flush must follow the end of the stream, also of one that has failed.
func (f *singleFound) flush() error {
	held := f.held
	f.held = nil

	for _, m := range held {
		if err := f.show(m); err != nil {
			return err
		}
	}
	return nil
}
