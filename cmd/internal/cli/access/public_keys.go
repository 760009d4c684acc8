package access

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func addLimitFlags(cmd *cobra.Command) *granaryv1.PublicKeyLimits {
	limits, f := &granaryv1.PublicKeyLimits{}, cmd.Flags()
	f.StringSliceVar(&limits.AllowedOrigins, "origin", nil,
		`web origin that may use the key (repeatable); "" allows any, as in a new key`)
	f.Int32Var(&limits.CallsPerMinute, "rate-limit", 0, "calls per minute of each visitor; a new key allows 60")
	f.Int32Var(&limits.AnswersPerDay, "answers-per-day", 0,
		"daily chat budget of all visitors together; 0 turns chat off, as in a new key")
	return limits
}

func newKeyPublicCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "public KB",
		Short: "Make a knowledge base public, with a key for web pages",
		Long: `Creates a public key. Anyone who has it can search and download the knowledge base's documents that
have no access rule. Only the key is written to standard output. The HTML for your page and the link
to a hosted page go to standard error, with the fields that the key shows and a warning about drafts.`,
		Example: `  granary key public handbook --origin https://docs.example.com --answers-per-day 200`,
		Args:    cmdutil.ExactArgs("KB"),
	}
	req := &granaryv1.CreatePublicKeyRequest{Limits: addLimitFlags(cmd)}
	cmd.Flags().StringVar(&req.DisplayName, "display-name", "", "what the key is used for")
	filters := cmd.Flags().StringArray("filter", nil,
		"filter expression that hides all other documents; it cannot be changed later")
	cmd.Flags().BoolVar(&req.ExcludeDrafts, "exclude-drafts", false,
		"hide the documents that are marked as drafts or as unpublished, also those added later")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) (err error) {
		if req.Filter, err = oneFilter(*filters); err != nil {
			return err
		}
		req.KnowledgeBase, req.RequestId = args[0], cmdutil.RequestID()
		res, err := cmdutil.Call(ctx, s, s.Access.CreatePublicKey, req)
		if err == nil && req.GetExcludeDrafts() && res.GetApiKey().GetPublicKey().GetFilter() == req.GetFilter() {
			return revokeUnfiltered(ctx, s, res.GetApiKey())
		}

		for _, warning := range res.GetWarnings() {
			a.Warnings.Printf("%s", warning)
		}
		return out.Show(res, err, func() {
			k := res.GetApiKey().GetPublicKey()
			out.Notef("created public key %s; chat: %s. Add this to your page:",
				resource.KeyID(res.GetApiKey().GetName()), chatText(k))
			out.Notef(`  <script src="%s/widget.js" defer></script>`, s.Server)
			out.Notef(`  <granary-widget key="%s"></granary-widget>`, k.GetKey())
			out.Notef("or share %s", hostedPage(s, k))
			showExposure(out, args[0], res)
			out.Printf("%s\n", k.GetKey())
		})
	})
	return cmd
}

// revokeUnfiltered takes back a key for which a server of an earlier release has ignored --exclude-drafts.
func revokeUnfiltered(ctx context.Context, s *cmdutil.Session, key *granaryv1.ApiKey) error {
	_, err := cmdutil.Call(ctx, s, s.Access.RevokeApiKey, &granaryv1.RevokeApiKeyRequest{Name: key.GetName()})
	if err != nil {
		return err
	}
	return &cmdutil.Failure{Message: "the server does not support --exclude-drafts; upgrade it, or pass --filter"}
}

// showExposure tells the creator of a key what it makes public.
func showExposure(out *output.Printer, kb string, res *granaryv1.CreatePublicKeyResponse) {
	if fields := res.GetVisibleFields(); len(fields) > 0 {
		out.Notef("anyone can read these fields: %s", output.OneLine(strings.Join(fields, ", ")))
		out.Notef("  to hide some, run: granary kb update %s --hidden-fields NAME,NAME", kb)
	}
	if fields := res.GetHiddenFields(); len(fields) > 0 {
		out.Notef("hidden fields: %s", output.OneLine(strings.Join(fields, ", ")))
	}
}

func newKeyUpdateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "update ID",
		Short:   "Change a public key's origins, rate limit or chat budget",
		Example: "  granary key update jb2xg4tfmzuwk3lp --answers-per-day 500",
		Args:    cmdutil.ExactArgs("ID"),
	}
	limits := addLimitFlags(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		mask := &fieldmaskpb.FieldMask{}
		for flag, path := range map[string]string{"origin": "allowed_origins", "rate-limit": "calls_per_minute", "answers-per-day": "answers_per_day"} {
			if cmd.Flags().Changed(flag) {
				mask.Paths = append(mask.Paths, path)
			}
		}
		if len(mask.GetPaths()) == 0 {
			return cmdutil.Usagef("specify --origin, --rate-limit or --answers-per-day")
		}
		res, err := cmdutil.Call(ctx, s, s.Access.UpdatePublicKey, &granaryv1.UpdatePublicKeyRequest{
			Name:       args[0],
			Limits:     limits,
			UpdateMask: mask,
		})
		return out.Show(res, err, func() { out.Pairs(nil, publicKeyPairs(s, res.GetApiKey().GetPublicKey())) })
	})
	return cmd
}

// publicKeyPairs describes a public key. It accepts nil.
func publicKeyPairs(s *cmdutil.Session, k *granaryv1.PublicKey) [][2]string {
	if k == nil {
		return nil
	}
	return [][2]string{
		{"public key", k.GetKey()},
		{"hosted page", hostedPage(s, k)},
		{"filter", k.GetFilter()},
		{"origins", cmp.Or(strings.Join(k.GetLimits().GetAllowedOrigins(), ", "), "any")},
		{"each visitor", rateText(k.GetLimits().GetCallsPerMinute())},
		{"chat", chatText(k)},
	}
}

func hostedPage(s *cmdutil.Session, k *granaryv1.PublicKey) string {
	return s.Server + "/share/" + k.GetKey()
}

func chatText(k *granaryv1.PublicKey) string {
	if n := k.GetLimits().GetAnswersPerDay(); n > 0 {
		return fmt.Sprintf("%d answers per day", n)
	}
	return "off"
}
