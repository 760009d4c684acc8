import { ConversationService } from "@v1/conversation_pb";
import { api } from "../../api/calls";
import { session } from "../../api/session";
import { Value } from "../../api/value";
import { answerText, timeZone } from "../../text/answer";
import { fromSaved, RunningTurn, type Turn } from "./turn";

/** The fields of an AskRequest that say where and how to answer. */
interface AskOptions {
  knowledgeBase?: string;
  knowledgeBases?: { knowledgeBase: string }[];
  /** Has the server save the turn, and finish it after a reload. Without it, the earlier turns are sent along. */
  conversationId?: string;
  research?: boolean;
  steps?: boolean;
}

const historyTurns = 20;

/** A chat. It lives outside React, so that it continues while other screens are shown. */
export class Conversation {
  readonly turns = new Value<Turn[]>([]);
  private readonly running = new Set<RunningTurn>();
  private lastId = 0;

  async ask(question: string, getOptions: (signal: AbortSignal) => AskOptions | Promise<AskOptions>): Promise<void> {
    this.stop();
    const earlier = this.turns.get().filter(({ error }) => !error);
    const history = earlier
      .slice(-historyTurns)
      .map(({ question, statements }) => ({ question, answer: answerText(statements) }));

    const turn: Turn = { id: ++this.lastId, question, steps: [], hits: [], statements: [], streaming: true };
    this.turns.set([...earlier, turn]);

    await this.run(turn, (running) =>
      running.ask(async (signal) => {
        const options = await getOptions(signal);
        const memory = options.conversationId ? { background: true } : { history };
        return { ...options, ...memory, question, wait: true, timeZone: timeZone() };
      }),
    );
  }

  /** Replaces the turns with the saved ones, unless an answer is arriving. It follows those that are in progress. */
  async reopen(conversationId: string, signal: AbortSignal): Promise<void> {
    if (this.turns.get().some(({ streaming }) => streaming)) return;

    this.turns.set([]);
    const { turns } = await api(ConversationService).getConversation({ conversationId }, { signal });

    // A question that failed and was asked again is shown once.
    const saved = turns
      .filter(({ question, answer, inProgress }, i) => answer || inProgress || question !== turns[i + 1]?.question)
      .map((turn): Turn => {
        const saved = { conversationId, turnId: turn.turnId };
        return { ...fromSaved(turn), id: ++this.lastId, steps: [], saved };
      });
    this.turns.set([...saved, ...this.turns.get()]);

    for (const turn of saved.filter(({ streaming }) => streaming)) {
      void this.run(turn, (running) => running.watch());
    }
  }

  /** Shows the changes of a turn while `receive` gets its answer. */
  private async run(turn: Turn, receive: (running: RunningTurn) => Promise<void>): Promise<void> {
    const running = new RunningTurn(turn, (changed) =>
      this.turns.set(this.turns.get().map((each) => (each.id === changed.id ? changed : each))),
    );
    this.running.add(running);
    await receive(running);
    this.running.delete(running);
  }

  stop(): void {
    for (const running of this.running) running.stop();
  }

  /** Forgets the turns. The server stops a saved answer by itself if its conversation or its session has ended. */
  clear(): void {
    for (const running of this.running) running.disconnect();
    this.turns.set([]);
  }
}

const conversations = new Map<string, Conversation>();

/** Returns the conversation with a key: the UID of a knowledge base, or the id of a saved conversation. */
export function conversationOf(key: string): Conversation {
  const conversation = conversations.get(key) ?? new Conversation();
  conversations.set(key, conversation);
  return conversation;
}

/** Returns a random UUID. Pages without TLS have no crypto.randomUUID. */
export function newConversationId(): string {
  const digits = [...crypto.getRandomValues(new Uint8Array(30))].map((byte) => (byte % 16).toString(16));
  return "xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx".replaceAll("x", () => digits.pop() ?? "0");
}

// The next user must not see the previous user's answers.
session.subscribe(() => {
  for (const conversation of conversations.values()) {
    conversation.clear();
  }
});
