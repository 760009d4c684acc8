package transfer

import (
	"context"
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// tables writes the declarations of tables, if any.
func (e *exporter) tables(w *archive.Writer) error {
	ctx, cancel := context.WithTimeout(e.ctx, rpc.DefaultUnaryTime)
	defer cancel()

	list := &nodev1.KnowledgeBaseCall_ListTableDeclarations{ListTableDeclarations: &v1.ListTableDeclarationsRequest{}}
	reply, err := e.AskAs(ctx, granaryv1connect.DocumentServiceListTableDeclarationsProcedure, e.id,
		&nodev1.KnowledgeBaseCall{Operation: list})
	if isOmitted(err) {
		return nil
	}
	if err != nil || len(reply.GetTableDeclarations().GetDeclarations()) == 0 {
		return err
	}

	text, err := protojson.Marshal(reply.GetTableDeclarations())
	if err != nil {
		return err
	}
	return w.Tables(text)
}

// Tables implements archive.Sink. It validates the declarations, and adds them to the plan.
func (im *importer) Tables(text archive.Tables) error {
	list := &v1.ListTableDeclarationsResponse{}
	if protojson.Unmarshal(text, list) != nil || len(list.GetDeclarations()) > kb.MaxTableDeclarations {
		return rpc.Invalid(
			apierror.ReasonArchiveInvalid,
			"data",
			"The archive contains invalid declarations of tables.",
		)
	}
	if !im.Allows(kb.FeatureTableDeclarations) {
		return kb.UpgradeUnfinished()
	}

	if err := im.Validate(list); err != nil || im.checked {
		return err
	}
	return json.NewEncoder(im.plan).Encode(planLine{Tables: text})
}

// declareTables stores those that were planned.
func (f *filler) declareTables(text json.RawMessage) error {
	list := &v1.ListTableDeclarationsResponse{}
	if err := protojson.Unmarshal(text, list); err != nil {
		return err
	}
	if err := f.sendPending(); err != nil {
		return err
	}

	for i, d := range list.GetDeclarations() {
		call := &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_DeclareTable{DeclareTable: d}}
		_, err := f.ask(call, fmt.Sprintf("import/%s/tables/%d", f.uid, i))

		// Its file may have expired, or have been added after the export began.
		if err != nil && !apierror.Is(err, apierror.ReasonDocumentNotFound) {
			return err
		}
	}
	return nil
}
