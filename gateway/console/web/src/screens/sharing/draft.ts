// What the user has chosen in the sharing dialog, and the change that it amounts to. The server alone decides what that
// change means for readers.

import type { MessageInitShape } from "@bufbuild/protobuf";
import type { PreviewAccessChangeRequestSchema } from "@v1/access_rule_pb";
import { isNamedRule, type Rule } from "../../ui/RuleFields";

export const everyone = "everyone";

/** The lists of an AccessRuleEdit. */
export type Choice = "addAllow" | "addDeny" | "removeAllow" | "removeDeny";

export interface Entry {
  principal: string;
  choice: Choice;
}

export interface Draft {
  /** Undefined for no rule. A named rule has its lists too, if the user may read them. */
  rule?: Rule;
  /** Set instead of `rule` while the user edits a rule that they may not read. */
  blindEdits?: Entry[];
  /** The rule was typed under Advanced, so it replaces the stored one as it is. */
  isTyped?: boolean;
  /**
   * Set if the rule excludes everyone else only because the user has named a reader. It has the readers that were added
   * along with that one.
   */
  implied?: string[];
}

export type Change = NonNullable<MessageInitShape<typeof PreviewAccessChangeRequestSchema>["change"]>;

const firstList = (rule?: Rule): string[] => rule?.allow[0]?.principals ?? [everyone];
const without = (list: string[], others: string[]): string[] => list.filter((each) => !others.includes(each));

/** Returns the draft that changes nothing. */
export function draftOf(stored: Rule | undefined, isReadable: boolean): Draft {
  if (stored && !isReadable) {
    return { blindEdits: [] };
  }
  return { rule: stored && { id: isNamedRule(stored.id) ? stored.id : "", allow: stored.allow, deny: stored.deny } };
}

export function entriesOf({ rule, blindEdits }: Draft): Entry[] {
  const denied = rule?.deny ?? [];
  return (
    blindEdits ?? [
      ...without(firstList(rule), [everyone, ...denied]).map((principal): Entry => ({ principal, choice: "addAllow" })),
      ...denied.map((principal): Entry => ({ principal, choice: "addDeny" })),
    ]
  );
}

/** Reports whether the draft admits readers whom it does not list. */
export function isOpen({ rule }: Draft): boolean {
  return firstList(rule).includes(everyone);
}

/** Returns a draft with another first allow list and deny list. It no longer refers to a named rule. */
function withLists({ rule }: Draft, allowed: string[], deny: string[]): Draft {
  const allow = [{ principals: allowed }, ...(rule?.allow.slice(1) ?? [])];
  const excludesNobody = allow.length === 1 && allowed.includes(everyone) && deny.length === 0;
  return { rule: excludesNobody ? undefined : { id: "", allow, deny } };
}

export function withOpen(draft: Draft, open: boolean): Draft {
  return withLists(draft, open ? [everyone] : without(firstList(draft.rule), [everyone]), draft.rule?.deny ?? []);
}

/** Sets what a principal may do. Without a choice, it takes the principal off the dialog's list. */
export function withEntry(draft: Draft, principal: string, choice?: Choice): Draft {
  if (draft.blindEdits) {
    const others = draft.blindEdits.filter((entry) => entry.principal !== principal);
    return { blindEdits: choice ? [...others, { principal, choice }] : others };
  }

  const allowed = without(firstList(draft.rule), [principal]);
  const denied = without(draft.rule?.deny ?? [], [principal]);
  if (choice === "addAllow") {
    // To name a reader means something only if not everyone is one.
    const implied = isOpen(draft) ? [] : draft.implied;
    return { ...withLists(draft, [...without(allowed, [everyone]), principal], denied), implied };
  }

  // Somebody who was added only to be blocked, or by mistake, must not leave a rule that admits nobody.
  const { implied } = draft;
  const deny = choice ? [...denied, principal] : denied;
  const reopens = implied && without(allowed, implied).length === 0;
  return reopens ? withLists(draft, [everyone], deny) : { ...withLists(draft, allowed, deny), implied };
}

/** Adds a reader whom the user has not chosen. */
export function withImplied(draft: Draft, principal: string): Draft {
  return { ...withEntry(draft, principal, "addAllow"), implied: draft.implied && [...draft.implied, principal] };
}

/**
 * Returns the change that saves a draft, or undefined if there is none. It is an edit where possible, which keeps what
 * others have changed meanwhile.
 */
export function changeOf({ rule, blindEdits, isTyped }: Draft, stored?: Rule): Change | undefined {
  if (blindEdits) {
    const edit = Object.groupBy(blindEdits, ({ choice }) => choice);
    const lists = Object.entries(edit).map(([choice, entries]) => [choice, entries.map(({ principal }) => principal)]);
    return blindEdits.length > 0 ? { case: "accessEdit", value: Object.fromEntries(lists) } : undefined;
  }
  if (!rule) {
    return stored && { case: "remove", value: true };
  }
  if (rule.id && !isTyped) {
    return undefined;
  }

  // An edit removes a principal from all allow lists, but the dialog shows only the first.
  const isEditable = stored && !isNamedRule(stored.id) && stored.allow.length === 1 && rule.allow.length === 1;
  if (isTyped || !isEditable) {
    const lists = ({ allow, deny }: Rule) => JSON.stringify([allow.map(({ principals }) => principals), deny]);
    const isSame = !isTyped && stored && !isNamedRule(stored.id) && lists(stored) === lists(rule);
    return isSame ? undefined : { case: "access", value: rule };
  }

  const edit = {
    addAllow: without(firstList(rule), firstList(stored)),
    removeAllow: without(firstList(stored), firstList(rule)),
    addDeny: without(rule.deny, stored.deny),
    removeDeny: without(stored.deny, rule.deny),
  };
  return Object.values(edit).some((list) => list.length > 0) ? { case: "accessEdit", value: edit } : undefined;
}

/** Returns a rule for those who pass all of some rules, and for some guests. */
export function ruleWithGuests(rules: Rule[], guests: string[]): Rule {
  const lists = rules.flatMap(({ allow }) => allow).filter(({ principals }) => !principals.includes(everyone));
  const allow = lists.map(({ principals }) => ({ principals: [...without(principals, guests), ...guests] }));
  const denied = rules.flatMap(({ deny }) => deny);
  return { id: "", allow: allow.length > 0 ? allow : [{ principals: [everyone] }], deny: without(denied, guests) };
}
