package settings

import (
	"fmt"
	"reflect"
)

// setting describes one setting whose values have the type T.
type setting[T comparable] struct {
	path      string              // the group and the field, as the API names them
	field     func(*Config) **T   // its place in a layer
	effective func(*Effective) *T // its place in the resolved settings, if it has one
	builtIn   T
	check     func(T) error // nil accepts every value

	// afterFormat2 marks a setting that storage format 2 lacks. See [RetrievalConfig.WithoutNewDefaults].
	afterFormat2 bool
}

// descriptor is a [setting] of any type.
type descriptor interface {
	name() string
	get(c *Config) (value any, isSet bool)
	set(c *Config, value any)
	copy(dst, src *Config)
	validate(c *Config) error
	setBuiltIn(c *Config)
	unsetNewDefault(c *Config)
	resolve(all *layers, e *Effective) Layer
	setEffective(c *Config, e *Effective)
}

func (s *setting[T]) name() string { return s.path }

func (s *setting[T]) get(c *Config) (value any, isSet bool) {
	if v := *s.field(c); v != nil {
		return *v, true
	}
	return nil, false
}

func (s *setting[T]) set(c *Config, value any) {
	converted := reflect.ValueOf(value).Convert(reflect.TypeFor[T]())
	*s.field(c) = new(converted.Interface().(T))
}

func (s *setting[T]) copy(dst, src *Config) { *s.field(dst) = *s.field(src) }

func (s *setting[T]) validate(c *Config) error {
	value := *s.field(c)
	if value == nil || s.check == nil {
		return nil
	}
	return s.check(*value)
}

func (s *setting[T]) setBuiltIn(c *Config) { *s.field(c) = new(s.builtIn) }

func (s *setting[T]) unsetNewDefault(c *Config) {
	if s.afterFormat2 && equal(*s.field(c), &s.builtIn) {
		*s.field(c) = nil
	}
}

// resolve stores the value of the strongest layer that sets it in e, and returns that layer.
func (s *setting[T]) resolve(all *layers, e *Effective) Layer {
	for layer := LayerCall; layer >= LayerBuiltIn; layer-- {
		if value := *s.field(&all[layer-LayerBuiltIn]); value != nil {
			*s.effective(e) = *value
			return layer
		}
	}
	return 0
}

// setEffective makes c point to the value in e.
func (s *setting[T]) setEffective(c *Config, e *Effective) { *s.field(c) = s.effective(e) }

// between returns a check that accepts the values from low to high. It rejects NaN.
func between[T ~int | ~uint8 | ~float64](low, high T) func(T) error {
	return func(value T) error {
		if value >= low && value <= high {
			return nil
		}
		return fmt.Errorf("%v is out of range: must be between %v and %v", value, low, high)
	}
}
