import { type ReactNode, useEffect, useState } from "react";
import { Redirect } from "wouter";
import { notice, signIn } from "../../api/session";
import { Copyable } from "../../ui/Copyable";
import { Page } from "../../ui/Page";
import { Spinner } from "../../ui/QueryResult";
import { isTokenAccepted, rememberTenant, signInByLink } from "./methods";
import { finishSignOn, stateOf, takeSignOn, testChannel } from "./singleSignOn";

/** The target of a development server's sign-in link, and of OpenID Connect redirects. */
export default function SignInCallback(): ReactNode {
  return stateOf(location.href)?.startsWith("test.") ? <TestCallback /> : <Callback />;
}

/** Passes the result of a test sign-in to the window or the terminal that started it. */
function TestCallback(): ReactNode {
  useEffect(() => {
    const channel = new BroadcastChannel(testChannel);
    channel.onmessage = () => window.close();
    channel.postMessage(location.href);
    return () => channel.close();
  }, []);

  return (
    <Page title="Test sign-in" about="If you started the test in this browser, the result is in that window.">
      <Copyable label="If you started it in a terminal, paste this address there" text={location.href} />
    </Page>
  );
}

function Callback(): ReactNode {
  const [next, setNext] = useState<string>();
  useEffect(() => void completeSignIn().then(setNext), []);
  return next ? <Redirect to={next} replace /> : <Spinner />;
}

/**
 * Signs in with the link code or authorization response in the URL, and returns the path to continue at.
 * After a failure, the sign-in page appears at that path with the error.
 */
async function completeSignIn(): Promise<string> {
  const link = new URLSearchParams(location.hash.slice(1)).get("link");
  const answer = new URLSearchParams(location.search);
  const callbackUrl = location.href;
  const signOn = takeSignOn(callbackUrl);
  history.replaceState(null, "", location.pathname);
  let next = "/";
  try {
    if (link) {
      await signInByLink(link);
    } else if (signOn) {
      next = signOn.back;
      await finishSignOn(signOn, callbackUrl);
    } else if (answer.size > 0) {
      const { takeAttempt, finish } = await import("../../api/oidc");
      const attempt = takeAttempt(answer);
      next = attempt.back;
      const login = await finish(attempt, answer);
      const kind = login.by.operator ? "operator" : "tenant";
      if (!(await isTokenAccepted(kind, login.token))) {
        const whom = login.by.tenant ? "your admin" : "an operator";
        const problem = `You signed in with ${login.by.name}, but this server rejected the token. Ask ${whom} to check its audience, tenant and role claims.`;
        notice.set({ problem, left: [login] });
        return next;
      }
      if (login.by.tenant) {
        rememberTenant(login.by.tenant);
      }
      signIn(kind, login.token, login);
    }
  } catch (error) {
    notice.set({ problem: (error as Error).message });
  }
  return next;
}
