package wire

import (
	"encoding/json"
	"iter"
	"math"
	"regexp"
	"strings"
	"testing"

	"buf.build/gen/go/bufbuild/protovalidate/protocolbuffers/go/buf/validate"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"granary.dev/granary/internal/domain/settings"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// apiSettings iterates over the paths and fields of the API's settings.
func apiSettings() iter.Seq2[string, protoreflect.FieldDescriptor] {
	return func(yield func(string, protoreflect.FieldDescriptor) bool) {
		groups := (&granaryv1.Config{}).ProtoReflect().Descriptor().Fields()
		for i := range groups.Len() {
			fields := groups.Get(i).Message().Fields()
			for j := range fields.Len() {
				path := string(groups.Get(i).Name()) + "." + string(fields.Get(j).Name())
				convertedToWords := path == "chunking.max_tokens" || path == "chunking.overlap_tokens"
				if !convertedToWords && !yield(path, fields.Get(j)) {
					return
				}
			}
		}
	}
}

func configWith(path string, value any) *granaryv1.Config {
	c := ConfigProto(settings.Config{})
	setField(c.ProtoReflect(), path, value)
	return c
}

func rulesOf(field protoreflect.FieldDescriptor) *validate.FieldRules {
	return proto.GetExtension(field.Options(), validate.E_Field).(*validate.FieldRules)
}

func TestEverySettingOfTheAPIHasADescriptor(t *testing.T) {
	samples := map[protoreflect.Kind]any{
		protoreflect.Int32Kind:  7,
		protoreflect.EnumKind:   2,
		protoreflect.DoubleKind: 0.25,
		protoreflect.BoolKind:   true,
		protoreflect.StringKind: "text",
	}

	for path, field := range apiSettings() {
		want := configWith(path, samples[field.Kind()])
		layer := ConfigOf(want)
		if got := ConfigProto(layer); !proto.Equal(got, want) {
			t.Errorf("%s: converted there and back, %v becomes %v", path, want, got)
		}

		// A descriptor that points to another setting's field would pass the check above.
		group, name, _ := strings.Cut(path, ".")
		stored, err := json.Marshal(layer)
		if err != nil || !strings.HasPrefix(string(stored), `{"`+group+`":{"`+name+`":`) {
			t.Errorf("%s is stored as %s, %v", path, stored, err)
		}

		var updated settings.Config
		if !updated.CopyField("config."+path, &layer) || updated != layer {
			t.Errorf("an update mask cannot name %s", path)
		}
	}
}

// The gateway checks the ranges in the proto files, and the grains check those of the descriptors.
func TestDescriptorsHaveTheRangesOfTheAPI(t *testing.T) {
	for path, field := range apiSettings() {
		var valid, invalid []any
		rules := rulesOf(field)

		switch {
		case rules.GetInt32() != nil:
			low, high := rules.GetInt32().GetGte(), rules.GetInt32().GetLte()
			valid = []any{low, high}
			invalid = []any{low - 1, high + 1}
		case rules.GetDouble() != nil:
			low, high := rules.GetDouble().GetGte(), rules.GetDouble().GetLte()
			valid = []any{low, high}
			invalid = []any{math.Nextafter(low, math.Inf(-1)), math.Nextafter(high, math.Inf(1)), math.NaN()}
		case field.Kind() == protoreflect.EnumKind:
			last := field.Enum().Values().Len() - 1
			valid = []any{1, last}
			invalid = []any{0, last + 1}
		case field.Kind() == protoreflect.Int32Kind, field.Kind() == protoreflect.DoubleKind:
			t.Errorf("%s has no range in the API", path)
		}

		for _, value := range valid {
			if v := ConfigOf(configWith(path, value)).Violations(nil); v != nil {
				t.Errorf("%s = %v is valid in the API, but its descriptor reports %v", path, value, v)
			}
		}
		for _, value := range invalid {
			if ConfigOf(configWith(path, value)).Violations(nil) == nil {
				t.Errorf("%s = %v is invalid in the API, but its descriptor accepts it", path, value)
			}
		}
	}
}

func TestModelIDsFollowTheRulesOfTheAPI(t *testing.T) {
	rules := rulesOf(fieldByName((&granaryv1.EmbeddingConfig{}).ProtoReflect(), "model")).GetString()
	pattern := regexp.MustCompile(rules.GetPattern())
	maxLen := int(rules.GetMaxLen())

	ids := []string{"", strings.Repeat("m", maxLen), strings.Repeat("m", maxLen+1)}
	for c := ' '; c <= '~'; c++ {
		ids = append(ids, string(c), "m"+string(c))
	}

	for _, id := range ids {
		want := pattern.MatchString(id) && len(id) <= maxLen
		got := ConfigOf(configWith("embedding.model", id)).Violations(nil) == nil
		if got != want {
			t.Errorf("model %q: valid is %t, but %t in the API", id, got, want)
		}
	}
}
