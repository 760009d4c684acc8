// Package event converts the events of knowledge bases and tenants to and from their stored form.
package event

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
)

// types has the struct type of each stored event type.
var types = func() map[string]reflect.Type {
	all := make(map[string]reflect.Type)
	for _, e := range slices.Concat(kb.Events(), tenant.Events()) {
		all[e.Type()] = reflect.TypeOf(e).Elem()
	}
	return all
}()

// Encode returns the stored form of an event.
func Encode(e kb.Event) (typ string, data []byte, err error) {
	data, err = json.Marshal(e)
	if err != nil {
		return "", nil, fmt.Errorf("event: encode %s: %w", e.Type(), err)
	}
	return e.Type(), data, nil
}

// Decode reads the stored form. An unknown type was written by a newer release and is an error, because
// guessing would lose state.
func Decode(typ string, data []byte) (kb.Event, error) {
	t, known := types[typ]
	if !known {
		return nil, fmt.Errorf("event type %q is unknown to this release", typ)
	}
	e := reflect.New(t).Interface().(kb.Event)
	if err := json.Unmarshal(data, e); err != nil {
		return nil, fmt.Errorf("event: decode %s: %w", typ, err)
	}
	return e, nil
}
