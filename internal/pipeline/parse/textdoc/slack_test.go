package textdoc

import (
	"testing"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestSlackMessagesKeepTheirBlocksAndThreads_K4(t *testing.T) {
	const day = `[
{"type":"message","ts":"1741077060.000200","username":"scale","text":"Overweight","blocks":[
 {"type":"header","text":{"type":"plain_text","text":"Overweight"}},{"type":"section","fields":[{"type":"mrkdwn","text":"Cart 4"}]},
 {"type":"actions","elements":[{"type":"button","text":{"text":"Dismiss"}}]}]},
{"type":"message","ts":"1741077120.000200","username":"oven","attachments":[{"fallback":"n/a","pretext":"Baked","fields":[{"title":"Loaves","value":"40"},{"value":7}]},
 {"blocks":[{"type":"rich_text","elements":[{"type":"rich_text_section","elements":[{"type":"text","text":"a < b, "},{"type":"user","user_id":"U1","user_name":"Miller"}]}]}]}]},
{"type":"message","ts":"1741077180.000200","thread_ts":"1741077060.000200","username":"carter","text":"*Unloaded*","blocks":[
 {"type":"rich_text","elements":[{"type":"rich_text_section","elements":[{"type":"text","text":"Unloaded"}]}]}]},
{"type":"message","ts":"1741077240.000200","thread_ts":"1740990660.000200","username":"carter","text":"Done"}]`
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.json", "", []byte(day)), `
p 2025-03-04 08:31 UTC, scale: Overweight⏎Cart 4
p 2025-03-04 08:33 UTC, carter (in thread): *Unloaded*
p 2025-03-04 08:32 UTC, oven: Baked⏎Loaves: 40⏎a < b, @Miller
p 2025-03-04 08:34 UTC, carter (in the thread of 2025-03-03 08:31 UTC): Done`)
}

func TestSlackTextAndBlocksAreBothKeptUnlessOneRepeatsTheOther_K4(t *testing.T) {
	section := func(elements string) string { return `{"type":"rich_text_section","elements":[` + elements + `]}` }
	rich := func(parts string) string { return `"blocks":[{"type":"rich_text","elements":[` + parts + `]}]` }
	text := func(s string) string { return `{"type":"text","text":"` + s + `"}` }
	list := `{"type":"rich_text_list","elements":[` + section(text("Rye")) + `,` + section(text("Oats")) + `]}`

	for name, c := range map[string]struct{ fields, want string }{
		"a notification's text": {
			`"text":"Alarm",` + rich(section(text("The sluice is open"))), "Alarm⏎The sluice is open",
		},
		"a text that the blocks begin with": {
			`"text":"Cart 4",` + rich(section(text("Cart 4 is overweight"))), "Cart 4 is overweight",
		},
		"a list below a summary": {`"text":"2 orders",` + rich(list), "2 orders⏎Rye⏎Oats"},
		"a person's list":        {`"text":"1. Rye\n2. Oats",` + rich(list), "1. Rye⏎2. Oats"},
		"a person's styles and links": {
			`"text":"un*sift*ed &amp; <https://example.com/a|dry> <!here>",` + rich(section(
				text("unsifted & ")+`,{"type":"link","url":"https://example.com/a","text":"dry"},`+
					`{"type":"broadcast","range":"here"}`)),
			"un*sift*ed & dry (https://example.com/a) @here",
		},
		"a date and a broadcast": {
			`"text":"Reminder",` + rich(section(
				`{"type":"broadcast","range":"channel"},`+text(" due ")+`,{"type":"date","timestamp":1741077060}`)),
			"Reminder⏎@channel due 2025-03-04 08:31 UTC",
		},
		"a number in a field": {`"attachments":[{"fields":[{"title":"Loaves","value":40}]}]`, "Loaves: 40"},
		"an email": {
			`"files":[{"name":"Order","plain_text":"Ten sacks <dry>"}]`, "File: Order⏎Ten sacks <dry>",
		},
	} {
		t.Run(name, func(t *testing.T) {
			day := `[{"type":"message","ts":"1741077060.000200","username":"mill",` + c.fields + `}]`
			parsetest.WantOutline(
				t,
				parsetest.MustParse(t, "a.json", "", []byte(day)),
				"p 2025-03-04 08:31 UTC, mill: "+c.want,
			)
		})
	}
}
