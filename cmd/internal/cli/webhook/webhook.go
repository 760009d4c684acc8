// Package webhook implements "granary webhook".
package webhook

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/tenant"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewCmd returns the command "granary webhook".
func NewCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "webhook",
		Short: "Manage webhooks and their deliveries",
		Long: `A webhook delivers events from your tenant's knowledge bases to a URL. Requests are signed according
to the Standard Webhooks specification (https://www.standardwebhooks.com).`,
		Example: `  granary webhook create https://example.com/hooks --event document.ready --event document.failed
  granary webhook deliveries tqz5x7k2m4ab`,
	}))
	cmd.AddCommand(
		newCreateCmd(a),
		newListCmd(a),
		newUpdateCmd(a),
		newDeleteCmd(a),
		newTestCmd(a),
		newDeliveriesCmd(a),
		newResendCmd(a),
		newRotateCmd(a),
	)
	return cmd
}

func shortWebhook(name string) string { return strings.TrimPrefix(name, "webhooks/") }

// webhookFlags are the flags that "webhook create" and "webhook update" share.
type webhookFlags struct {
	name     string
	events   []string
	kbs      []string
	disabled bool
}

func (f *webhookFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.name, "display-name", "", "human-readable name")
	cmd.Flags().StringSliceVar(&f.events, "event", nil,
		"subscribe to this event type only, such as document.ready (repeatable)")
	cmd.Flags().StringSliceVar(&f.kbs, "kb", nil, "subscribe to this knowledge base only (repeatable)")
	cmd.Flags().BoolVar(&f.disabled, "disabled", false,
		"disable deliveries; --disabled=false enables them for new events")
	_ = cmd.RegisterFlagCompletionFunc(
		"event",
		cobra.FixedCompletions(tenant.WebhookEventTypes(), cobra.ShellCompDirectiveNoFileComp),
	)
}

func (f *webhookFlags) webhook() *granaryv1.Webhook {
	w := &granaryv1.Webhook{DisplayName: f.name, EventTypes: f.events, Disabled: f.disabled}
	for _, id := range f.kbs {
		w.KnowledgeBases = append(w.KnowledgeBases, resource.KBName(id))
	}
	return w
}

func newCreateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create URL",
		Short: "Create a webhook and print its signing secret once",
		Long: `Subscribes a URL to future events. Only the signing secret is written to standard output, so you can
redirect it to a file or a secret manager.`,
		Example: "  granary webhook create https://example.com/hooks --event document.ready --kb handbook >webhook.secret",
		Args:    cmdutil.ExactArgs("URL"),
	}
	var f webhookFlags
	f.add(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		w := f.webhook()
		w.Url = args[0]
		res, err := cmdutil.Call(ctx, s, s.Webhooks.CreateWebhook, &granaryv1.CreateWebhookRequest{
			Webhook:   w,
			RequestId: cmdutil.RequestID(),
		})
		return out.Show(res, err, func() {
			out.Notef("created webhook %s: %s. Store the secret now: it is not shown again",
				shortWebhook(res.GetWebhook().GetName()), subscriptionText(res.GetWebhook()))
			out.Printf("%s\n", res.GetSecret())
		})
	})
	return cmd
}

// subscriptionText describes the event types and knowledge bases that a webhook subscribes to.
func subscriptionText(w *granaryv1.Webhook) string {
	text := cmp.Or(strings.Join(w.GetEventTypes(), ", "), "all events")
	if len(w.GetKnowledgeBases()) == 0 {
		return text
	}
	ids := make([]string, len(w.GetKnowledgeBases()))
	for i, name := range w.GetKnowledgeBases() {
		ids[i] = resource.KBID(name)
	}
	return text + " of " + strings.Join(ids, ", ")
}

// webhookState describes whether a webhook is disabled, failing or healthy.
func webhookState(w *granaryv1.Webhook) string {
	switch {
	case w.GetDisabled():
		return "disabled: " + w.GetDisabledReason()
	case w.GetFailingSince() != nil:
		return "failing since " + output.Time(w.GetFailingSince())
	}
	return "ok"
}

func newListCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List webhooks and their delivery status",
		Example: "  granary webhook list",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			all, err := cmdutil.Call(ctx, s, s.Webhooks.ListWebhooks, &granaryv1.ListWebhooksRequest{})
			return out.Show(all, err, func() {
				if len(all.GetWebhooks()) == 0 {
					out.Notef("no webhooks; create one with: granary webhook create https://…")
				}
				printWebhooks(out, all.GetWebhooks()...)
			})
		}),
	}
}

