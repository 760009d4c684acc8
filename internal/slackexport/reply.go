package slackexport

import (
	"encoding/json"
	"strings"
)

// ReplyBlockPrefix begins the id of the first block in each reply of "granary slack".
const ReplyBlockPrefix = "granary_reply:"

// IsBotReply reports whether the blocks of a message are those of such a reply.
func IsBotReply(blocks json.RawMessage) bool {
	var all []struct {
		ID string `json:"block_id"`
	}
	return json.Unmarshal(blocks, &all) == nil && len(all) > 0 && strings.HasPrefix(all[0].ID, ReplyBlockPrefix)
}
