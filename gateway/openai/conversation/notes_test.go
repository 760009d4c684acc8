package conversation

import "testing"

func TestL3_MarksAfterCodeStayInItsListItem(t *testing.T) {
	const item = "1. Run:\n   ```\n   ls\n   ```\n"
	if got := WithMarks(item, "[1]", nil); got != item+"\n   [1]\n\n" {
		t.Errorf("got %q", got)
	}
}
