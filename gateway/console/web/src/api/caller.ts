import { AccessService, type WhoAmIResponse } from "@v1/access_pb";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import { useCallQuery } from "./calls";
import { session } from "./session";
import { useValue } from "./value";

export type Role = "viewer" | "editor" | "admin";
const ranks: string[] = ["viewer", "editor", "admin"];

/** Returns the signed-in tenant user, or undefined while loading. */
export function useCaller(): WhoAmIResponse | undefined {
  const enabled = Boolean(useValue(session).tenant);
  return useCallQuery(AccessService.method.whoAmI, {}, { enabled, staleTime: 300_000 }).data;
}

/**
 * Reports whether the user has a role in a knowledge base, "anywhere", or by default in the whole tenant.
 * This only decides which controls are shown; the server enforces permissions.
 */
export function useHasRole(role: Role, where?: KnowledgeBase | "anywhere"): boolean {
  return (useCaller()?.grants ?? []).some((grant) => {
    if (ranks.indexOf(grant.role) < ranks.indexOf(role)) {
      return false;
    }
    if (where === "anywhere") {
      return true;
    }
    if (grant.knowledgeBase) {
      return `knowledgeBases/${grant.knowledgeBase}` === where?.name;
    }
    return !grant.workspace || grant.workspace === where?.workspace;
  });
}

/** Reports whether the user only searches and asks: they have no role above viewer. Undefined while loading. */
export function useIsReader(): boolean | undefined {
  const edits = useHasRole("editor", "anywhere");
  return useCaller() && !edits;
}

/** Returns the name to show for a user. A member's subject stays the same when their address changes. */
export function nameOf(caller?: WhoAmIResponse): string {
  return caller?.member.replace(/^members\//, "") || (caller?.subject ?? "");
}
