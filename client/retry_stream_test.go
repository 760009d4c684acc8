package client

import (
	"context"
	"io"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/protobuf/proto"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// scriptedStream accepts some requests, and then gives some responses and an error.
type scriptedStream struct {
	accepts, responses int
	end                error
	data               []byte
}

func (*scriptedStream) SendHeaders() error { return nil }
func (*scriptedStream) CloseSend() error   { return nil }
func (*scriptedStream) Close() error       { return nil }

func (s *scriptedStream) Send(msg any) error {
	if s.accepts--; s.accepts < 0 {
		return io.EOF
	}
	s.data = append(s.data, msg.(*granaryv1.ImportKnowledgeBaseRequest).GetData()...)
	return nil
}

func (s *scriptedStream) Receive(msg any) error {
	if s.responses--; s.responses < 0 {
		return s.end
	}
	encoded, _ := proto.Marshal(&granaryv1.ImportKnowledgeBaseResponse{Documents: 7})
	return proto.Unmarshal(encoded, msg.(proto.Message))
}

func TestARefusedTransferStartsAgain_B6(t *testing.T) {
	refusal := func(reason string) error {
		detail, _ := connectproto.NewErrorDetail(&errdetails.ErrorInfo{Reason: reason})
		return connect.NewError(connect.CodeResourceExhausted, "refused").WithDetail(detail)
	}
	busy, done := refusal("BUSY"), scriptedStream{accepts: 3, responses: 1, end: io.EOF}

	for name, c := range map[string]struct {
		attempts     []scriptedStream
		data, reason string
		documents    int64
	}{
		"refused while sending": {[]scriptedStream{{accepts: 2, end: busy}, {end: busy}, done}, "abc", "", 7},
		"refused at the end":    {[]scriptedStream{{accepts: 3, end: busy}, {end: busy}, done}, "abc", "", 7},
		"answered early":        {[]scriptedStream{{accepts: 1, responses: 1, end: io.EOF}}, "a", "", 7},
		"after a response":      {[]scriptedStream{{accepts: 3, responses: 1, end: busy}}, "abc", "BUSY", 7},
		"a quota":               {[]scriptedStream{{end: refusal("STORAGE_LIMIT")}}, "", "STORAGE_LIMIT", 0},
	} {
		opened := 0
		retrier := Retrier{Sleep: func(context.Context, time.Duration) error { return nil }}
		stream, err := retrier.RetryTransfers(func(context.Context, connect.Spec) (connect.ClientStream, error) {
			opened++
			return &c.attempts[opened-1], nil
		})(t.Context(), connect.Spec{Procedure: granaryv1connect.ArchiveServiceImportKnowledgeBaseProcedure})

		part := &granaryv1.ImportKnowledgeBaseRequest_Data{Data: []byte("a")}
		for ; err == nil && part.Data[0] <= 'c'; part.Data[0]++ {
			err = stream.Send(&granaryv1.ImportKnowledgeBaseRequest{Part: part})
		}

		var res granaryv1.ImportKnowledgeBaseResponse
		for err = stream.CloseSend(); err == nil; {
			err = stream.Receive(&res)
		}

		data := string(c.attempts[len(c.attempts)-1].data)
		if data != c.data || Reason(explain(err)) != c.reason || res.GetDocuments() != c.documents {
			t.Errorf("%s: the server got %q, and the caller %v and %v", name, data, &res, err)
		}
	}
}
