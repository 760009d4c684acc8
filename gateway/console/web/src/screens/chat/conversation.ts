import { ConversationService } from "@v1/conversation_pb";
import { api } from "../../api/calls";
import { session } from "../../api/session";
import { Value } from "../../api/value";
import { answerText, timeZone } from "../../text/answer";
import { attachmentsOf } from "./attachments";
import { keepUntilAnswered } from "./draft";
import { announcedLog } from "./LogNotice";
import { type AskRequest, fromSaved, RunningTurn, type Turn } from "./turn";

/** The fields of an AskRequest that say where and how to answer. */
export interface AskOptions {
  knowledgeBase?: string;
  knowledgeBases?: { knowledgeBase: string }[];
  /** Has the server save the turn, and finish it after a reload. Without it, the earlier turns are sent along. */
  conversationId?: string;
  research?: boolean;
  steps?: boolean;
}

/** What goes with the text of a question. */
export interface Extras {
  /** The id of the turn from which on the conversation is discarded. */
  replaced?: number;
  files?: File[];
}

const historyTurns = 20;

function firstSavedId({ firstAttemptId, saved }: Turn): string | undefined {
  return firstAttemptId ?? saved?.turnId;
}

function isFailure({ error, replaces }: Turn): boolean {
  return Boolean(error || replaces);
}

/** Returns what to show for a changed turn. If it ends without an answer, the discarded turns stay, as on the server. */
function withRestored(shown: Turn, changed: Turn, discarded: Turn[]): Turn[] {
  const replaces = discarded[0]?.id;
  if (!replaces || changed.streaming || changed.end || changed.statements.length > 0) return [changed];

  const failed = { ...changed, saved: undefined, replaces };
  return shown.replaces ? [failed] : [...discarded, failed];
}

/** A chat. It lives outside React, so that it continues while other screens are shown. */
export class Conversation {
  readonly turns = new Value<Turn[]>([]);
  private readonly running = new Set<RunningTurn>();
  private lastId = 0;

  /** Adds a turn. It takes the place of the one with the id `replaced`, if any, and of all later ones. */
  async ask(
    question: string,
    getOptions: (signal: AbortSignal) => AskOptions | Promise<AskOptions>,
    { replaced, files = [] }: Extras = {},
  ): Promise<void> {
    this.stop();
    const kept = [...this.turns.get()];
    const target = kept.find(({ id }) => id === replaced)?.replaces ?? replaced; // stopping may have restored turns
    const from = kept.findIndex(({ id }) => id === target);
    const discarded = from < 0 ? [] : kept.splice(from);
    const replaceTurnId = discarded.map(firstSavedId).find(Boolean);

    const earlier = kept.filter((each) => !isFailure(each));
    const history = earlier
      .slice(-historyTurns)
      .map(({ question, statements }) => ({ question, answer: answerText(statements) }));

    const turn: Turn = { id: ++this.lastId, question, files, steps: [], hits: [], statements: [], streaming: true };
    // The server keeps the files of a replaced turn.
    turn.fileNames = files.length > 0 ? files.map(({ name }) => name) : discarded[0]?.fileNames;
    const previous = kept.at(-1);
    if (previous?.error && previous.question === question) turn.firstAttemptId = firstSavedId(previous);
    this.turns.set([...earlier, turn]);

    const review = { announcedLog: announcedLog.get(), withAnswerToken: true };
    const getRequest = async (signal: AbortSignal): Promise<AskRequest> => {
      const options = await getOptions(signal);
      const memory = options.conversationId ? { background: true, replaceTurnId } : { history };
      const unsaved = earlier.filter(({ saved }) => !saved).flatMap((each) => each.files ?? []);
      const attachments = await attachmentsOf(files, unsaved);
      return { ...options, ...memory, ...review, question, attachments, wait: true, timeZone: timeZone() };
    };
    const restorable = discarded.filter((each) => each.saved || !isFailure(each));
    await keepUntilAnswered(
      question,
      this.run(turn, (running) => running.ask(getRequest), restorable),
    );
  }

  /** Replaces the turns with the saved ones, unless an answer is arriving. It follows those that are in progress. */
  async reopen(conversationId: string, signal: AbortSignal): Promise<void> {
    if (this.turns.get().some(({ streaming }) => streaming)) return;

    this.turns.set([]);
    const { turns } = await api(ConversationService).getConversation({ conversationId }, { signal });

    // A question that failed and was asked again is shown once.
    const saved: Turn[] = [];
    for (const turn of turns) {
      const previous = saved.at(-1);
      const failed = previous?.unavailable && previous.question === turn.question ? saved.pop() : undefined;
      saved.push({
        ...fromSaved(turn),
        id: ++this.lastId,
        fileNames: [...new Set([...(failed?.fileNames ?? []), ...turn.attachmentNames])],
        steps: [],
        saved: { conversationId, turnId: turn.turnId },
        firstAttemptId: failed && firstSavedId(failed),
      });
    }
    this.turns.set([...saved, ...this.turns.get()]);

    for (const turn of saved.filter(({ streaming }) => streaming)) {
      void this.run(turn, (running) => running.watch()).then(() => this.dropErased(conversationId));
    }
  }

  /** A followed turn may be a replacement. The server then erases either it or the turns that it replaces. */
  private async dropErased(conversationId: string): Promise<void> {
    const known = this.turns.get().filter(({ saved }) => saved);
    if (known.length < 2) return;

    try {
      const { turns } = await api(ConversationService).getConversation({ conversationId });
      const erased = known.filter(({ saved }) => !turns.some(({ turnId }) => turnId === saved?.turnId));
      this.turns.set(this.turns.get().filter((each) => !erased.includes(each)));
    } catch {
      // They are shown until the conversation is opened again.
    }
  }

  /** Shows the changes of a turn while `receive` gets its answer. */
  private async run(
    turn: Turn,
    receive: (running: RunningTurn) => Promise<void>,
    discarded: Turn[] = [],
  ): Promise<void> {
    const running = new RunningTurn(turn, (changed) =>
      this.turns.set(
        this.turns.get().flatMap((each) => (each.id === changed.id ? withRestored(each, changed, discarded) : each)),
      ),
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
