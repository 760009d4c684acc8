package access

import (
	"context"
	"image/color"
	"strings"

	"github.com/boombuler/barcode/qr"
	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/cmd/internal/login"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newSecondFactorCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "second-factor",
		Short: "Set up, replace or remove your second factor",
		Long: `Shows a key for an authenticator app, asks for its first code, and prints ten recovery codes. It asks
for your password, and for a code of the second factor that you already have. All your sessions end,
and the saved login gets a new one.`,
		Example: "  granary account second-factor\n  granary account second-factor --new-recovery-codes",
		Args:    cobra.NoArgs,
	}
	renew := cmd.Flags().Bool("new-recovery-codes", false, "replace only the recovery codes")
	remove := cmd.Flags().Bool("remove", false, "remove the second factor")

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		if *renew && *remove {
			return cmdutil.Usagef("specify --new-recovery-codes or --remove, not both")
		}
		account, err := fetchAccount(ctx, s)
		if err != nil {
			return err
		}
		me, err := cmdutil.Call(ctx, s, s.Access.WhoAmI, &granaryv1.WhoAmIRequest{})
		if err != nil {
			return err
		}
		m, err := beginSignIn(ctx, a, s, out, resource.TenantID(me.GetTenant()), account.GetEmail())
		if err != nil {
			return err
		}

		var res *granaryv1.ChangeSecondFactorResponse
		if *renew || *remove {
			res, err = m.changeSecondFactor(ctx, *remove)
		} else {
			res, err = m.setUpSecondFactor(ctx, account.GetHasSecondFactor())
		}
		if err != nil {
			return m.explain(ctx, err)
		}

		printRecoveryCodes(out, res.GetRecoveryCodes())
		server, err := a.ServerURL()
		if err != nil {
			return err
		}
		token := cmdutil.Token{Text: login.Token(res.GetSession().GetToken()), From: "the sign-in"}
		return saveLogin(ctx, a, out, server, token, false)
	})
	return cmd
}

// changeSecondFactor removes the second factor, or else replaces its recovery codes.
func (m *memberSignIn) changeSecondFactor(
	ctx context.Context,
	remove bool,
) (res *granaryv1.ChangeSecondFactorResponse, err error) {
	req := &granaryv1.ChangeSecondFactorRequest{Tenant: m.tenant, Email: m.email, Password: m.password}
	req.Change = &granaryv1.ChangeSecondFactorRequest_NewRecoveryCodes{NewRecoveryCodes: true}
	if remove {
		req.Change = &granaryv1.ChangeSecondFactorRequest_Remove{Remove: true}
	}

	err = m.withCode(ctx, func(code string) (err error) {
		req.Code = code
		res, err = cmdutil.Call(ctx, m.session, m.session.Sessions.ChangeSecondFactor, req)
		return err
	})
	return res, err
}

// setUpSecondFactor shows a new key, and confirms it with its first code.
func (m *memberSignIn) setUpSecondFactor(
	ctx context.Context,
	replacesOne bool,
) (res *granaryv1.ChangeSecondFactorResponse, err error) {
	prepare := &granaryv1.PrepareSecondFactorRequest{Tenant: m.tenant, Email: m.email, Password: m.password}
	setup, err := cmdutil.Call(ctx, m.session, m.session.Sessions.PrepareSecondFactor, prepare)
	if err != nil {
		return nil, err
	}

	if m.out.ErrTTY {
		m.out.Notef("%s", drawQRCode(setup.GetUri()))
	}
	m.out.Notef("Add this key to your authenticator app: %s", output.OneLine(setup.GetSecret()))

	factor := &granaryv1.NewSecondFactor{Id: setup.GetId()}
	req := &granaryv1.ChangeSecondFactorRequest{Tenant: m.tenant, Email: m.email, Password: m.password}
	req.Change = &granaryv1.ChangeSecondFactorRequest_NewSecondFactor{NewSecondFactor: factor}
	err = m.retryWrongCode(func() (err error) {
		if replacesOne {
			if req.Code, err = m.ask(ctx, "Code for your previous key, or a recovery code"); err != nil {
				return err
			}
		}
		if factor.Code, err = m.ask(ctx, "Code for the new key"); err != nil {
			return err
		}

		res, err = cmdutil.Call(ctx, m.session, m.session.Sessions.ChangeSecondFactor, req)
		return err
	})
	return res, err
}

// printRecoveryCodes prints to standard error, so that the output of a login stays what scripts expect.
func printRecoveryCodes(out *output.Printer, codes []string) {
	if len(codes) > 0 {
		out.Notef("Keep these recovery codes in a safe place. Each works once, if you lose the app:")
	}
	for _, code := range codes {
		out.Notef("  %s", output.OneLine(code))
	}
}

// drawQRCode draws two rows of modules in each line. It sets both colours, because scanners need dark on light.
func drawQRCode(text string) string {
	const margin, blackOnWhite, reset = 2, "\x1b[30;107m", "\x1b[0m"
	code, err := qr.Encode(text, qr.L, qr.Auto)
	if err != nil {
		return "" // the key is printed too
	}

	size := code.Bounds().Dx()
	dark := func(x, y int) int {
		if min(x, y) < 0 || max(x, y) >= size || color.GrayModel.Convert(code.At(x, y)) != (color.Gray{}) {
			return 0
		}
		return 1
	}

	var out strings.Builder
	blocks := []string{" ", "▀", "▄", "█"}
	for y := -margin; y < size+margin; y += 2 {
		out.WriteString(blackOnWhite)
		for x := -margin; x < size+margin; x++ {
			out.WriteString(blocks[dark(x, y)+2*dark(x, y+1)])
		}
		out.WriteString(reset + "\n")
	}
	return out.String()
}
