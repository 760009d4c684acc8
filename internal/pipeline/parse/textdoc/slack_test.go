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
