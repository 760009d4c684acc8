package kb_test

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

func ptr[T any](v T) *T { return &v }

// full is a layer with every field set, to values that depend on n.
func full(n int) settings.Config {
	return settings.Config{
		Chunking: settings.ChunkingConfig{TargetWords: ptr(100 + n), MaxWords: ptr(200 + n), OverlapSentences: ptr(n)},
		Assistant: settings.AssistantConfig{
			Instructions:     ptr(fmt.Sprint("rule ", n)),
			Greeting:         ptr(fmt.Sprint("hello ", n)),
			StarterQuestions: ptr(fmt.Sprint("why ", n)),
			Refusal:          ptr(fmt.Sprint("sorry ", n)),
		},
		Embedding: settings.EmbeddingConfig{Model: ptr(fmt.Sprintf("model-%d", n))},
		Fields: settings.FieldsConfig{
			Searched:   ptr(fmt.Sprint("name^", n)),
			Hidden:     ptr(fmt.Sprint("cost", n)),
			NextHidden: ptr(fmt.Sprint("margin", n)),
		},
		Figures: settings.FiguresConfig{Describe: ptr(n%2 == 0), MaxDescriptions: ptr(10 + n), OCR: ptr(n%2 == 0)},
		Vision:  settings.VisionConfig{Pages: ptr(settings.VisionPages(1 + n%3)), MaxPages: ptr(20 + n)},
		Retrieval: settings.RetrievalConfig{
			Mode:                ptr(settings.SearchMode(1 + n%3)),
			TopN:                ptr(1 + n),
			KeywordWeight:       ptr(0.1 * float64(n)),
			Fusion:              ptr(settings.Fusion(1 + n%2)),
			MinScore:            ptr(0.01 * float64(n)),
			Candidates:          ptr(50 + n),
			Rerank:              ptr(n%2 == 0),
			Diversity:           ptr(0.2 * float64(n)),
			TypoTolerance:       ptr(n%2 == 1),
			Synonyms:            ptr(fmt.Sprintf("a, b%d", n)),
			MaxPerDocument:      ptr(n),
			RecencyWeight:       ptr(0.1 * float64(n)),
			RecencyHalfLifeDays: ptr(30 + n),
			DateKey:             ptr(fmt.Sprint("date", n)),
			PreferLatest:        ptr(n%2 == 1),
			DocumentBoost:       ptr(n%2 == 1),
			Research:            ptr(n%2 == 0),
			ExpandContext:       ptr(n%2 == 1),
			SecondSearch:        ptr(n%2 == 1),
			PopularityField:     ptr(fmt.Sprint("sales", n)),
			PopularityWeight:    ptr(0.1 * float64(n)),
			GroupBy:             ptr(fmt.Sprint("product", n)),
		},
	}
}

// leaves maps the mask path of every field of a layer to the field's pointer.
func leaves(c *settings.Config) map[string]reflect.Value {
	out := make(map[string]reflect.Value)
	var walk func(path string, v reflect.Value)
	walk = func(path string, v reflect.Value) {
		for i := range v.NumField() {
			name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
			if strings.HasSuffix(name, "_tokens") {
				continue // what a document notes is no setting
			}
			if f := v.Field(i); f.Kind() == reflect.Struct {
				walk(path+"."+name, f)
			} else {
				out[path+"."+name] = f
			}
		}
	}
	walk("config", reflect.ValueOf(c).Elem())
	return out
}

// effectiveLeaves omits the groups of settings that are not part of [settings.Effective].
func effectiveLeaves(c *settings.Config) map[string]reflect.Value {
	out := leaves(c)
	maps.DeleteFunc(out, func(path string, _ reflect.Value) bool {
		group := strings.Split(path, ".")[1]
		return group == "assistant" || group == "fields" || group == "figures" || group == "vision"
	})
	return out
}

