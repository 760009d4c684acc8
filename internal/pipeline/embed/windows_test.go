package embed

import "testing"

func TestWindowsCoverThePassageAndAreBounded(t *testing.T) {
	for _, n := range []int{1, 63, 64, 65, 112, 113, 500, WindowTokens + (maxWindows-1)*windowStride,
		WindowTokens + (maxWindows-1)*windowStride + 1, 5000} {
		got := windows(n)
		if len(got) == 0 || len(got) > maxWindows {
			t.Fatalf("%d tokens: %d windows", n, len(got))
		}
		if got[0].From != 0 || got[len(got)-1].To != n {
			t.Errorf("%d tokens: the windows run from %d to %d", n, got[0].From, got[len(got)-1].To)
		}
		for i, w := range got {
			if w.To-w.From > WindowTokens {
				t.Errorf("%d tokens: a window of %d", n, w.To-w.From)
			}
			if i > 0 && n <= 500 && w.From > got[i-1].To {
				t.Errorf("%d tokens: a gap before %d", n, w.From)
			}
		}
	}
}