func printWebhooks(o *output.Printer, all ...*granaryv1.Webhook) {
	if len(all) == 0 {
		return
	}
	var rows [][]output.Cell
	for _, w := range all {
		rows = append(
			rows,
			output.Cells(
				shortWebhook(w.GetName()),
				webhookState(w),
				output.Dash(w.GetDisplayName()),
				subscriptionText(w),
				w.GetUrl(),
			),
		)
	}
	o.Table([]string{"WEBHOOK", "STATE", "DISPLAY NAME", "EVENTS", "URL"}, rows)
}

func newUpdateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update WEBHOOK",
		Short: "Update, disable or enable a webhook",
		Example: `  granary webhook update tqz5x7k2m4ab --url https://example.com/new
  granary webhook update tqz5x7k2m4ab --disabled=false`,
		Args: cmdutil.ExactArgs("WEBHOOK"),
	}
	var f webhookFlags
	f.add(cmd)
	url := cmd.Flags().String("url", "", "endpoint URL")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		w := f.webhook()
		w.Name, w.Url = args[0], *url
		mask := &fieldmaskpb.FieldMask{}
		for _, field := range [][2]string{{"url", "url"}, {"display-name", "display_name"}, {"event", "event_types"}, {"kb", "knowledge_bases"}, {"disabled", "disabled"}} {
			if cmd.Flags().Changed(field[0]) {
				mask.Paths = append(mask.Paths, field[1])
			}
		}
		if len(mask.GetPaths()) == 0 {
			return cmdutil.Usagef("nothing to change: pass --url, --event, --kb, --display-name or --disabled")
		}
		res, err := cmdutil.Call(ctx, s, s.Webhooks.UpdateWebhook, &granaryv1.UpdateWebhookRequest{
			Webhook:    w,
			UpdateMask: mask,
			RequestId:  cmdutil.RequestID(),
		})
		return out.Show(res, err, func() { printWebhooks(out, res.GetWebhook()) })
	})
	return cmd
}

func newDeleteCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "delete WEBHOOK",
		Short:   "Delete a webhook and its pending deliveries",
		Example: "  granary webhook delete tqz5x7k2m4ab",
		Args:    cmdutil.ExactArgs("WEBHOOK"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.Webhooks.DeleteWebhook, &granaryv1.DeleteWebhookRequest{
				Name:      args[0],
				RequestId: cmdutil.RequestID(),
			})
			return out.Show(res, err, func() { out.Printf("deleted webhook %s\n", shortWebhook(args[0])) })
		}),
	}
}

func newTestCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "test WEBHOOK",
		Short:   "Send a test event and show the endpoint's response",
		Example: "  granary webhook test tqz5x7k2m4ab --event document.failed",
		Args:    cmdutil.ExactArgs("WEBHOOK"),
	}
	event := cmd.Flags().String("event", "", "event type (default: the first type that the webhook subscribes to)")
	_ = cmd.RegisterFlagCompletionFunc(
		"event",
		cobra.FixedCompletions(tenant.WebhookEventTypes(), cobra.ShellCompDirectiveNoFileComp),
	)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		res, err := cmdutil.Call(ctx, s, s.Webhooks.TestWebhook, &granaryv1.TestWebhookRequest{
			Name:      args[0],
			EventType: *event,
		})
		d := res.GetDelivery()
		if err == nil && !out.JSON && d.GetState() != granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_DELIVERED {
			return &cmdutil.Failure{Message: d.GetEventType() + " was not delivered: " + responseText(d)}
		}
		return out.Show(res, err, func() {
			out.Printf("%s was delivered: %s in %s\n", d.GetEventType(), responseText(d), tookText(d))
		})
	})
	return cmd
}

// responseText describes the last response of the endpoint, or why there was none.
func responseText(d *granaryv1.WebhookDelivery) string {
	if d.GetStatusCode() > 0 {
		return "status " + strconv.Itoa(int(d.GetStatusCode()))
	}
	return d.GetErrorReason() + ", " + d.GetErrorMessage()
}

func tookText(d *granaryv1.WebhookDelivery) string {
	return d.GetLastAttemptDuration().AsDuration().Round(time.Millisecond).String()
}

func newDeliveriesCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "deliveries WEBHOOK",
		Short:   "List a webhook's last 100 deliveries, newest first",
		Example: "  granary webhook deliveries tqz5x7k2m4ab --outcome failed",
		Args:    cmdutil.ExactArgs("WEBHOOK"),
	}
	states := cmdutil.EnumValues(granaryv1.WebhookDeliveryState(0).Descriptor())
	outcome := cmd.Flags().String("outcome", "", "filter by outcome: "+strings.Join(states, ", "))
	_ = cmd.RegisterFlagCompletionFunc("outcome", cobra.FixedCompletions(states, cobra.ShellCompDirectiveNoFileComp))
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		req := &granaryv1.ListWebhookDeliveriesRequest{Parent: args[0]}
		if *outcome != "" {
			n, ok := granaryv1.WebhookDeliveryState_value["WEBHOOK_DELIVERY_STATE_"+strings.ToUpper(*outcome)]
			if !ok || n == 0 {
				return cmdutil.Usagef("--outcome: %q is not one of %s", *outcome, strings.Join(states, ", "))
			}
			req.State = granaryv1.WebhookDeliveryState(n)
		}
		all, err := cmdutil.Call(ctx, s, s.Webhooks.ListWebhookDeliveries, req)
		return out.Show(all, err, func() {
			var rows [][]output.Cell
			for _, d := range all.GetDeliveries() {
				rows = append(rows, output.Cells(
					resource.LastSegment(d.GetName()),
					output.Time(d.GetLastAttemptTime()),
					output.FlagName(
						output.Enum(d.GetState()),
					),
					strconv.Itoa(int(d.GetAttempts())),
					responseText(d),
					tookText(d),
					d.GetEventType(),
					d.GetSubject(),
				))
			}
			out.List(
				"no deliveries",
				[]string{"DELIVERY", "LAST ATTEMPT", "OUTCOME", "ATTEMPTS", "RESPONSE", "DURATION", "EVENT", "SUBJECT"},
				rows,
			)
		})
	})
	return cmd
}

func newResendCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "resend WEBHOOK [DELIVERY]",
		Short: "Resend one delivery, or all events since a given time",
		Long:  `Resends events with their original ids, so that the receiver can deduplicate them.`,
		Example: `  granary webhook resend tqz5x7k2m4ab msg_0b9c2d4e5f60718293a4b5c6d7e8f901_42
  granary webhook resend tqz5x7k2m4ab --since 2h`,
		Args: cobra.RangeArgs(1, 2),
	}
	since := cmd.Flags().String("since", "", "resend all events since an age (2h, 3d) or a time (2027-03-01T00:00:00Z)")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		if (len(args) == 2) == (*since != "") {
			return cmdutil.Usagef("specify either a DELIVERY or --since")
		}
		req := &granaryv1.ResendWebhookDeliveriesRequest{Name: args[0]}
		if *since != "" {
			at, err := parseSince(*since, time.Now())
			if err != nil {
				return cmdutil.Usagef("--since: %s", err)
			}
			req.What = &granaryv1.ResendWebhookDeliveriesRequest_Since{Since: at}
		} else {
			req.What = &granaryv1.ResendWebhookDeliveriesRequest_Delivery{Delivery: args[1]}
		}
		res, err := cmdutil.Call(ctx, s, s.Webhooks.ResendWebhookDeliveries, req)
		return out.Show(res, err, func() {
			out.Printf("resending; check progress with: granary webhook deliveries %s\n", shortWebhook(args[0]))
		})
	})
	return cmd
}

// parseSince parses a time, a date, or a duration before now.
func parseSince(text string, now time.Time) (*timestamppb.Timestamp, error) {
	if age, err := cmdutil.ParseDuration(text); err == nil {
		return timestamppb.New(now.Add(-age)), nil
	}
	return cmdutil.ParseExpiry(text, now)
}

func newRotateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rotate WEBHOOK",
		Short: "Rotate a webhook's signing secret and print it once",
		Long: `Creates a new signing secret. During the --keep period, requests are signed with both secrets, so
that you can update the receiver without rejected deliveries.`,
		Example: "  granary webhook rotate tqz5x7k2m4ab --keep 7d >webhook.secret",
		Args:    cmdutil.ExactArgs("WEBHOOK"),
	}
	keep := cmd.Flags().String("keep", "24h", "how long the previous secret stays valid; 0 revokes it immediately")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		overlap, err := cmdutil.ParseDurationOrZero("--keep", *keep)
		if err != nil {
			return err
		}
		res, err := cmdutil.Call(ctx, s, s.Webhooks.RotateWebhookSecret, &granaryv1.RotateWebhookSecretRequest{
			Name:       args[0],
			KeepFormer: durationpb.New(overlap),
			RequestId:  cmdutil.RequestID(),
		})
		return out.Show(res, err, func() {
			out.Notef(
				"the previous secret of webhook %s stays valid for %s. Store the new secret now: it is not shown again",
				shortWebhook(args[0]),
				*keep,
			)
			out.Printf("%s\n", res.GetSecret())
		})
	})
	return cmd
}
