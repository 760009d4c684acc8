import { Checkbox, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import type { Folder } from "@v1/access_rule_pb";
import type { Document } from "@v1/document_pb";
import { type ReactNode, useState } from "react";
import { useCaller } from "../../api/caller";
import { Dialog } from "../../ui/Dialog";
import { idOf } from "../../ui/format";
import { formDataOf, useDialog } from "../../ui/forms";
import { isNamedRule, type Rule, RuleFields, ruleIn } from "../../ui/RuleFields";
import { topLevel } from "../documents/folders/paths";
import { CheckPerson } from "./CheckPerson";
import { type Change, changeOf, type Draft, draftOf, entriesOf, isOpen, withEntry, withImplied } from "./draft";
import { Effect, usePreview } from "./Effect";
import { Exclusions } from "./Exclusions";
import { listOf } from "./names";
import { PrincipalPicker } from "./PrincipalPicker";
import { type Inherited, InheritedRules, Readers } from "./Readers";
import { refreshAccess, saveDocumentRule, saveFolderRule } from "./save";

export interface Sharing {
  kb: string;
  title: string;
  /** Exactly one of the two is set. */
  document?: Document;
  folder?: Folder;
  /** The subject's own rule. It has only its ID unless `isAdmin`. */
  stored?: Rule;
  inherited: Inherited[];
  isAdmin: boolean;
}

/** Shows and changes who can read a document or a folder, with the effect of the change before it is saved. */
export function ShareDialog(props: Sharing): ReactNode {
  const { kb, title, document, folder, inherited, isAdmin } = props;
  const { about, close } = useDialog();

  // The change is relative to the rule that the user saw, so that it does not undo what others do meanwhile.
  const [stored] = useState(props.stored);
  const [draft, setDraft] = useState(() => {
    const suggested = about.split("\n").filter(Boolean);
    return suggested.reduce((d, principal) => withEntry(d, principal, "addAllow"), draftOf(stored, isAdmin));
  });
  const [text, setText] = useState("");
  const [hasStrayText, setHasStrayText] = useState(false);
  const [keeps, setKeeps] = useState(stored ? Boolean(folder?.keepWhenMoved) : true);

  // The fields under Advanced keep their text while the user types in them, and follow all other changes.
  const [advancedKey, setAdvancedKey] = useState(0);
  const self = useSelf();
  function choose(next: Draft): void {
    const wouldLockOut = !isAdmin && self && !next.blindEdits && isOpen(draft) && !isOpen(next);
    setDraft(wouldLockOut ? withImplied(next, self) : next);
    setAdvancedKey(advancedKey + 1);
  }

  const change = changeOf(draft, stored);
  const unchanged: Change | undefined = stored && isAdmin ? { case: "access", value: statedRule(stored) } : undefined;
  const preview = usePreview({
    knowledgeBase: kb,
    subject: folder
      ? { case: "folder", value: folder.path }
      : { case: "documentId", value: idOf(document?.name ?? "") },
    change: change ?? unchanged, // which still tells of unknown groups, and of readers who are allowed in vain
  });
  const exclusions = preview.effect?.exclusions ?? [];

  // Saving would take the document from its present readers, and give it to none of those who were added.
  const isExcluded = (principal: string) => exclusions.some((each) => each.principal === principal && !each.uncertain);
  const added = entriesOf(draft).filter(
    (each) => each.choice === "addAllow" && !draft.implied?.includes(each.principal),
  );
  const isFutile = Boolean(document && draft.implied) && added.every(({ principal }) => isExcluded(principal));

  // Nothing can leave the whole knowledge base, and a connector's documents always keep the rule.
  const canKeep = folder && draft.rule && folder.path !== topLevel && !folder.path.startsWith("connector://");
  const keepWhenMoved = canKeep && keeps !== folder.keepWhenMoved ? keeps : undefined;
  const save = useMutation({
    async mutationFn() {
      if (document && change) {
        await saveDocumentRule(document, change);
      } else if (folder && (change || keepWhenMoved !== undefined)) {
        await saveFolderRule(kb, folder, change, keepWhenMoved);
      }
    },
    onSuccess: finish,
  });
  function finish(): void {
    void refreshAccess();
    close();
  }
  function submit(): void {
    setHasStrayText(text.trim() !== "");
    if (text.trim() === "") {
      save.mutate();
    }
  }

  const isLocked = draft.blindEdits && stored && isNamedRule(stored.id);
  const leftBehind = inherited.flatMap(({ folder, access }) => (access && folder !== topLevel ? [access] : []));
  return (
    <Dialog title={title} action="Save" size="lg" disabled={isFutile} change={save} onSubmit={submit} onClose={close}>
      {isLocked ? (
        <Text size="sm" className="written">
          The named rule {stored.id} decides who can read this document. Only an admin can change its readers.
        </Text>
      ) : (
        <>
          <PrincipalPicker
            label="Add people or groups"
            autofocus
            value={text}
            error={hasStrayText && text ? "Choose one match from the list, or clear this field." : undefined}
            onChange={setText}
            onPick={(principal) => choose(withEntry(draft, principal, "addAllow"))}
          />
          <Readers draft={draft} onChange={choose} effect={preview.effect} inherits={inherited.length > 0} />
        </>
      )}
      <InheritedRules kb={kb} rules={inherited} />
      {exclusions.length > 0 && (
        <Exclusions
          kb={kb}
          exclusions={exclusions}
          isAdmin={isAdmin}
          document={document}
          rules={[...leftBehind, ...ownRuleAfterMove(draft, stored)]}
          isStale={preview.isStale}
          onMoved={finish}
        />
      )}
      {canKeep && (
        <Checkbox
          label="Files keep these readers when they are moved out of the folder"
          checked={keeps}
          onChange={(event) => setKeeps(event.target.checked)}
        />
      )}
      {folder && folder.sharedWith.length > 0 && (
        <Text size="sm" c="dimmed" className="written">
          The rule is shared with {listOf(folder.sharedWith)}, where the folder's files have also been.
        </Text>
      )}
      {change && !isFutile && <Effect preview={preview} listsFolders={Boolean(folder)} />}
      <div>
        {isAdmin && (
          <details className="sharing-more">
            <summary>Check what a person can read</summary>
            <CheckPerson kb={kb} subject={document ?? folder?.path ?? topLevel} />
          </details>
        )}
        <details
          className="sharing-more"
          onChange={({ target }) => setDraft({ rule: ruleIn(formDataOf(target)), isTyped: true })}
        >
          <summary>Advanced</summary>
          <Text size="sm">What you type here replaces the whole rule. Leave all fields empty to remove it.</Text>
          <RuleFields
            key={advancedKey}
            id={(draft.blindEdits ? stored : draft.rule)?.id}
            rule={draft.rule}
            autofocus={false}
          />
        </details>
      </div>
    </Dialog>
  );
}

/** Returns a stored rule as a request states it: by its name, or by its lists. */
function statedRule({ id, allow, deny }: Rule): Rule {
  return isNamedRule(id) ? { id, allow: [], deny: [] } : { id: "", allow, deny };
}

/** Who is added to a document that was open to its folder's readers is meant to join them, and not to replace them. */
function ownRuleAfterMove({ rule }: Draft, stored?: Rule): Rule[] {
  const wasOpen = isOpen({ rule: stored });
  return rule ? [wasOpen ? { ...rule, allow: rule.allow.slice(1) } : rule] : [];
}

/** Returns the principal of the user, whom the server does not let an editor exclude. */
function useSelf(): string | undefined {
  const caller = useCaller();
  if (caller?.apiKey) {
    return `key:${idOf(caller.apiKey)}`;
  }
  return caller && `user:${idOf(caller.member) || caller.subject}`;
}
