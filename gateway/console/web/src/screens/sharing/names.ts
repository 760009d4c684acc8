// Principals as people read them. Their IDs appear only under Advanced.

import type { ReaderEffect } from "@v1/access_effect_pb";
import type { Rule } from "../../ui/RuleFields";
import { everyone } from "./draft";

const kinds: Record<string, string> = { user: "Person", group: "Group", key: "API key" };

export function kindOf(principal: string): string {
  return kinds[principal.replace(/:.*/s, "")] ?? "";
}

/** Returns an address or a name, without the prefix. */
export function nameOf(principal: string): string {
  const id = principal.slice(principal.indexOf(":") + 1);
  return id.replace(/#since-[\d.-]+$/, "").replace(/#until-[\d.-]+$/, " (earlier holder)");
}

/** Names a principal within a sentence. */
export function mention(principal: string): string {
  const article = { Group: "the group ", "API key": "the API key " }[kindOf(principal)] ?? "";
  return principal === everyone ? everyone : article + nameOf(principal);
}

export function capitalized(text: string): string {
  return text.startsWith("the ") || text.startsWith("everyone") ? text.charAt(0).toUpperCase() + text.slice(1) : text;
}

const maxListed = 8;

export function listOf(names: string[], conjunction = "and"): string {
  const shown = names.slice(0, maxListed);
  const last = names.length > maxListed ? `${names.length - maxListed} more` : shown.pop();
  return shown.length > 0 ? `${shown.join(", ")} ${conjunction} ${last}` : (last ?? "nobody");
}

export function describeRule({ allow, deny }: Rule): string {
  const lists = allow.map(({ principals }) => listOf(principals.map(mention)));
  return lists.join(", if they are also among ") + (deny.length > 0 ? `, except ${listOf(deny.map(mention))}` : "");
}

export function describeAudience({ principals, exceptions }: ReaderEffect): string {
  const several = `everyone who is in the groups ${listOf(principals.map(nameOf))}`;
  const who = principals.length > 1 ? several : principals.map(mention).join() || "Other readers";
  return who + (exceptions.length > 0 ? `, except ${listOf(exceptions.map(describeAudience))}` : "");
}
