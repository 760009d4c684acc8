package filter_test

import (
	"errors"
	"strings"
	"testing"

	"granary.dev/granary/internal/search/filter"
)

func TestC5_WrongFiltersSayWhyAndWhere(t *testing.T) {
	nested := strings.Repeat("(", filter.MaxDepth+1) + "page=1" + strings.Repeat(")", filter.MaxDepth+1)
	list := "document IN [" + strings.TrimSuffix(strings.Repeat("a,", filter.MaxTerms+1), ",") + "]"
	for _, c := range []struct {
		text, reason string
		at           int
	}{
		{strings.Repeat(" ", filter.MaxBytes+1), filter.ReasonTooLong, filter.MaxBytes},
		{nested, filter.ReasonTooDeep, filter.MaxDepth},
		{strings.Repeat("NOT ", 40) + "page=1", filter.ReasonTooDeep, 4 * filter.MaxDepth},
		{list, filter.ReasonTooManyTerms, 13 + 2*filter.MaxTerms},
		{`colour = red`, filter.ReasonUnknownField, 0},
		{`metadata. = red`, filter.ReasonUnknownField, 0},
		{`metadata. "x" = red`, filter.ReasonUnknownField, 0},
		{`metadata."" = red`, filter.ReasonUnknownField, 9},
		{`metadata."x"y = red`, filter.ReasonSyntax, 12},
		{`metadata."x = red`, filter.ReasonSyntax, 9},
		{`name."x" = red`, filter.ReasonUnknownField, 0},
		{`page = 1 AND`, filter.ReasonSyntax, 12},
		{`page = 1 page = 2`, filter.ReasonSyntax, 9},
		{`page 1`, filter.ReasonSyntax, 5},
		{`page =`, filter.ReasonSyntax, 6},
		{`AND page = 1`, filter.ReasonSyntax, 0},
		{`page = AND`, filter.ReasonSyntax, 7},
		{`(page = 1`, filter.ReasonSyntax, 9},
		{`page IN 1`, filter.ReasonSyntax, 8},
		{`page IN [1`, filter.ReasonSyntax, 10},
		{`name = "open`, filter.ReasonSyntax, 7},
		{`name ! x`, filter.ReasonSyntax, 5},
		{`name = #`, filter.ReasonSyntax, 7},
		{"name = \"\xff\"", filter.ReasonSyntax, 7},
		{`page : 1`, filter.ReasonBadOperator, 5},
		{`metadata = x`, filter.ReasonBadOperator, 9},
		{`page = one`, filter.ReasonBadValue, 7},
		{`created > yesterday`, filter.ReasonBadValue, 10},
	} {
		_, err := filter.Parse(c.text)
		var wrong *filter.Error
		if !errors.As(err, &wrong) || wrong.Reason != c.reason || wrong.Position != c.at {
			t.Errorf("%.40q: got %v (%+v), want %s at %d", c.text, err, wrong, c.reason, c.at)
		}
	}
}
