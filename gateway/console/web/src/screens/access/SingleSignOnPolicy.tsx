import { Button, Checkbox, Group, Text, Textarea } from "@mantine/core";
import { MemberService } from "@v1/member_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { fieldValue, useDialog } from "../../ui/forms";

const { getSignInPolicy, updateSignInPolicy } = MemberService.method;

/** Shows whether members must use single sign-on, and lets an admin change that. */
export function SingleSignOnPolicy(): ReactNode {
  const policy = useCallQuery(getSignInPolicy, {}).data?.policy;
  const { dialog, open } = useDialog();
  if (!policy) {
    return null;
  }

  const { required = false, exemptMembers = [] } = policy.sso ?? {};
  const except = exemptMembers.length > 0 ? `, except for ${exemptMembers.join(", ")}` : "";
  const policyFrom = (form: FormData) => ({
    requireSecondFactor: policy.requireSecondFactor,
    sso: {
      required: form.has("required"),
      exemptMembers: fieldValue(form, "exempt")
        .split(/[\s,;]+/)
        .filter(Boolean),
    },
  });

  return (
    <Group gap="xs">
      <Text size="sm" className="written">
        Single sign-on is {required ? `required${except}` : "optional"}.
      </Text>
      <Button size="xs" variant="default" onClick={() => open("require")}>
        {required ? "Change" : "Require it"}
      </Button>
      {dialog === "require" && (
        <CallDialog
          title="Require single sign-on?"
          says="Passwords and invitation links stop working, and so do the sessions and apps that they started. API keys are not affected."
          action="Save"
          method={updateSignInPolicy}
          request={(form) => ({ policy: policyFrom(form) })}
          outdates={getSignInPolicy}
        >
          <Checkbox name="required" label="Members must use single sign-on" defaultChecked />
          <Textarea
            name="exempt"
            label="Members who may still use their password"
            description="Name an admin, so that somebody can sign in if the provider fails."
            defaultValue={exemptMembers.join("\n")}
          />
        </CallDialog>
      )}
    </Group>
  );
}

/** Shows whether a first sign-in adds a member, and lets an admin change that. */
export function ScimPolicy(): ReactNode {
  const policy = useCallQuery(getSignInPolicy, {}).data?.policy;
  const { dialog, open } = useDialog();
  if (!policy) {
    return null;
  }

  const { requireScim, requireSecondFactor } = policy;
  const action = requireScim ? "Admit newcomers" : "Require SCIM";
  return (
    <Group gap="xs">
      <Text size="sm">{requireScim ? "Only SCIM and admins add members." : "A first sign-in can add a member."}</Text>
      <Button size="xs" variant="default" onClick={() => open("require-scim")}>
        {action}
      </Button>
      {dialog === "require-scim" && (
        <CallDialog
          title={`${action}?`}
          says={
            requireScim
              ? "Anybody whom the provider signs in, and who gets a role, becomes a member."
              : "People whom neither SCIM nor an admin has added cannot sign in. The present members stay."
          }
          action={action}
          method={updateSignInPolicy}
          request={() => ({ policy: { requireSecondFactor, requireScim: !requireScim } })}
          outdates={getSignInPolicy}
        />
      )}
    </Group>
  );
}
