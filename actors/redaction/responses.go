package redaction

import (
	"bytes"
	"encoding/json"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// An idempotency record keeps a write's response, which may describe documents. The record itself must stay: without
// it, a late retry of the upload would bring the erased document back.

// maxSearchedIDs is the number of IDs up to which searching a response for each is faster than decoding it.
const maxSearchedIDs = 64

// redactResponse returns the new response of a grain of some kind, or nil if it stays.
func (d Deletions) redactResponse(kind string, response []byte) ([]byte, error) {
	switch {
	case !d.mayOccurIn(response) && (kind == grain.KindTenant || !hasAccessEffect(response)):
		return nil, nil
	case kind == grain.KindTenant:
		return d.redactFile(response)
	}
	return d.redactDocuments(response)
}

func (d Deletions) mayOccurIn(response []byte) bool {
	if len(d) > maxSearchedIDs {
		return true
	}

	for id := range d {
		if bytes.Contains(response, []byte(id)) {
			return true
		}
	}
	return false
}

// hasAccessEffect reports whether a knowledge base's reply has that field, without decoding the others.
func hasAccessEffect(response []byte) bool {
	wanted := (*nodev1.KnowledgeBaseReply)(nil).ProtoReflect().Descriptor().Fields().ByName("access_effect").Number()
	for len(response) > 0 {
		number, _, size := protowire.ConsumeField(response)
		if size < 0 || number == wanted {
			return size >= 0
		}
		response = response[size:]
	}
	return false
}

func (d Deletions) redactFile(response []byte) ([]byte, error) {
	reply := &nodev1.TenantReply{}
	if err := proto.Unmarshal(response, reply); err != nil || reply.GetFile() == nil {
		return nil, err
	}

	file, err := tenant.ReadFile(reply.GetFile())
	if _, isDeleted := d[file.ID]; err != nil || !isDeleted {
		return nil, err
	}

	stored, err := json.Marshal(file.Redacted())
	if err != nil {
		return nil, err
	}
	reply.Result = &nodev1.TenantReply_File{File: stored}
	return proto.Marshal(reply)
}

func (d Deletions) redactDocuments(response []byte) ([]byte, error) {
	reply := &nodev1.KnowledgeBaseReply{}
	if err := proto.Unmarshal(response, reply); err != nil {
		return nil, err
	}
	if reply.GetRecords() != nil {
		return nil, nil // the outcomes of a bulk upsert are many, and describe nothing
	}

	// Visiting every message also covers the replies of operations that are added later.
	isChanged := false
	err := protorange.Range(reply.ProtoReflect(), func(path protopath.Values) error {
		m, isMessage := path.Index(-1).Value.Interface().(protoreflect.Message)
		if isMessage && d.redactMessage(m.Interface(), reply) {
			isChanged = true
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	// An effect does not say which documents it has counted, and a folder's name may have come from a deleted one alone.
	if effect := reply.GetAccessEffect(); len(effect.GetFolders()) > 0 {
		effect.Folders = nil
	} else if !isChanged {
		return nil, nil
	}

	if isChanged {
		reply.Warnings = nil // they may name the document
	}
	return proto.Marshal(reply)
}

// redactMessage redacts a part of a reply, and reports whether it is about a deleted document.
func (d Deletions) redactMessage(m proto.Message, reply *nodev1.KnowledgeBaseReply) bool {
	switch m := m.(type) {
	case *granaryv1.Document:
		if d.covers(wire.ResourceID(m.GetName()), m.GetRevision()) {
			redactDocument(m)
			return true
		}
	case *granaryv1.RestoredDocument:
		if d.covers(wire.ResourceID(m.GetDocument()), reply.GetRestored().GetPreviousRevision()) {
			m.DisplayName = ""
			return true
		}
	case *granaryv1.KeptChunks:
		if d.covers(wire.ResourceID(m.GetDocument()), reply.GetRevision()) {
			m.Message = ""
			return true
		}
	}
	return false
}

// redactDocument keeps what tells a retrying client that its write was applied.
func redactDocument(m *granaryv1.Document) {
	kept := &granaryv1.Document{
		Name:       m.GetName(),
		Version:    m.GetVersion(),
		State:      m.GetState(),
		Revision:   m.GetRevision(),
		Access:     m.GetAccess(), // without it, clients report that the server has ignored their rule
		CreateTime: m.GetCreateTime(),
		UpdateTime: m.GetUpdateTime(),
	}
	proto.Reset(m)
	proto.Merge(m, kept)
}
