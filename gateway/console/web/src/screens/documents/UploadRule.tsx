import { Button, Text } from "@mantine/core";
import type { Folder } from "@v1/access_rule_pb";
import type { ReactNode } from "react";
import { readStored } from "../../api/session";
import { useValue, Value } from "../../api/value";
import { Dialog } from "../../ui/Dialog";
import { useDialog } from "../../ui/forms";
import { describeReaders, type Rule, RuleFields, ruleIn } from "../../ui/RuleFields";
import { describeFolder } from "./folders/paths";

const storageKey = "granary.uploadRules";

/**
 * The access rule for new uploads, by the uid of a knowledge base, which differs between tenants. All tabs share it, and
 * it outlasts the session: a rule that ended unnoticed would open the next upload to everyone.
 */
const rules = new Value<Record<string, Rule | undefined>>(readStored(storageKey) ?? {});
addEventListener("storage", ({ key }) => key === storageKey && rules.set(readStored(storageKey) ?? {}));

export function useUploadRule(uid: string): Rule | undefined {
  return useValue(rules)[uid];
}

/** Shows and sets who can see the documents that are added next. */
export function UploadRule({ uid, folder }: { uid: string; folder?: Folder }): ReactNode {
  const rule = useUploadRule(uid);
  const { dialog, open, close } = useDialog();
  function choose(form: FormData): void {
    rules.set({ ...rules.get(), [uid]: ruleIn(form) });
    localStorage.setItem(storageKey, JSON.stringify(rules.get()));
    close();
  }
  return (
    <Text component="div" size="sm" c={rule ? undefined : "dimmed"} className="written">
      {describe(rule, folder)}{" "}
      <Button size="compact-sm" variant="subtle" onClick={() => open("upload-rule")}>
        {rule ? "Change access" : "Restrict access"}
      </Button>
      {dialog === "upload-rule" && (
        <Dialog
          title="Access to new uploads"
          action="Apply"
          change={{ isPending: false, error: null }}
          onSubmit={choose}
          onClose={close}
        >
          <Text size="sm">
            The rule applies to the files and URLs that you add to this knowledge base or its drafts from now on. This
            browser keeps it until you change it or clear all fields. To protect other people's uploads too, restrict
            the folder instead.
          </Text>
          <RuleFields id={rule?.id} rule={rule} />
        </Dialog>
      )}
    </Text>
  );
}

function describe(rule?: Rule, folder?: Folder): string {
  const inherited = folder?.restricted && `the readers of ${describeFolder(folder.path)}`;
  if (rule) {
    const own = rule.id ? `Uploads get the rule ${rule.id}.` : `Uploads are visible to ${describeReaders(rule)}.`;
    return inherited ? `${own} Only ${inherited} can see them.` : own;
  }

  if (!folder) {
    return "New documents get no rule of their own.";
  }
  return `Files that you add here are visible ${inherited ? `only to ${inherited}` : "to everyone who can view the knowledge base"}.`;
}
