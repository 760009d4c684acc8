package documents

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestOnlyCompleteContentGetsAnUploadToken(t *testing.T) {
	for _, content := range []string{"", "abc", "abcd", "abcdefghij"} {
		var sent []byte
		var calls Calls
		calls.AppendUpload = func(
			_ context.Context,
			r *granaryv1.AppendUploadRequest,
		) (*granaryv1.AppendUploadResponse, error) {
			sent = append(sent, r.GetData()...)
			return &granaryv1.AppendUploadResponse{UploadToken: "token"}, nil
		}

		slow := iotest.DataErrReader(iotest.OneByteReader(strings.NewReader(content)))
		if token, err := calls.UploadParts(t.Context(), slow, 4); token == "" || string(sent) != content {
			t.Errorf("%q arrives as %q: %v", content, sent, err)
		}

		for _, failure := range []error{io.ErrUnexpectedEOF, fmt.Errorf("connection lost: %w", io.EOF)} {
			broken := io.MultiReader(strings.NewReader(content), iotest.ErrReader(failure))
			if token, err := calls.UploadParts(t.Context(), broken, 4); token != "" || !errors.Is(err, failure) {
				t.Errorf("%q and then %q: token %q, error %v", content, failure, token, err)
			}
		}
	}
}
