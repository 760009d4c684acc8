package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func shortGroup(name string) string { return strings.TrimPrefix(name, "group:") }

func (a *app) groupCommand() *cobra.Command {
	cmd := a.client(a.group(&cobra.Command{
		Use:   "group",
		Short: "Manage the tenant's group directory",
		Long: `Access rules and roles refer to a group as group:ID. A MEMBER is user:ID, key:ID, or group:ID for a
nested group. The directory adds to the groups that a token states. All nodes apply a change within
a second.`,
		Example: `  granary group add ops user:u17 group:on-call
  granary role grant group:ops viewer --kb handbook`,
	}))
	cmd.AddCommand(a.groupSet(), a.groupChange("add", "Add members to a group, and create it if necessary"),
		a.groupChange("remove", "Remove members from a group"), a.groupList(), a.groupMembers(), a.groupDelete())
	return cmd
}

func (o *output) groups(list ...*granaryv1.Group) {
	var rows [][]cell
	for _, g := range list {
		rows = append(rows, cells(g.GetId(), fmt.Sprint(g.GetMemberCount())))
	}
	o.table([]string{"GROUP", "MEMBERS"}, rows)
}

func (a *app) groupSet() *cobra.Command {
	return &cobra.Command{
		Use:     "set GROUP [MEMBER...]",
		Short:   "Create a group, or replace all its members",
		Example: "  granary group set ops user:u17 user:u42",
		Args:    minArgs("GROUP"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.groups.SetGroup, &granaryv1.SetGroupRequest{Group: shortGroup(args[0]), Members: args[1:], RequestId: requestID()})
			return out.show(res, err, func() { out.groups(res.GetGroup()) })
		}),
	}
}

// groupChange returns the command add or remove.
func (a *app) groupChange(verb, short string) *cobra.Command {
	return &cobra.Command{
		Use:     verb + " GROUP MEMBER...",
		Short:   short,
		Example: "  granary group " + verb + " ops user:u17",
		Args:    minArgs("GROUP", "MEMBER"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			req := &granaryv1.UpdateGroupMembersRequest{Group: shortGroup(args[0]), Add: args[1:], RequestId: requestID()}
			if verb == "remove" {
				req.Add, req.Remove = nil, args[1:]
				// Removing from a misspelled group must not look like success.
				if _, err := call(ctx, s, s.groups.ListGroupMembers, &granaryv1.ListGroupMembersRequest{Group: req.GetGroup(), PageSize: 1}); err != nil {
					return err
				}
			}
			res, err := call(ctx, s, s.groups.UpdateGroupMembers, req)
			return out.show(res, err, func() { out.groups(res.GetGroup()) })
		}),
	}
}

func (a *app) groupList() *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List groups",
		Example: "  granary group list",
		Args:    cobra.NoArgs,
		RunE: a.run(func(ctx context.Context, s *session, out *output, _ []string) error {
			all, err := listAll(ctx, s, s.groups.ListGroups, &granaryv1.ListGroupsRequest{PageSize: listPage})
			return out.show(all, err, func() {
				if len(all.GetGroups()) == 0 {
					out.notef("no groups in the directory; groups in tokens still apply")
					return
				}
				out.groups(all.GetGroups()...)
			})
		}),
	}
}

func (a *app) groupMembers() *cobra.Command {
	return &cobra.Command{
		Use:     "members GROUP",
		Short:   "List the direct members of a group",
		Example: "  granary group members ops",
		Args:    exactArgs("GROUP"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			all, err := listAll(ctx, s, s.groups.ListGroupMembers, &granaryv1.ListGroupMembersRequest{Group: shortGroup(args[0]), PageSize: listPage})
			return out.show(all, err, func() {
				var rows [][]cell
				for _, member := range all.GetMembers() {
					rows = append(rows, cells(member))
				}
				out.table([]string{"MEMBER"}, rows)
			})
		}),
	}
}

func (a *app) groupDelete() *cobra.Command {
	return &cobra.Command{
		Use:     "delete GROUP",
		Short:   "Delete a group from the directory",
		Long:    `Rules and roles that name the group stay. Its former members no longer match them, not even a deny list.`,
		Example: "  granary group delete ops",
		Args:    exactArgs("GROUP"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.groups.DeleteGroup, &granaryv1.DeleteGroupRequest{Group: shortGroup(args[0])})
			return out.show(res, err, func() { out.printf("deleted group %s\n", oneLine(shortGroup(args[0]))) })
		}),
	}
}
