package kb

import (
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// retentionFlags are --keep and --keep-from.
type retentionFlags struct{ age, from string }

// addRetentionFlags adds the flags to cmd. from is the default of --keep-from.
func addRetentionFlags(cmd *cobra.Command, from string) *retentionFlags {
	k := &retentionFlags{}
	cmd.Flags().StringVar(&k.age, "keep", "",
		"retention period, such as 365d: erase documents this long after --keep-from, including existing ones")
	cmd.Flags().StringVar(&k.from, "keep-from", from, "start of the retention period: creation or last-version")
	return k
}

// retention builds a Retention from the flags. It returns nil without --keep.
func (k *retentionFlags) retention() (*granaryv1.Retention, error) {
	if k.age == "" {
		return nil, nil
	}
	age, err := cmdutil.ParseDuration(k.age)
	if err != nil {
		return nil, cmdutil.Usagef("--keep: %s", err)
	}
	from, err := k.basis()
	if err != nil {
		return nil, err
	}
	return &granaryv1.Retention{MaxAge: durationpb.New(age), From: from}, nil
}

// update applies the flags to target, and returns the update mask paths. It leaves out fields whose flags were
// not passed, because changing the start of the period may erase documents immediately.
func (k *retentionFlags) update(cmd *cobra.Command, target *granaryv1.KnowledgeBase) ([]string, error) {
	retention, err := k.retention()
	if err != nil {
		return nil, err
	}
	var paths []string
	if retention != nil {
		paths = append(paths, "retention.max_age")
	}
	if cmd.Flags().Changed("keep-from") {
		from, err := k.basis()
		if err != nil {
			return nil, err
		}
		if retention == nil {
			retention = &granaryv1.Retention{}
		}
		retention.From, paths = from, append(paths, "retention.from")
	}
	target.Retention = retention
	return paths, nil
}

// basis parses --keep-from, the event from which a document's age is counted.
func (k *retentionFlags) basis() (granaryv1.RetentionBasis, error) {
	if k.from == "" {
		return granaryv1.RetentionBasis_RETENTION_BASIS_UNSPECIFIED, nil
	}
	return cmdutil.ParseEnumFlag[granaryv1.RetentionBasis]("--keep-from", k.from)
}

// retentionText formats a retention policy as one line.
func retentionText(r *granaryv1.Retention) string {
	if r.GetMaxAge() == nil {
		return ""
	}
	from := "creation"
	if r.GetFrom() == granaryv1.RetentionBasis_RETENTION_BASIS_LAST_VERSION {
		from = "the last version"
	}
	return cmdutil.FormatDuration(r.GetMaxAge().AsDuration()) + " from " + from
}
