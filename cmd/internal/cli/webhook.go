package cli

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

	"granary.dev/granary/internal/domain/tenant"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) webhookCommand() *cobra.Command {
	cmd := a.client(a.group(&cobra.Command{
		Use:   "webhook",
		Short: "Manage webhooks and their deliveries",
		Long: `A webhook delivers events from your tenant's knowledge bases to a URL. Requests are signed according
to the Standard Webhooks specification (https://www.standardwebhooks.com).`,
		Example: `  granary webhook create https://example.com/hooks --event document.ready --event document.failed
  granary webhook deliveries tqz5x7k2m4ab`,
	}))
	cmd.AddCommand(a.webhookCreate(), a.webhookList(), a.webhookUpdate(), a.webhookDelete(), a.webhookTest(), a.webhookDeliveries(), a.webhookResend(), a.webhookRotate())
	return cmd
}

func shortWebhook(name string) string { return strings.TrimPrefix(name, "webhooks/") }

// webhookFlags say what an address is told.
type webhookFlags struct {
	name     string
	events   []string
	kbs      []string
	disabled bool
}

func (f *webhookFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.name, "display-name", "", "human-readable name")
	cmd.Flags().StringSliceVar(&f.events, "event", nil, "subscribe to this event type only, such as document.ready (repeatable)")
	cmd.Flags().StringSliceVar(&f.kbs, "kb", nil, "subscribe to this knowledge base only (repeatable)")
	cmd.Flags().BoolVar(&f.disabled, "disabled", false, "disable deliveries; --disabled=false enables them for new events")
	_ = cmd.RegisterFlagCompletionFunc("event", cobra.FixedCompletions(tenant.WebhookEventTypes(), cobra.ShellCompDirectiveNoFileComp))
}

func (f *webhookFlags) webhook() *granaryv1.Webhook {
	w := &granaryv1.Webhook{DisplayName: f.name, EventTypes: f.events, Disabled: f.disabled}
	for _, id := range f.kbs {
		w.KnowledgeBases = append(w.KnowledgeBases, kbName(id))
	}
	return w
}

func (a *app) webhookCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create URL",
		Short: "Create a webhook and print its signing secret once",
		Long: `Subscribes a URL to future events. Only the signing secret is written to standard output, so you can
redirect it to a file or a secret manager.`,
		Example: "  granary webhook create https://example.com/hooks --event document.ready --kb handbook >webhook.secret",
		Args:    exactArgs("URL"),
	}
	var f webhookFlags
	f.add(cmd)
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		w := f.webhook()
		w.Url = args[0]
		res, err := call(ctx, s, s.hooks.CreateWebhook, &granaryv1.CreateWebhookRequest{Webhook: w, RequestId: requestID()})
		return out.show(res, err, func() {
			out.notef("created webhook %s: %s. Store the secret now: it is not shown again", shortWebhook(res.GetWebhook().GetName()), wishText(res.GetWebhook()))
			out.printf("%s\n", res.GetSecret())
		})
	})
	return cmd
}

// wishText says what a webhook is told.
func wishText(w *granaryv1.Webhook) string {
	text := cmp.Or(strings.Join(w.GetEventTypes(), ", "), "all events")
	if len(w.GetKnowledgeBases()) == 0 {
		return text
	}
	ids := make([]string, len(w.GetKnowledgeBases()))
	for i, name := range w.GetKnowledgeBases() {
		ids[i] = shortKB(name)
	}
	return text + " of " + strings.Join(ids, ", ")
}

// webhookState says whether a webhook is told anything.
func webhookState(w *granaryv1.Webhook) string {
	switch {
	case w.GetDisabled():
		return "disabled: " + w.GetDisabledReason()
	case w.GetFailingSince() != nil:
		return "failing since " + stamp(w.GetFailingSince())
	}
	return "ok"
}

func (a *app) webhookList() *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List webhooks and their delivery status",
		Example: "  granary webhook list",
		Args:    cobra.NoArgs,
		RunE: a.run(func(ctx context.Context, s *session, out *output, _ []string) error {
			all, err := call(ctx, s, s.hooks.ListWebhooks, &granaryv1.ListWebhooksRequest{})
			return out.show(all, err, func() {
				if len(all.GetWebhooks()) == 0 {
					out.notef("no webhooks; create one with: granary webhook create https://…")
				}
				out.webhooks(all.GetWebhooks()...)
			})
		}),
	}
}

