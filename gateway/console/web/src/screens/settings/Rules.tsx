import { Button, Paper, Text, TextInput } from "@mantine/core";
import { type AccessRule, AccessRuleService } from "@v1/access_rule_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { type Columns, DataTable, Pager, RowAction, usePageToken } from "../../ui/DataTable";
import { count } from "../../ui/format";
import { useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { QueryResult } from "../../ui/QueryResult";
import { RuleEditFields, ruleEditIn } from "../../ui/RuleEditFields";
import { describeAllow, ListFields, ruleIn } from "../../ui/RuleFields";
import type { Change } from "../sharing/draft";
import { NamedRuleEffect } from "../sharing/NamedRuleEffect";

const { listAccessRules, setAccessRule, deleteAccessRule } = AccessRuleService.method;

function clamped(text: string): ReactNode {
  return (
    <Text size="sm" lineClamp={4} className="written">
      {text || "–"}
    </Text>
  );
}

const columns: Columns<AccessRule> = {
  Rule: ({ id }) => <b>{id}</b>,
  Allow: (rule) => clamped(describeAllow(rule)),
  Deny: ({ deny }) => clamped(deny.join(", ")),
  Documents: ({ documentCount }) => count(documentCount),
};

/** The named access rules of a knowledge base. */
export function Rules({ kb }: { kb: string }): ReactNode {
  const list = useCallQuery(listAccessRules, { knowledgeBase: kb, pageToken: usePageToken() });
  const { dialog, about, open } = useDialog();
  const chosen = list.data?.rules.find(({ id }) => id === about);
  const actions = ({ id }: AccessRule): ReactNode => (
    <>
      <RowAction verb="Edit" of={id} onClick={() => open("rule", id)} />
      <RowAction verb="Add or remove" of={id} onClick={() => open("reader", id)} />
      <RowAction verb="Delete" of={id} onClick={() => open("delete", id)} />
    </>
  );
  return (
    <Paper p="md">
      <Section
        title="Access rules"
        about="Documents share a named rule. A change applies to all of them at once."
        actions={
          <Button variant="default" onClick={() => open("rule")}>
            Create a rule
          </Button>
        }
      >
        <QueryResult of={list}>
          {({ rules }) => (
            <DataTable label="Access rules" rows={rules} keyOf={({ id }) => id} columns={columns} actions={actions} />
          )}
        </QueryResult>
        <Pager next={list.data?.nextPageToken} />
      </Section>
      {dialog === "rule" && (chosen || !about) && <EditRule kb={kb} rule={chosen} />}
      {dialog === "reader" && (
        <CallDialog
          title="Add or remove a user or group"
          says={`The rest of the rule ${about} stays as it is.`}
          action="Save"
          method={setAccessRule}
          outdates={listAccessRules}
          request={(form) => ({ knowledgeBase: kb, rule: { id: about }, edit: ruleEditIn(form) })}
        >
          <NamedRuleEffect kb={kb} id={about} changeIn={editIn}>
            <RuleEditFields />
          </NamedRuleEffect>
        </CallDialog>
      )}
      {dialog === "delete" && (
        <CallDialog
          title={`Delete the rule ${about}?`}
          says="A rule can be deleted only if no document has it."
          action="Delete rule"
          danger
          method={deleteAccessRule}
          outdates={listAccessRules}
          request={() => ({ knowledgeBase: kb, id: about })}
        />
      )}
    </Paper>
  );
}

/** Edits an access rule, or creates one if `rule` is undefined. */
function EditRule({ kb, rule }: { kb: string; rule?: AccessRule }): ReactNode {
  return (
    <CallDialog
      title={rule ? `Edit the rule ${rule.id}` : "Create a rule"}
      says={rule && `This changes who can see ${count(rule.documentCount, "document")}.`}
      action="Save"
      method={setAccessRule}
      outdates={listAccessRules}
      request={(form) => ({ knowledgeBase: kb, rule: ruleIn(form) })}
    >
      {rule ? (
        <input type="hidden" name="rule" value={rule.id} />
      ) : (
        <TextInput
          name="rule"
          label="ID"
          description="A rule that already has this ID is replaced"
          required
          maxLength={128}
          data-autofocus
        />
      )}
      {rule ? (
        <NamedRuleEffect kb={kb} id={rule.id} changeIn={replacementIn}>
          <ListFields rule={rule} autofocus />
        </NamedRuleEffect>
      ) : (
        <ListFields />
      )}
    </CallDialog>
  );
}

function editIn(form: FormData): Change | undefined {
  const edit = ruleEditIn(form);
  return Object.values(edit).flat().length > 0 ? { case: "accessEdit", value: edit } : undefined;
}

function replacementIn(form: FormData): Change | undefined {
  const rule = ruleIn(form);
  return rule?.allow.length ? { case: "access", value: rule } : undefined;
}
