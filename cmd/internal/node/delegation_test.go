package node_test

import (
	"fmt"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"
	"github.com/google/uuid"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/oidctest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestL11_AKeyActsForAMember(t *testing.T) {
	t.Parallel()
	env := newBotEnv(t)
	session := env.server.Join(t, "root@example.com", "admin")

	env.bothNeedThePermission()
	env.publicResponsesHaveNoHiddenFields()
	env.conversationsStayPrivate(session)
	env.membersShareTheKeysLimit()

	bob := client.ForMember(env.key, "bob@example.com")
	env.admin("", "member deactivate bob@example.com")
	nodetest.Await(t, "the deactivation", func() bool { return strings.Contains(env.as(bob, "whoami"), "deactivated") })

	id := strings.Split(env.key, "_")[2]
	nodetest.Await(t, "the audit log", func() bool {
		return strings.Contains(env.admin("", "audit list --since 1h"), "bob@example.com via "+id)
	})
	env.admin("", "key revoke "+id)
	awaitRejection(t, env.server.URL, client.ForMember(env.key, "ada@example.com"))
}

func TestL11_AKeyFollowsTheMembersIdentityProvider(t *testing.T) {
	t.Parallel()
	c := newCompany(t, oidctest.Okta, recheckOften)
	c.signIn("ada")
	create := &v1.CreateApiKeyRequest{Grants: []*v1.AccessGrant{{Role: "admin"}}, ActForMembers: true}
	ada := client.ForMember(ok(c.Access.CreateApiKey(t.Context(), create))(t).GetSecret(), adaAddress)

	nodetest.Await(t, "the provider's group", func() bool {
		return strings.Contains(awaitCaller(t, c.URL, ada).String(), "group:sales")
	})
	c.idp.ChangeAccount("ada", func(a *oidctest.Account) { a.Disabled = true })
	c.awaitCode(ada, connect.CodeFailedPrecondition)
}

func (env *botEnv) as(token, command string) string {
	out, _ := env.run(env.Context(), token, "", command)
	return out
}

func (env *botEnv) bothNeedThePermission() {
	const search = "search handbook office"
	ada, bob := client.ForMember(env.key, "Ada@Example.com"), client.ForMember(env.key, "bob@example.com")
	env.expect(env.as(ada, search), "payroll")
	env.expect(env.as(bob, search), "kettle", "-payroll")
	env.expect(env.as(bob, search+" --as-user ada@example.com"), "-payroll")
	env.expect(env.as(ada, "kb list"), "legal", "-board")
	env.expect(env.as(ada, "search board office"), "-merger")
	env.expect(env.as(bob, "search legal office"), "-lawsuit")
	env.expect(env.as(env.key, "search legal office --as-user bob@example.com"), "lawsuit") // it checks only rules

	plain := env.admin("", "key create --act-for-members")
	for _, member := range []string{"ada@example.com", "root@example.com"} {
		env.expect(env.as(client.ForMember(plain, member), search), "kettle", "-payroll")
	}

	mighty := env.admin("", "key create --act-for-members --role admin")
	root := client.ForMember(mighty, "root@example.com")
	env.expect(env.as(root, search), "payroll")
	env.expect(env.as(client.ForPublic(mighty, "root@example.com"), search), "kettle", "-payroll")
	for _, command := range []string{"kb create more", "key create", "account show"} {
		env.expect(env.as(root, command), "can only search")
	}

	unpermitted := env.admin("", "key create --role admin")
	env.expect(env.as(client.ForMember(unpermitted, "bob@example.com"), search), "cannot act for members")
	for _, token := range []string{
		env.key + ".",
		client.ForMember(env.key, ""),
		client.ForPublic(env.key, "system"),
		client.ForMember(bob, "ada@example.com"),
		strings.Replace(bob, ".member.", ".admin.", 1),
	} {
		awaitRejection(env.T, env.server.URL, token)
	}
}

func (env *botEnv) publicResponsesHaveNoHiddenFields() {
	env.admin("", "kb update legal --hidden-fields cost")
	env.admin(`{"id": "1", "title": "Stapler", "cost": "sevenpence"}`, "doc import legal - --wait")

	const search = "search legal stapler --json"
	env.expect(env.as(client.ForMember(env.key, "ada@example.com"), search), "sevenpence")
	env.expect(env.as(client.ForPublic(env.key, "ada@example.com"), search), "Stapler", "-sevenpence")
}

func (env *botEnv) conversationsStayPrivate(session string) {
	own := nodetest.Dial(env, env.server.URL, session)
	bot := nodetest.Dial(env, env.server.URL, client.ForMember(env.key, "root@example.com"))
	send := func(c *nodetest.Clients, req *v1.AskRequest) (answerID string, err error) {
		req.KnowledgeBase, req.Question = "handbook", botQuestion
		stream := ok(c.Answers.Ask(env.Context(), req))(env)
		defer func() { _ = stream.Close() }()
		for err == nil {
			var message *v1.AskResponse
			message, err = stream.Receive()
			answerID += message.GetAnswerId()
		}
		return answerID, err
	}

	conversation := uuid.NewString()
	_, err := send(own, &v1.AskRequest{ConversationId: conversation})
	env.expect(fmt.Sprint(err), "EOF")
	_, err = send(bot, &v1.AskRequest{ConversationId: conversation})
	env.expect(fmt.Sprint(err), "failed_precondition")
	_, err = bot.Chats.ListConversations(env.Context(), &v1.ListConversationsRequest{})
	env.expect(fmt.Sprint(err), "permission_denied")

	for asker, other := range map[*nodetest.Clients]*nodetest.Clients{own: bot, bot: own} {
		id, _ := send(asker, &v1.AskRequest{Store: true})
		ok(asker.Answers.GetAnswer(env.Context(), &v1.GetAnswerRequest{AnswerId: id}))(env)
		_, err = other.Answers.GetAnswer(env.Context(), &v1.GetAnswerRequest{AnswerId: id})
		env.expect(fmt.Sprint(err), "not_found")
		_, err = send(other, &v1.AskRequest{PreviousAnswerId: id})
		env.expect(fmt.Sprint(err), "not_found")
	}
}

func (env *botEnv) membersShareTheKeysLimit() {
	key := env.admin("", "key create --act-for-members --rate-limit 40")
	call := func(member string) error {
		c := nodetest.Dial(env, env.server.URL, client.ForMember(key, member))
		_, err := c.Access.WhoAmI(env.Context(), &v1.WhoAmIRequest{})
		return err
	}

	var err error
	for i := 0; i < 100 && err == nil; i++ {
		err = call("bob@example.com")
	}
	env.expect(fmt.Sprint(err), "resource_exhausted")
	if err := call("ada@example.com"); err != nil {
		env.Errorf("one member has used up the key's limit: %v", err)
	}
}