func (o *output) webhooks(all ...*granaryv1.Webhook) {
	if len(all) == 0 {
		return
	}
	var rows [][]cell
	for _, w := range all {
		rows = append(rows, cells(shortWebhook(w.GetName()), webhookState(w), dash(w.GetDisplayName()), wishText(w), w.GetUrl()))
	}
	o.table([]string{"WEBHOOK", "STATE", "DISPLAY NAME", "EVENTS", "URL"}, rows)
}

func (a *app) webhookUpdate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update WEBHOOK",
		Short: "Update, disable or enable a webhook",
		Example: `  granary webhook update tqz5x7k2m4ab --url https://example.com/new
  granary webhook update tqz5x7k2m4ab --disabled=false`,
		Args: exactArgs("WEBHOOK"),
	}
	var f webhookFlags
	f.add(cmd)
	url := cmd.Flags().String("url", "", "endpoint URL")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		w := f.webhook()
		w.Name, w.Url = args[0], *url
		mask := &fieldmaskpb.FieldMask{}
		for _, field := range [][2]string{{"url", "url"}, {"display-name", "display_name"}, {"event", "event_types"}, {"kb", "knowledge_bases"}, {"disabled", "disabled"}} {
			if cmd.Flags().Changed(field[0]) {
				mask.Paths = append(mask.Paths, field[1])
			}
		}
		if len(mask.GetPaths()) == 0 {
			return usagef("nothing to change: pass --url, --event, --kb, --display-name or --disabled")
		}
		res, err := call(ctx, s, s.hooks.UpdateWebhook, &granaryv1.UpdateWebhookRequest{Webhook: w, UpdateMask: mask, RequestId: requestID()})
		return out.show(res, err, func() { out.webhooks(res.GetWebhook()) })
	})
	return cmd
}

func (a *app) webhookDelete() *cobra.Command {
	return &cobra.Command{
		Use:     "delete WEBHOOK",
		Short:   "Delete a webhook and its pending deliveries",
		Example: "  granary webhook delete tqz5x7k2m4ab",
		Args:    exactArgs("WEBHOOK"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.hooks.DeleteWebhook, &granaryv1.DeleteWebhookRequest{Name: args[0], RequestId: requestID()})
			return out.show(res, err, func() { out.printf("deleted webhook %s\n", shortWebhook(args[0])) })
		}),
	}
}

func (a *app) webhookTest() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "test WEBHOOK",
		Short:   "Send a test event and show the endpoint's response",
		Example: "  granary webhook test tqz5x7k2m4ab --event document.failed",
		Args:    exactArgs("WEBHOOK"),
	}
	event := cmd.Flags().String("event", "", "event type (default: the first type that the webhook subscribes to)")
	_ = cmd.RegisterFlagCompletionFunc("event", cobra.FixedCompletions(tenant.WebhookEventTypes(), cobra.ShellCompDirectiveNoFileComp))
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		res, err := call(ctx, s, s.hooks.TestWebhook, &granaryv1.TestWebhookRequest{Name: args[0], EventType: *event})
		d := res.GetDelivery()
		if err == nil && !out.json && d.GetState() != granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_DELIVERED {
			return &failure{message: d.GetEventType() + " was not delivered: " + answerText(d)}
		}
		return out.show(res, err, func() { out.printf("%s was delivered: %s in %s\n", d.GetEventType(), answerText(d), tookText(d)) })
	})
	return cmd
}

// answerText is what the address said last.
func answerText(d *granaryv1.WebhookDelivery) string {
	if d.GetStatusCode() > 0 {
		return "status " + strconv.Itoa(int(d.GetStatusCode()))
	}
	return d.GetErrorReason() + ", " + d.GetErrorMessage()
}

func tookText(d *granaryv1.WebhookDelivery) string {
	return d.GetLastAttemptDuration().AsDuration().Round(time.Millisecond).String()
}

