// Keeps a question across the end of a session. Signing in again may leave the page, so memory is not enough.
import { useEffect } from "react";
import { useCaller } from "../../api/caller";
import { draftKey, session } from "../../api/session";

const current = { user: "", typed: "", unanswered: "" };

session.subscribe(() => {
  const text = current.typed || current.unanswered;
  if (text && !session.get().tenant) {
    sessionStorage.setItem(draftKey, JSON.stringify({ user: current.user, text }));
  }
});

/** Keeps a question that has left its field until the answer has ended. */
export async function keepUntilAnswered(question: string, answer: Promise<void>): Promise<void> {
  current.unanswered = question;
  await answer;
  if (current.unanswered === question) current.unanswered = "";
}

/** Keeps the text of the question field, and puts a kept one back if the same user has signed in again. */
export function useDraft(text: string, restore: (text: string) => void): void {
  const caller = useCaller();
  const user = caller && `${caller.tenant}/${caller.subject}`;

  useEffect(() => {
    current.typed = text;
    return () => {
      current.typed = "";
    };
  }, [text]);

  useEffect(() => {
    if (!user || !session.get().tenant) return;

    const kept: { user: string; text: string } | null = JSON.parse(sessionStorage.getItem(draftKey) ?? "null");
    sessionStorage.removeItem(draftKey);
    current.user = user;
    if (kept?.user === user) restore(kept.text);
  }, [user, restore]);
}
