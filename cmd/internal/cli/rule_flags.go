package cli

import (
	"context"
	"encoding/csv"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// ruleFlags describe an access rule: by its lists, or by the id of a named one.
type ruleFlags struct {
	id                   string
	allow, require, deny []string
}

func (r *ruleFlags) addLists(f *pflag.FlagSet) {
	f.StringArrayVar(&r.allow, "allow", nil, "`principal` that may see the documents: user:ID, group:ID, key:ID or everyone (repeatable)")
	f.StringArrayVar(&r.require, "require", nil, "further allow list: the reader must also be one of these comma-separated `principals` (repeatable)")
	f.StringArrayVar(&r.deny, "deny", nil, "`principal` that must not see the documents, even if it is allowed (repeatable)")
}

func (r *ruleFlags) add(f *pflag.FlagSet) {
	r.addLists(f)
	f.StringVar(&r.id, "rule", "", "`id` of a named access rule, instead of --allow and --deny")
}

// rule returns the rule that the flags describe, or nil if there are none. --deny alone allows everyone else.
func (r *ruleFlags) rule() (*granaryv1.AccessRule, error) {
	switch hasLists := len(r.allow)+len(r.require)+len(r.deny) > 0; {
	case hasLists && r.id != "":
		return nil, usagef("--rule cannot be combined with --allow, --require or --deny")
	case r.id != "":
		return &granaryv1.AccessRule{Id: r.id}, nil
	case !hasLists:
		return nil, nil
	}
	out := &granaryv1.AccessRule{Deny: r.deny}
	if len(r.allow) > 0 {
		out.Allow = append(out.Allow, &granaryv1.AllowList{Principals: r.allow})
	}
	for _, text := range r.require {
		reader := csv.NewReader(strings.NewReader(text))
		reader.TrimLeadingSpace = true
		list, err := reader.Read()
		if err != nil {
			return nil, usagef("--require %q: expected principals separated by commas; put one that contains a comma in double quotes", text)
		}
		out.Allow = append(out.Allow, &granaryv1.AllowList{Principals: list})
	}
	if len(out.GetAllow()) == 0 {
		out.Allow = []*granaryv1.AllowList{{Principals: []string{"everyone"}}}
	}
	// A list that the shell did not split would name nobody, and a deny list would then fail open.
	for _, p := range slices.Concat(r.allow, r.deny) {
		if strings.Contains(p, ",user:") || strings.Contains(p, ",group:") || strings.Contains(p, ",key:") {
			return nil, usagef("%q looks like several principals; repeat the flag for each", p)
		}
	}
	return out, nil
}

// checkRuleSupport fails before anything is sent to a server that would ignore the rule.
func (s *session) checkRuleSupport(ctx context.Context, rule *granaryv1.AccessRule) error {
	if rule == nil {
		return nil
	}
	who, err := call(ctx, s, s.access.WhoAmI, &granaryv1.WhoAmIRequest{})
	if err == nil && len(who.GetPrincipals()) == 0 {
		return &failure{message: "the server does not support access rules; upgrade it"}
	}
	return err
}

// addEndUser adds the flags that name a user and their groups. The result returns nil if neither was given.
func addEndUser(f *pflag.FlagSet, prefix, purpose string) func() *granaryv1.EndUser {
	user := f.String(prefix+"user", "", "`id` of the user "+purpose)
	groups := f.StringArray(prefix+"group", nil, "`id` of a group that the user's token would state (repeatable)")
	return func() *granaryv1.EndUser {
		if !f.Changed(prefix+"user") && len(*groups) == 0 {
			return nil
		}
		out := &granaryv1.EndUser{User: strings.TrimPrefix(*user, "user:")}
		for _, group := range *groups {
			out.Groups = append(out.Groups, shortGroup(group))
		}
		return out
	}
}
