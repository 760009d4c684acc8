package transfer

import (
	"encoding/json"
	"path"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/typedmeta"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// toArchiveDocument converts a document for an archive.
func toArchiveDocument(d *nodev1.ExportDocument) (archive.Document, error) {
	spec, source, doc := d.GetSpec(), d.GetSource(), d.GetDocument()
	out := archive.Document{
		ID:          spec.GetDocumentId(),
		DisplayName: spec.GetDisplayName(),
		MediaType:   spec.GetMediaType(),
		Origin:      spec.GetOrigin(),
		Metadata:    spec.GetMetadata(),
		SHA256:      source.GetSha256(),
		Size:        source.GetSizeBytes(),
		URL:         source.GetUrl(),
		File:        source.GetFile(),
		Version:     doc.GetVersion(),
		State:       doc.GetState().String(),
		CreateTime:  doc.GetCreateTime().AsTime(),
		UpdateTime:  doc.GetUpdateTime().AsTime(),
	}
	if spec.GetOnDuplicate() != v1.OnDuplicate_ON_DUPLICATE_UNSPECIFIED {
		out.OnDuplicate = spec.GetOnDuplicate().String()
	}
	if source.GetBlob() == "" {
		out.SHA256, out.Size = "", 0
	}
	if doc.GetExpireTime() != nil {
		out.ExpireTime = doc.GetExpireTime().AsTime()
	}
	if spec.GetDocumentTime() != nil {
		out.DocumentTime = spec.GetDocumentTime().AsTime()
	}
	if len(spec.GetTypedMetadata()) > 0 {
		out.TypedMetadata = make(map[string]json.RawMessage, len(spec.GetTypedMetadata()))
	}
	var err error
	for key, value := range spec.GetTypedMetadata() {
		if out.TypedMetadata[key], err = typedmeta.Marshal(value); err != nil {
			return out, err
		}
	}
	if out.Access, err = message(spec.GetAccess()); err != nil {
		return out, err
	}
	if out.Verification, err = message(portableVerification(doc.GetVerification())); err != nil {
		return out, err
	}
	out.Chunking, err = message(spec.GetChunking())
	return out, err
}

// portableVerification names the sources by their ids, because an import may give the knowledge base another name.
func portableVerification(v *v1.Verification) *v1.Verification {
	v = proto.CloneOf(v)
	for _, source := range v.GetSources() {
		source.Document, source.DisplayName = path.Base(source.GetDocument()), ""
	}
	return v
}

// specOf returns the spec with which an archive's document is added.
func specOf(d archive.Document) (*v1.DocumentSpec, error) {
	spec := &v1.DocumentSpec{
		DocumentId:  d.ID,
		DisplayName: d.DisplayName,
		MediaType:   d.MediaType,
		Origin:      d.Origin,
		Metadata:    d.Metadata,
		OnDuplicate: v1.OnDuplicate(v1.OnDuplicate_value[d.OnDuplicate]),
	}
	if !d.ExpireTime.IsZero() {
		spec.Expiration = &v1.DocumentSpec_ExpireTime{ExpireTime: timestamppb.New(d.ExpireTime)}
	}
	spec.DocumentTime = rpc.Timestamp(d.DocumentTime)
	if d.Chunking != nil {
		spec.Chunking = &v1.ChunkingConfig{}
		if protojson.Unmarshal(d.Chunking, spec.Chunking) != nil {
			return nil, rpc.Invalid(apierror.ReasonArchiveInvalid, "data",
				"Document %q in the archive has invalid chunking settings.", d.ID)
		}
	}
	if d.Access != nil {
		spec.Access = &v1.AccessRule{}
		if protojson.Unmarshal(d.Access, spec.Access) != nil || len(spec.Access.GetAllow()) == 0 {
			return nil, rpc.Invalid(apierror.ReasonArchiveInvalid, "data",
				"Document %q in the archive has an invalid access rule.", d.ID)
		}
	}
	if d.Verification != nil {
		spec.Verification = &v1.Verification{}
		if protojson.Unmarshal(d.Verification, spec.Verification) != nil {
			return nil, rpc.Invalid(apierror.ReasonArchiveInvalid, "data",
				"Document %q in the archive has an invalid verification.", d.ID)
		}
	}
	if len(d.TypedMetadata) > 0 {
		spec.TypedMetadata = make(map[string]*v1.MetadataValue, len(d.TypedMetadata))
	}
	for key, text := range d.TypedMetadata {
		spec.TypedMetadata[key] = &v1.MetadataValue{}
		if typedmeta.Unmarshal(text, spec.TypedMetadata[key]) != nil {
			return nil, rpc.Invalid(apierror.ReasonArchiveInvalid, "data",
				"Document %q in the archive has invalid metadata.", d.ID)
		}
	}
	return spec, nil
}