func (a *app) webhookDeliveries() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "deliveries WEBHOOK",
		Short:   "List a webhook's last 100 deliveries, newest first",
		Example: "  granary webhook deliveries tqz5x7k2m4ab --outcome failed",
		Args:    exactArgs("WEBHOOK"),
	}
	states := enumValues(granaryv1.WebhookDeliveryState(0).Descriptor())
	outcome := cmd.Flags().String("outcome", "", "filter by outcome: "+strings.Join(states, ", "))
	_ = cmd.RegisterFlagCompletionFunc("outcome", cobra.FixedCompletions(states, cobra.ShellCompDirectiveNoFileComp))
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		req := &granaryv1.ListWebhookDeliveriesRequest{Parent: args[0]}
		if *outcome != "" {
			n, ok := granaryv1.WebhookDeliveryState_value["WEBHOOK_DELIVERY_STATE_"+strings.ToUpper(*outcome)]
			if !ok || n == 0 {
				return usagef("--outcome: %q is not one of %s", *outcome, strings.Join(states, ", "))
			}
			req.State = granaryv1.WebhookDeliveryState(n)
		}
		all, err := call(ctx, s, s.hooks.ListWebhookDeliveries, req)
		return out.show(all, err, func() {
			var rows [][]cell
			for _, d := range all.GetDeliveries() {
				rows = append(rows, cells(lastSegment(d.GetName()), stamp(d.GetLastAttemptTime()),
					flagName(enumText(d.GetState())), strconv.Itoa(int(d.GetAttempts())), answerText(d), tookText(d), d.GetEventType(), d.GetSubject()))
			}
			out.list("no deliveries", []string{"DELIVERY", "LAST ATTEMPT", "OUTCOME", "ATTEMPTS", "RESPONSE", "DURATION", "EVENT", "SUBJECT"}, rows)
		})
	})
	return cmd
}

func (a *app) webhookResend() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "resend WEBHOOK [DELIVERY]",
		Short: "Resend one delivery, or all events since a given time",
		Long:  `Resends events with their original ids, so that the receiver can deduplicate them.`,
		Example: `  granary webhook resend tqz5x7k2m4ab msg_0b9c2d4e5f60718293a4b5c6d7e8f901_42
  granary webhook resend tqz5x7k2m4ab --since 2h`,
		Args: cobra.RangeArgs(1, 2),
	}
	since := cmd.Flags().String("since", "", "resend all events since an age (2h, 3d) or a time (2027-03-01T00:00:00Z)")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		if (len(args) == 2) == (*since != "") {
			return usagef("specify either a DELIVERY or --since")
		}
		req := &granaryv1.ResendWebhookDeliveriesRequest{Name: args[0]}
		if *since != "" {
			at, err := momentOf(*since, time.Now())
			if err != nil {
				return usagef("--since: %s", err)
			}
			req.What = &granaryv1.ResendWebhookDeliveriesRequest_Since{Since: at}
		} else {
			req.What = &granaryv1.ResendWebhookDeliveriesRequest_Delivery{Delivery: args[1]}
		}
		res, err := call(ctx, s, s.hooks.ResendWebhookDeliveries, req)
		return out.show(res, err, func() {
			out.printf("resending; check progress with: granary webhook deliveries %s\n", shortWebhook(args[0]))
		})
	})
	return cmd
}

// momentOf reads a time, a date, or how long ago it was.
func momentOf(text string, now time.Time) (*timestamppb.Timestamp, error) {
	if age, err := parseAge(text); err == nil {
		return timestamppb.New(now.Add(-age)), nil
	}
	return endOf(text, now)
}

func (a *app) webhookRotate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rotate WEBHOOK",
		Short: "Rotate a webhook's signing secret and print it once",
		Long: `Creates a new signing secret. During the --keep period, requests are signed with both secrets, so
that you can update the receiver without rejected deliveries.`,
		Example: "  granary webhook rotate tqz5x7k2m4ab --keep 7d >webhook.secret",
		Args:    exactArgs("WEBHOOK"),
	}
	keep := cmd.Flags().String("keep", "24h", "how long the previous secret stays valid; 0 revokes it immediately")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		former, err := parseAgeOrZero("--keep", *keep)
		if err != nil {
			return err
		}
		res, err := call(ctx, s, s.hooks.RotateWebhookSecret, &granaryv1.RotateWebhookSecretRequest{Name: args[0], KeepFormer: durationpb.New(former), RequestId: requestID()})
		return out.show(res, err, func() {
			out.notef("the previous secret of webhook %s stays valid for %s. Store the new secret now: it is not shown again", shortWebhook(args[0]), *keep)
			out.printf("%s\n", res.GetSecret())
		})
	})
	return cmd
}