func TestAMaskPathChangesItsFieldsAndClearsWhatIsUnset_C7(t *testing.T) {
	have, given := full(1), full(2)
	paths := []string{
		"config",
		"config.chunking",
		"config.embedding",
		"config.retrieval",
		"config.assistant",
		"config.fields",
		"config.figures",
		"config.vision",
	}
	for path := range leaves(&have) {
		paths = append(paths, path)
	}
	if len(paths) != 8+38 {
		t.Fatalf("%d paths: a field has no test", len(paths))
	}
	for _, path := range paths {
		for what, layer := range map[string]settings.Config{"set": given, "clear": {}} {
			env := newTestEnv(t)
			env.do(env.k.Create("uid", kb.Patch{DisplayName: "name", Description: "text", Config: have}))
			env.do(
				env.k.Update("", kb.Patch{DisplayName: "other", Description: "other", Config: layer}, []string{path}),
			)
			got, want := env.k.Config(), have
			for leaf, v := range leaves(&want) {
				if leaf == path || strings.HasPrefix(leaf, path+".") {
					v.Set(leaves(&layer)[leaf])
				}
			}
			if !reflect.DeepEqual(got, want) || env.k.ConfigVersion() != 2 || env.k.DisplayName() != "name" ||
				env.k.Description() != "text" {
				t.Errorf("%s %s: %s, wanted %s", what, path, image(t, got), image(t, want))
			}
		}
	}
}

func TestUpdateMasksTheDescriptiveFieldsAndRefusesOthers_C7(t *testing.T) {
	env := newTestEnv(t)
	env.do(env.k.Create("uid", kb.Patch{DisplayName: "name", Description: "text", Config: full(1)}))
	env.do(
		env.k.Update(
			"",
			kb.Patch{DisplayName: "new name", Description: "x", Config: settings.Config{}},
			[]string{"display_name"},
		),
	)
	env.do(
		env.k.Update(
			"",
			kb.Patch{DisplayName: "y", Description: "new text", Config: settings.Config{}},
			[]string{"description"},
		),
	)
	if env.k.DisplayName() != "new name" || env.k.Description() != "new text" ||
		!reflect.DeepEqual(env.k.Config(), full(1)) {
		t.Errorf("updated to %s", observe(t, env.k, nil))
	}
	env.do(
		env.k.Update(
			"",
			kb.Patch{DisplayName: "", Description: "", Config: settings.Config{}},
			[]string{"display_name", "description", "config.embedding"},
		),
	)
	if env.k.DisplayName() != "" || env.k.Description() != "" || env.k.Config().Embedding.Model != nil ||
		env.k.ConfigVersion() != 4 {
		t.Errorf("cleared to %s", observe(t, env.k, nil))
	}
	for _, mask := range [][]string{nil, {}, {""}, {"*"}, {"uid"}, {"config."}, {"Config"}, {"display_name", "config.chunking.words"}} {
		_, err := env.k.Update("", kb.Patch{DisplayName: "z", Description: "z", Config: settings.Config{}}, mask)
		e := refused(t, err, apierror.CodeInvalidArgument, apierror.ReasonFieldMaskInvalid)
		if len(mask) == 2 && e.Metadata["path"] != mask[1] {
			t.Errorf("the error names path %q", e.Metadata["path"])
		}
	}
}

func TestConfigurationIsRefusedOutsideItsRanges_C7(t *testing.T) {
	number := func(path string, low, high float64) (good, bad []float64) {
		step := 1.0
		if strings.HasSuffix(path, "weight") || strings.HasSuffix(path, "score") ||
			strings.HasSuffix(path, "diversity") {
			step = 1e-9
			bad = append(bad, math.NaN(), math.Inf(1), math.Inf(-1))
		}
		if low-step >= 0 || step < 1 || !strings.Contains(path, "mode") && !strings.Contains(path, "fusion") {
			bad = append(bad, low-step)
		}
		return []float64{low, high, (low + high) / 2}, append(bad, high+step)
	}
	for path, r := range map[string][2]float64{
		"config.chunking.target_words":      {20, 1000},
		"config.chunking.max_words":         {20, 2000},
		"config.chunking.overlap_sentences": {0, 5},
		"config.retrieval.mode":             {1, 3},
		"config.retrieval.top_n":            {1, 100},
		"config.retrieval.keyword_weight":   {0, 1},
		"config.retrieval.fusion":           {1, 2},
		"config.retrieval.min_score":        {0, 1},
		"config.retrieval.candidates":       {10, 1000},
		"config.retrieval.diversity":        {0, 1},
	} {
		good, bad := number(path, r[0], r[1])
		for i, x := range append(good, bad...) {
			var c settings.Config
			field := leaves(&c)[path]
			field.Set(reflect.New(field.Type().Elem()))
			field.Elem().Set(reflect.ValueOf(x).Convert(field.Type().Elem()))
			err := kb.ConfigError(c.Violations(nil))
			if i < len(good) {
				if err != nil {
					t.Errorf("%s = %v: %v", path, x, err)
				}
				continue
			}
			e := refused(t, err, apierror.CodeInvalidArgument, apierror.ReasonConfigInvalid)
			if len(e.Fields) != 1 || e.Fields[0].Field != path || e.Fields[0].Description == "" {
				t.Errorf("%s = %v: violations %v", path, x, e.Fields)
			}
		}
	}
}

