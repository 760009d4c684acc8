package kb_test

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/kb"
)

func TestANumberIsKeptExactlyOrRejected_C5(t *testing.T) {
	for text, want := range map[string]string{
		"1234567890123456789":       "1234567890123456789",
		"+001234567890123456789.00": "1234567890123456789",
		"1.234567890123456789e18":   "1234567890123456789",
		"9007199254740993":          "9007199254740993",
		"-9223372036854775808":      "-9223372036854775808",
		"18446744073709551615":      "18446744073709551615",
		"100000000000000000000":     "100000000000000000000",
		"1e300":                     "1e+300",
		"-0.0":                      "0",
		".5":                        "0.5",
		"0.10000000000000001":       "0.1",
	} {
		if got, err := kb.ParseNumber(text); err != nil || got != want {
			t.Errorf("%s is stored as %q (%v), want %s", text, got, err, want)
		}
	}
	for want, texts := range map[error][]string{
		kb.ErrInexactNumber: {"18446744073709551616", "-9223372036854775809", "1234567890123456789.5", "0.12345678901234567890123", "1e400", "1e-400"},
		kb.ErrNotNumber:     {"", "-", ".", "1e", "1.2.3", "NaN", "Inf", "0x10", "1_000", " 1", "--1"},
	} {
		for _, text := range texts {
			if got, err := kb.ParseNumber(text); !errors.Is(err, want) {
				t.Errorf("%q is stored as %q (%v), want %v", text, got, err, want)
			}
		}
	}
}

// Earlier releases stored and accepted any double, however a program printed it.
func TestEveryDoubleIsAccepted_C5(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		for _, x := range []float64{math.Float64frombits(r.Uint64()), math.Ldexp(r.Float64()-0.5, r.IntN(90))} {
			if math.IsNaN(x) || math.IsInf(x, 0) {
				continue
			}
			if got, err := kb.ParseNumber(kb.NumberText(x)); err != nil || got != kb.NumberText(x) {
				t.Fatalf("stored text %s reads as %q, %v", kb.NumberText(x), got, err)
			}
			for _, format := range []string{"%.17g", "%.18e"} {
				got, err := kb.ParseNumber(fmt.Sprintf(format, x))
				if back, _ := strconv.ParseFloat(got, 64); err != nil || back != x {
					t.Fatalf("%v as %s is stored as %q, %v", x, format, got, err)
				}
			}
		}
	}
}

// An integer compares with any decimal number as the rational numbers do.
func FuzzIntegersCompareExactly(f *testing.F) {
	for _, other := range []string{"1234567890123456700", "1234567890123456790", "1.234567890123456789e18", "1234567890123456788.5", "0", "-0", "1e-400",
		"-1234567890123456790", "-1234567890123456788", "9223372036854775808", "-9223372036854775809", "999999999999999999", "1e18"} {
		for _, n := range []int64{1234567890123456789, -1234567890123456789, math.MaxInt64, math.MinInt64, 0, 1e18 - 1} {
			f.Add(n, other)
		}
	}
	f.Fuzz(func(t *testing.T, n int64, text string) {
		stored, err := kb.ParseNumber(text)
		if again, _ := kb.ParseNumber(stored); err == nil && again != stored {
			t.Errorf("%q is stored as %q, and that as %q", text, stored, again)
		}
		b, ok := kb.NumberOf(text)
		_, exponent, _ := strings.Cut(strings.ToLower(text), "e")
		if !ok || errors.Is(err, kb.ErrNotNumber) || len(exponent) > 4 {
			return
		}
		exact, _ := new(big.Rat).SetString(text)
		a, _ := kb.NumberOf(strconv.FormatInt(n, 10))
		if want := new(big.Rat).SetInt64(n).Cmp(exact); a.Compare(b) != want || b.Compare(a) != -want {
			t.Errorf("%d compared with %s is %d, want %d", n, text, a.Compare(b), want)
		}
	})
}
