package cli

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const day = 24 * time.Hour

// parseAge reads a time span: days as 30d, else as Go writes them (12h, 90m).
func parseAge(text string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		n, err := strconv.ParseUint(days, 10, 32)
		if err != nil || n > 40_000 {
			return 0, fmt.Errorf("%q is not a number of days", text)
		}
		return time.Duration(n) * day, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("%q is not a duration such as 30d or 12h", text)
	}
	return d, nil
}

// ageText prints a time span as parseAge reads it.
func ageText(d time.Duration) string {
	if d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return d.String()
}

// keepFlags are those of a knowledge base's retention.
type keepFlags struct{ age, from string }

// addKeep adds them; from is what is counted from when nobody says it.
func addKeep(cmd *cobra.Command, from string) *keepFlags {
	k := &keepFlags{}
	cmd.Flags().StringVar(&k.age, "keep", "", "retention period, such as 365d: erase documents this long after --keep-from, including existing ones")
	cmd.Flags().StringVar(&k.from, "keep-from", from, "start of the retention period: creation or last-version")
	return k
}

// retention is what the flags say; nil when they say nothing.
func (k *keepFlags) retention() (*granaryv1.Retention, error) {
	if k.age == "" {
		return nil, nil
	}
	age, err := parseAge(k.age)
	if err != nil {
		return nil, usagef("--keep: %s", err)
	}
	from, err := k.basis()
	if err != nil {
		return nil, err
	}
	return &granaryv1.Retention{MaxAge: durationpb.New(age), From: from}, nil
}

// update puts what the flags say into a knowledge base and gives the mask's paths. What
// no flag names stays: another start may erase documents at once.
func (k *keepFlags) update(cmd *cobra.Command, target *granaryv1.KnowledgeBase) ([]string, error) {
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
func (k *keepFlags) basis() (granaryv1.RetentionBasis, error) {
	if k.from == "" {
		return granaryv1.RetentionBasis_RETENTION_BASIS_UNSPECIFIED, nil
	}
	return parseEnumFlag[granaryv1.RetentionBasis]("--keep-from", k.from)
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
	return ageText(r.GetMaxAge().AsDuration()) + " from " + from
}

// expire puts the end of a document's time into its spec.
func (o *addOptions) expire(spec *granaryv1.DocumentSpec) error {
	switch {
	case o.ttl != "" && o.expires != "":
		return usagef("--ttl and --expires are mutually exclusive")
	case o.ttl != "":
		ttl, err := parseAge(o.ttl)
		if err != nil {
			return usagef("--ttl: %s", err)
		}
		spec.Expiration = &granaryv1.DocumentSpec_Ttl{Ttl: durationpb.New(ttl)}
	case o.expires != "":
		at, err := parseTimeFlag("--expires", o.expires)
		if err != nil {
			return err
		}
		spec.Expiration = &granaryv1.DocumentSpec_ExpireTime{ExpireTime: at}
	}
	return nil
}

// parseAgeOrZero parses the duration of a flag that also accepts 0.
func parseAgeOrZero(flag, text string) (time.Duration, error) {
	if text == "0" {
		return 0, nil
	}
	age, err := parseAge(text)
	if err != nil {
		return 0, usagef("%s: %s", flag, err)
	}
	return age, nil
}