func TestConfigurationNamesEveryViolationAndKnowsItsModels_C7(t *testing.T) {
	if err := kb.ConfigError((settings.Config{}).Violations(nil)); err != nil {
		t.Errorf("an empty layer: %v", err)
	}
	offered := func(m string) bool { return m == "bge-small" }
	if err := kb.ConfigError(settings.BuiltIn("bge-small").Violations(offered)); err != nil {
		t.Errorf("the built-in layer: %v", err)
	}
	bad := settings.Config{
		Retrieval: settings.RetrievalConfig{TopN: ptr(0), MinScore: ptr(math.NaN())},
		Embedding: settings.EmbeddingConfig{Model: ptr("other")},
	}
	e, _ := errors.AsType[*apierror.Error](kb.ConfigError(bad.Violations(offered)))
	if e == nil || len(e.Fields) != 3 {
		t.Fatalf("three mistakes: %v", e)
	}
	for _, name := range []string{"", " ", "a b", "-a", "a\n", strings.Repeat("m", 129)} {
		if err := kb.ConfigError(
			(settings.Config{Embedding: settings.EmbeddingConfig{Model: &name}}).Violations(nil),
		); !apierror.Is(
			err,
			apierror.ReasonConfigInvalid,
		) {
			t.Errorf("model %q: %v", name, err)
		}
	}
	if err := kb.ConfigError(
		(settings.Config{Embedding: settings.EmbeddingConfig{Model: ptr("org/model:v1.5")}}).Violations(nil),
	); err != nil {
		t.Error(err)
	}
}

func TestTheStrongestLayerThatHasAFieldDecidesItAndIsNamed_C7(t *testing.T) {
	layers := [4]settings.Config{full(1), full(2), full(3), full(4)} // built-in, tenant, own, call
	for set := range 8 {                                             // which of the three upper layers have their fields
		given := [4]settings.Config{layers[0]}
		want := 0
		for i := 1; i < 4; i++ {
			if set&(1<<(i-1)) != 0 {
				given[i], want = layers[i], i
			}
		}
		e := settings.Resolve(given[0], given[1], given[2], given[3])
		c := layers[want]
		expected := settings.Effective{
			TargetWords:         *c.Chunking.TargetWords,
			MaxWords:            *c.Chunking.MaxWords,
			OverlapSentences:    *c.Chunking.OverlapSentences,
			Model:               *c.Embedding.Model,
			Mode:                *c.Retrieval.Mode,
			TopN:                *c.Retrieval.TopN,
			KeywordWeight:       *c.Retrieval.KeywordWeight,
			Fusion:              *c.Retrieval.Fusion,
			MinScore:            *c.Retrieval.MinScore,
			Candidates:          *c.Retrieval.Candidates,
			Rerank:              *c.Retrieval.Rerank,
			Diversity:           *c.Retrieval.Diversity,
			TypoTolerance:       *c.Retrieval.TypoTolerance,
			Synonyms:            *c.Retrieval.Synonyms,
			MaxPerDocument:      *c.Retrieval.MaxPerDocument,
			RecencyWeight:       *c.Retrieval.RecencyWeight,
			RecencyHalfLifeDays: *c.Retrieval.RecencyHalfLifeDays,
			DateKey:             *c.Retrieval.DateKey,
			PreferLatest:        *c.Retrieval.PreferLatest,
			DocumentBoost:       *c.Retrieval.DocumentBoost,
			Research:            *c.Retrieval.Research,
			ExpandContext:       *c.Retrieval.ExpandContext,
			SecondSearch:        *c.Retrieval.SecondSearch,
			PopularityField:     *c.Retrieval.PopularityField,
			PopularityWeight:    *c.Retrieval.PopularityWeight,
			GroupBy:             *c.Retrieval.GroupBy,
		}
		for path := range effectiveLeaves(&c) {
			at := slices.Index(settings.SettingPaths, strings.TrimPrefix(path, "config."))
			expected.Sources[at] = settings.LayerBuiltIn + settings.Layer(want)
		}
		if !reflect.DeepEqual(e, expected) {
			t.Errorf("layers %03b: %+v, wanted %+v", set, e, expected)
		}
	}
}

