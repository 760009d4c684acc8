package kb

import (
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// retentionFlags are those of a knowledge base's retention.
type retentionFlags struct{ age, from string }

// addRetentionFlags adds them; from is what is counted from when nobody says it.
func addRetentionFlags(cmd *cobra.Command, from string) *retentionFlags {
	k := &retentionFlags{}
	cmd.Flags().StringVar(&k.age, "keep", "",
		"retention period, such as 365d: erase documents this long after --keep-from, including existing ones")
	cmd.Flags().StringVar(&k.from, "keep-from", from, "start of the retention period: creation or last-version")
	return k
}

// retention is what the flags say; nil when they say nothing.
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

// update puts what the flags say into a knowledge base and gives the mask's paths. What
// no flag names stays: another start may erase documents at once.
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

// basis is what the age of a document is counted from.
func (k *retentionFlags) basis() (granaryv1.RetentionBasis, error) {
	if k.from == "" {
		return granaryv1.RetentionBasis_RETENTION_BASIS_UNSPECIFIED, nil
	}
	return cmdutil.ParseEnumFlag[granaryv1.RetentionBasis]("--keep-from", k.from)
}

// retentionText prints a retention in a line.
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
