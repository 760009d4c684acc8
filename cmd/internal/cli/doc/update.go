package doc

import (
	"context"
	"path"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// updateExisting updates the properties of an existing document without uploading its content.
func (ad *adder) updateExisting(ctx context.Context, s step) (verb string, added addition, err error) {
	verb = "unchanged"
	req := ad.updateRequest(s)
	doc := s.doc
	if len(req.GetUpdateMask().GetPaths()) > 0 {
		res, err := cmdutil.CallWithRetry(ctx, ad.session, ad.session.Docs.UpdateDocument, req)
		if err != nil {
			return "", addition{}, err
		}
		doc = res.GetDocument()
		switch {
		case s.oldOrigin != "":
			verb = "moved"
		case differsIn(req.GetUpdateMask(), s.doc, doc):
			verb = "updated"
		}
	}

	if s.isMoved {
		verb = "moved"
	}

	return verb, addition{
		document:  doc,
		duplicate: true,
		response:  &granaryv1.CreateDocumentResponse{Document: doc, Duplicate: true, Updated: verb != "unchanged"},
	}, nil
}

// differsIn reports whether two states of a document differ in a field of the mask. Their revisions do not tell,
// because processing raises the revision too.
func differsIn(mask *fieldmaskpb.FieldMask, before, after *granaryv1.Document) bool {
	was, is := before.ProtoReflect(), after.ProtoReflect()
	for _, name := range mask.GetPaths() {
		field := was.Descriptor().Fields().ByName(protoreflect.Name(name))
		if !was.Get(field).Equal(is.Get(field)) {
			return true
		}
	}
	return false
}

// updateRequest builds the update for an existing document: its new origin if the file was moved, and the
// properties from the flags.
func (ad *adder) updateRequest(s step) *granaryv1.UpdateDocumentRequest {
	d := &granaryv1.Document{Name: s.doc.GetName()}
	mask := &fieldmaskpb.FieldMask{}
	if s.oldOrigin != "" {
		d.Origin = s.from
		mask.Paths = append(mask.Paths, "origin")
	}

	// A custom display name is kept when the file is moved.
	followed := path.Base(s.doc.GetDisplayName()) == baseOf(s.oldOrigin)
	if name := tail(
		s.name,
		maxDisplayName,
	); name != s.doc.GetDisplayName() &&
		(s.named || s.oldOrigin != "" && followed) {
		d.DisplayName = name
		mask.Paths = append(mask.Paths, "display_name")
	}

	if t := ad.template; len(t.GetMetadata())+len(t.GetTypedMetadata()) > 0 {
		d.Metadata, d.TypedMetadata = t.GetMetadata(), t.GetTypedMetadata()
		mask.Paths = append(mask.Paths, "metadata", "typed_metadata")
	}

	if d.DocumentTime = ad.template.GetDocumentTime(); d.GetDocumentTime() != nil {
		mask.Paths = append(mask.Paths, "document_time")
	}
	if d.Access = ad.template.GetAccess(); d.GetAccess() != nil {
		mask.Paths = append(mask.Paths, "access")
	}

	switch e := ad.template.GetExpiration().(type) {
	case *granaryv1.DocumentSpec_ExpireTime:
		d.ExpireTime = e.ExpireTime
		mask.Paths = append(mask.Paths, "expire_time")
	case *granaryv1.DocumentSpec_Ttl:
		d.ExpireTime = timestamppb.New(time.Now().Add(e.Ttl.AsDuration()))
		mask.Paths = append(mask.Paths, "expire_time")
	}

	return &granaryv1.UpdateDocumentRequest{Document: d, UpdateMask: mask, RequestId: cmdutil.RequestID()}
}

// isConflict reports whether the document changed after the plan was made. The source is then uploaded, and the
// server resolves the conflict.
func isConflict(err error) bool {
	switch connect.CodeOf(err) {
	case connect.CodeNotFound, connect.CodeAlreadyExists, connect.CodeFailedPrecondition:
		return cmdutil.ReasonOf(err) != "KNOWLEDGE_BASE_NOT_FOUND"
	}
	return false
}
