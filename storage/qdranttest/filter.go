package qdranttest

import (
	"slices"

	"github.com/google/uuid"
	qd "github.com/qdrant/go-client/qdrant"
)

// each visits the points of a collection that match a filter. do may delete them.
func (s *Server) each(name string, f *qd.Filter, do func(*collection, *point)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, err := s.find(name)
	if err != nil {
		return err
	}
	for _, p := range c.points {
		ok, err := c.match(p, f)
		if err != nil {
			return err
		}
		if ok {
			do(c, p)
		}
	}
	return nil
}

func (c *collection) match(p *point, f *qd.Filter) (bool, error) {
	if f.GetMinShould() != nil {
		return false, unsupported("min_should")
	}
	for _, must := range f.GetMust() {
		if ok, err := c.matchCondition(p, must); !ok || err != nil {
			return false, err
		}
	}
	for _, not := range f.GetMustNot() {
		if ok, err := c.matchCondition(p, not); ok || err != nil {
			return false, err
		}
	}
	for _, alternative := range f.GetShould() {
		if ok, err := c.matchCondition(p, alternative); ok || err != nil {
			return ok, err
		}
	}
	return len(f.GetShould()) == 0, nil
}

func (c *collection) matchCondition(p *point, condition *qd.Condition) (bool, error) {
	if ids := condition.GetHasId(); ids != nil {
		return slices.ContainsFunc(ids.GetHasId(), func(id *qd.PointId) bool { return id.GetUuid() == p.id }), nil
	}
	field := condition.GetField()
	value := p.payload[field.GetKey()].GetStringValue()
	if c.indexes[field.GetKey()] == qd.FieldType_FieldTypeUuid && uuid.Validate(value) != nil {
		return false, nil // a UUID index matches only UUIDs
	}
	switch m := field.GetMatch().GetMatchValue().(type) {
	case *qd.Match_Keyword:
		return value == m.Keyword, nil
	case *qd.Match_Keywords:
		return slices.Contains(m.Keywords.GetStrings(), value), nil
	}
	return false, unsupported("this condition")
}
