import type { Folder } from "@v1/access_rule_pb";
import { describeReaders, isNamedRule, type Rule } from "../../../ui/RuleFields";
import { describeFolder } from "./paths";

/** Describes who can read a folder. The server gives its rules only to those who may see all documents. */
export function describeFolderReaders({ restricted, access, inherited }: Folder): string {
  if (!restricted) {
    return "everyone who can view the knowledge base";
  }

  const rules = access ? [describeRule(access)] : [];
  for (const other of inherited) {
    if (other.access) {
      rules.push(`${describeRule(other.access)} (from ${describeFolder(other.folder)})`);
    }
  }
  return rules.join(", if they also match ") || "those whom an admin has allowed";
}

function describeRule(rule: Rule): string {
  return describeReaders(rule) + (isNamedRule(rule.id) ? ` (the rule ${rule.id})` : "");
}
