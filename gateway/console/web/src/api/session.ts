import { Value } from "./value";

/** A credential is good for a tenant's API or for the operators', never for both. */
export type Kind = "tenant" | "operator";
export type Session = Partial<Record<Kind, string>>;

const key = "granary.session";
const stored = (): Session => JSON.parse(localStorage.getItem(key) ?? "{}");

/** All tabs share it, so that a citation opens in a new one. */
export const session = new Value<Session>(stored());
addEventListener("storage", (event) => event.key === key && session.set(stored()));

function keep(next: Session): void {
  localStorage.setItem(key, JSON.stringify(next));
  session.set(next);
}

export function signIn(kind: Kind, token: string): void {
  keep({ ...session.get(), [kind]: token });
}

export function signOut(kind?: Kind): void {
  keep(kind ? { ...session.get(), [kind]: undefined } : {});
}
