package cmdutil

import (
	"context"
	"iter"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// listPage is a response that holds one page of a list.
type listPage interface {
	proto.Message
	GetNextPageToken() string
}

// Pages reads a list page by page. Between two pages the caller may change req, and it may stop early.
func Pages[Req proto.Message, Res listPage](
	ctx context.Context, s *Session, rpc func(context.Context, Req) (Res, error), req Req,
) iter.Seq2[Res, error] {
	return func(yield func(Res, error) bool) {
		for {
			page, err := Call(ctx, s, rpc, req)
			if !yield(page, err) || err != nil || page.GetNextPageToken() == "" {
				return
			}
			req.ProtoReflect().Set(field(req, "page_token"), protoreflect.ValueOfString(page.GetNextPageToken()))
		}
	}
}

// ListAll reads all pages of a list and merges them into one response.
func ListAll[Req proto.Message, Res listPage](
	ctx context.Context, s *Session, rpc func(context.Context, Req) (Res, error), req Req,
) (all Res, err error) {
	first := true
	for page, err := range Pages(ctx, s, rpc, req) {
		switch {
		case err != nil:
			return page, err
		case first:
			all, first = page, false
		default:
			proto.Merge(all, page)
		}
	}
	all.ProtoReflect().Clear(field(all, "next_page_token"))
	return all, nil
}

func field(m proto.Message, name protoreflect.Name) protoreflect.FieldDescriptor {
	return m.ProtoReflect().Descriptor().Fields().ByName(name)
}

// PageSize is the page size for lists that are read completely.
const PageSize = 1000
