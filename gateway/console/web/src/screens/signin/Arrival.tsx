import { type ReactNode, useEffect, useState } from "react";
import { Redirect } from "wouter";
import { notice, signIn } from "../../api/session";
import { Waiting } from "../../ui/Loaded";
import { accepts, signInByLink } from "./ways";

/** Where a development server's link leads, and where issuers send people back to. */
export default function Arrival(): ReactNode {
  const [next, setNext] = useState<string>();
  useEffect(() => void arrive().then(setNext), []);
  return next ? <Redirect to={next} replace /> : <Waiting />;
}

/** Signs in with what the address brings, and tells where to go on. After a failure the sign-in page stands there, and says why. */
async function arrive(): Promise<string> {
  const link = new URLSearchParams(location.hash.slice(1)).get("link");
  const answer = new URLSearchParams(location.search);
  history.replaceState(null, "", location.pathname);
  let next = "/";
  try {
    if (link) {
      await signInByLink(link);
    } else if (answer.size > 0) {
      const { takeAttempt, finish } = await import("../../api/oidc");
      const attempt = takeAttempt(answer);
      next = attempt.back;
      const login = await finish(attempt, answer);
      const kind = login.by.operator ? "operator" : "tenant";
      if (!(await accepts(kind, login.token))) {
        const problem = `You signed in with ${login.by.name}, but this server rejected the token. Ask an operator to check its audience, tenant and role claims.`;
        notice.set({ problem, left: [login] });
        return next;
      }
      signIn(kind, login.token, login);
    }
  } catch (error) {
    notice.set({ problem: (error as Error).message });
  }
  return next;
}
