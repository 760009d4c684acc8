import type { Exchange } from "./turn";

export interface Conversation {
  /** Whose it is. Nobody else gets to see it. */
  owner: string;
  exchanges: Exchange[];
  /** The user went back to the search, so the next page starts there. */
  hidden?: boolean;
}

/** Keeps a conversation across the pages of one tab. Without storage, it lasts as long as the page. */
export class SavedConversation {
  constructor(private readonly key: string) {}

  load(): Conversation | undefined {
    try {
      return JSON.parse(sessionStorage.getItem(this.key) ?? "");
    } catch {
      return undefined;
    }
  }

  save(conversation?: Conversation): void {
    try {
      sessionStorage.removeItem(this.key);
      if (conversation?.exchanges.length) sessionStorage.setItem(this.key, JSON.stringify(conversation));
    } catch {
      // Storage is blocked or full.
    }
  }
}
