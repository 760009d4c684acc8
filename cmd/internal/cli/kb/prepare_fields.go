package kb

import (
	"context"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/ctxtime"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const nextHiddenPath = "config.fields.next_hidden"

// prepareHiddenFields has the records indexed without the fields that an update hides, so that visitors keep finding
// them after it. It extends the update so that it ends the preparation.
func prepareHiddenFields(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	update *granaryv1.UpdateKnowledgeBaseRequest,
) error {
	target := update.GetKnowledgeBase()
	hidden := target.GetConfig().GetFields().GetHidden()
	if hidden == "" {
		return cmdutil.Usagef("--prepare needs --hidden-fields")
	}

	res, err := cmdutil.Call(ctx, s, s.KBs.UpdateKnowledgeBase, &granaryv1.UpdateKnowledgeBaseRequest{
		KnowledgeBase: &granaryv1.KnowledgeBase{
			Name:   target.GetName(),
			Config: &granaryv1.Config{Fields: &granaryv1.FieldsConfig{NextHidden: &hidden}},
		},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{nextHiddenPath}},
		RequestId:  cmdutil.RequestID(),
	})
	if err != nil {
		return err
	}

	out.Notef("the fields stay visible until this command has finished; if it is interrupted, run it again")
	prepared, err := awaitPreparation(ctx, s, out, res.GetKnowledgeBase())
	if err != nil {
		return err
	}

	target.Etag = prepared.GetEtag()
	update.UpdateMask.Paths = append(update.UpdateMask.Paths, nextHiddenPath)
	return nil
}

// awaitPreparation polls until no record waits to be indexed again, and prints the progress.
func awaitPreparation(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	k *granaryv1.KnowledgeBase,
) (*granaryv1.KnowledgeBase, error) {
	fields := k.GetConfig().GetFields()
	request := &granaryv1.GetKnowledgeBaseRequest{Name: k.GetName()}
	var reported int64

	for pause := minRebuildPoll; k.GetRecords().GetUnpreparedCount() > 0; pause = min(pause*3/2, maxRebuildPoll) {
		if left := k.GetRecords().GetUnpreparedCount(); left != reported {
			out.Notef("%s left to prepare", output.Plural(int(left), "record"))
			reported = left
		}
		if err := ctxtime.Sleep(ctx, pause); err != nil {
			return nil, err
		}

		res, err := cmdutil.CallWithRetry(ctx, s, s.KBs.GetKnowledgeBase, request)
		if err != nil {
			return nil, err
		}
		k = res.GetKnowledgeBase()

		// The update would reveal a field that somebody else has hidden in the meantime.
		if !proto.Equal(k.GetConfig().GetFields(), fields) {
			return nil, &cmdutil.Failure{
				Message: "nothing was hidden, because the field settings have changed in the meantime",
				Notes:   []string{`check them with "granary kb get", and run the command again`},
			}
		}
	}
	return k, nil
}
