import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { checkMessage } from "./strict.js";
import { type AccessRule, AccessRuleSchema } from "./v1.js";

/** The access rule of a document. */
export interface AccessOptions {
  /** The principals that may see the document, such as "user:u17" and "group:ops". An empty list allows nobody. */
  allow?: string[];
  /** The principals that may not see it, even if they are allowed. */
  deny?: string[];
  /** Instead of allow and deny: a named rule, or a rule with several allow lists. */
  access?: MessageInitShape<typeof AccessRuleSchema>;
}

/** The keys of AccessOptions. */
export const accessKeys = ["allow", "deny", "access"] as const;

/** Returns the access field of a document or its spec. */
export function accessOf({ allow, deny = [], access }: AccessOptions): { access?: AccessRule } {
  checkMessage(AccessRuleSchema, access);
  if ((allow !== undefined && !Array.isArray(allow)) || !Array.isArray(deny)) {
    throw new TypeError("allow and deny take an array of principals");
  }
  if (!allow && deny.length === 0) {
    return access ? { access: create(AccessRuleSchema, access) } : {};
  }
  if (access) {
    throw new TypeError("pass either access, or allow and deny");
  }
  return { access: create(AccessRuleSchema, { allow: [{ principals: allow ?? ["everyone"] }], deny }) };
}
