package transfer

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/internal/domain/principal"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

func TestAnExportedGroupNamesARenamedMember_M7_M9(t *testing.T) {
	const kim = "user:kim@example.com"
	renamed := time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC)
	h := holders{periods: map[string][]*nodev1.AddressPeriod{
		kim: {{Until: timestamppb.New(renamed), Owner: "lee@example.com"}},
	}}

	earlier := principal.Until(kim, renamed)
	for member, want := range map[string][]string{earlier: {earlier, "user:lee@example.com"}, kim: {kim}} {
		if got := h.exportMembers([]string{member}); !slices.Equal(got, want) {
			t.Errorf("%s is exported as %q, want %q", member, got, want)
		}
	}
}