func TestEachFieldIsResolvedByItself_C7(t *testing.T) {
	var call settings.Config
	for path := range effectiveLeaves(&call) {
		one, from := settings.Config{}, full(4)
		leaves(&one)[path].Set(leaves(&from)[path])
		e := settings.Resolve(full(1), settings.Config{}, settings.Config{}, one)
		for other := range effectiveLeaves(&call) {
			want := settings.LayerBuiltIn
			if other == path {
				want = settings.LayerCall
			}
			if got := e.Sources.Of(strings.TrimPrefix(other, "config.")); got != want {
				t.Errorf("call sets %s: %s comes from layer %d", path, other, got)
			}
		}
	}
}

func TestLayersThatAreFineApartMayNotBeTogether_C7(t *testing.T) {
	own := settings.Config{Chunking: settings.ChunkingConfig{TargetWords: ptr(200)}}
	if err := kb.ConfigError(own.Violations(nil)); err != nil {
		t.Fatal(err)
	}
	e, _ := errors.AsType[*apierror.Error](
		kb.ConfigError(settings.Resolve(settings.BuiltIn("m"), settings.Config{}, own, settings.Config{}).Violations()),
	)
	if e == nil || e.Reason != apierror.ReasonConfigInvalid || e.Fields[0].Field != "config.chunking.max_words" {
		t.Errorf("target 200 above the built-in maximum: %v", e)
	}
	own.Chunking.MaxWords = ptr(200)
	if err := kb.ConfigError(
		settings.Resolve(settings.BuiltIn("m"), settings.Config{}, own, settings.Config{}).Violations(),
	); err != nil {
		t.Errorf("target = maximum: %v", err)
	}
}

func TestTheSecondFormatTakesOnlyDefaultKeywordSettings_H3(t *testing.T) {
	fit := func(r settings.RetrievalConfig) error {
		return kb.Fit(kb.FormatSecond, []kb.Event{&kb.Created{
			UID:    "u",
			Config: settings.Config{Retrieval: r.WithoutNewDefaults()},
		}})
	}
	if err := fit(settings.BuiltIn("m").Retrieval); err != nil {
		t.Errorf("the defaults: %v", err)
	}
	for _, r := range []settings.RetrievalConfig{{TypoTolerance: ptr(false)}, {Synonyms: ptr("a, b")}} {
		if err := fit(r); !apierror.Is(err, apierror.ReasonUpgradeUnfinished) {
			t.Errorf("%s: %v", image(t, r), err)
		}
	}
}

func TestMalformedSynonymsAreRefused_K3(t *testing.T) {
	for _, text := range []string{"alone", "a,", "a, ?", "=> b", "a => b => c", "a = b, c", "a -> b, c", "a, " + strings.Repeat("b ", settings.MaxSynonymWords+1),
		strings.Repeat("a, ", settings.MaxSynonymTerms) + "b", strings.Repeat("a, b\n", settings.MaxSynonymBytes/5+1)} {
		err := kb.ConfigError(settings.Config{Retrieval: settings.RetrievalConfig{Synonyms: &text}}.Violations(nil))
		if e := refused(
			t,
			err,
			apierror.CodeInvalidArgument,
			apierror.ReasonConfigInvalid,
		); e.Fields[0].Field != "config.retrieval.synonyms" {
			t.Errorf("%.30q: %v", text, e)
		}
	}
}
