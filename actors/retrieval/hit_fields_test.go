package retrieval_test

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestEachFieldAloneIsAsInTheWholeHit_L7(t *testing.T) {
	f := newFixture(t)
	f.chunks[storeapi.ChunkRef{Attempt: "bread-1"}] = storeapi.Chunk{
		Text: "Knead the dough", Start: 5, End: 20, Page: 2, Language: "en", Headings: []string{"Bread"},
	}
	whole := f.expect("dough", keyword, "bread").GetHits()[0]

	whole.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		want := &granaryv1.Hit{Document: whole.GetDocument(), Score: whole.GetScore()}
		want.ProtoReflect().Set(field, value)

		f.fields = []string{field.JSONName()}
		got, err := f.trySearch("dough", keyword)
		if err != nil || !proto.Equal(got.GetHits()[0], want) {
			t.Errorf("%s gives %v, %v; want %v", field.Name(), got, err, want)
		}
		return true
	})
}

func TestNamesAndMetadataNeedNoStore_L7(t *testing.T) {
	f := newFixture(t)
	f.fields = []string{"display_name", "metadata.price"}
	f.onRead = func() { t.Error("the search read chunks") }

	f.expect("dough", keyword, "bread")
}
