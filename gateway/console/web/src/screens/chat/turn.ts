import type { MessageInitShape } from "@bufbuild/protobuf";
import { errorOf, Unavailable } from "@granary/errors";
import { backoff, sleep } from "@granary/retry";
import {
  type AnswerEnd,
  AnswerOutcome,
  type AnswerStatement,
  type AskRequestSchema,
  AskService,
  type ResearchStep,
} from "@v1/ask_pb";
import { ConversationService, type ConversationTurn } from "@v1/conversation_pb";
import type { Hit, SearchedKnowledgeBase } from "@v1/search_pb";
import { api, invalidate } from "../../api/calls";
import { citedHits } from "../../text/answer";

/** A question, and as much of its answer as has arrived. */
export interface Turn {
  id: number;
  question: string;
  /** The attachments, if the question was asked on this page. */
  files?: File[];
  fileNames?: string[];
  /** Where the server has saved the turn, if it has. */
  saved?: { conversationId: string; turnId: string };
  /** The saved turn that first asked this question, failed, and is not shown. */
  firstAttemptId?: string;
  /** The turn that this one failed to replace. */
  replaces?: number;
  hits: Hit[];
  /** The LLM is reading. The hits may arrive only with its first statement. */
  hasSearched?: boolean;
  /** The knowledge bases of a question from the home page. */
  searched?: SearchedKnowledgeBase[];
  statements: AnswerStatement[];
  steps: ResearchStep[];
  /** Set while the question is queued behind other answers. */
  queuePosition?: number;
  end?: AnswerEnd;
  /** Lets feedback name the sources of the answer, or share it. */
  answerToken?: string;
  error?: unknown;
  streaming: boolean;
  /** The turn was read from the server, which does not say what it is doing. */
  reopened?: boolean;
  /** The turn was reopened, and the server has no answer that the user may read. */
  unavailable?: boolean;
}

export type AskRequest = MessageInitShape<typeof AskRequestSchema>;

/** Returns the fields of a turn that the server's saved form has. */
export function fromSaved({ question, answer, inProgress }: ConversationTurn): Omit<Turn, "id" | "steps"> {
  const statements = answer?.statements ?? [];
  return {
    question,
    statements,
    // Only the cited hits are saved.
    hits: citedHits(statements).length > 0 ? (answer?.found?.hits ?? []) : [],
    searched: answer?.found?.knowledgeBases,
    end: answer?.end,
    streaming: inProgress,
    reopened: true,
    unavailable: !answer && !inProgress,
  };
}

/** Returns the warning to show below a finished answer, or "". */
export function caveatOf({ end, error, unavailable }: Turn): string {
  if (unavailable) {
    return "This answer is not available. It was stopped or not saved, or a document that it used was deleted or is no longer shared with you.";
  }
  if (!end) {
    return error ? "" : "Stopped.";
  }
  const message = end.outcome === AnswerOutcome.ANSWERED && !end.partial && !end.doubtful ? "" : end.message;
  return message.slice(end.refusal.length) || (end.cutShort ? "The answer was cut off at the length limit." : "");
}

/** How often a saved turn is requested again after a lost connection. The pauses add up to about a minute. */
const maxReconnects = 20;

/** Reports whether a call failed on the way. Every error of the server has a request id. */
function isConnectionLost(error: unknown): boolean {
  return errorOf(error).requestId === "";
}

/** A turn whose answer is arriving. */
export class RunningTurn {
  private readonly connection = new AbortController();
  private isStopped = false;
  /** A background answer was requested, and the id that cancels it has yet to arrive. */
  private awaitsId = false;

  constructor(
    private turn: Turn,
    private readonly onChange: (turn: Turn) => void,
  ) {}

  /** Sends the question, and receives its answer. */
  async ask(getRequest: (signal: AbortSignal) => Promise<AskRequest>): Promise<void> {
    const { signal } = this.connection;
    try {
      await this.receive(await getRequest(signal));
    } catch (error) {
      const wasStopped = signal.aborted || errorOf(error).reason === "ANSWER_CANCELED";
      if (!wasStopped && this.turn.saved && isConnectionLost(error)) return this.watch();
      if (!wasStopped) this.update({ error });
    }
    this.update({ streaming: false });
  }

  private async receive(request: AskRequest): Promise<void> {
    const { conversationId = "", background = false } = request;
    this.awaitsId = background;

    const updates = { progress: true, repeatFound: true };
    const messages = api(AskService).ask({ ...request, ...updates }, { signal: this.connection.signal });
    for await (const { item, queries, queuePosition, turnId, answerToken } of messages) {
      // Progress precedes the id while the server parses attachments.
      if (this.awaitsId && queries.length === 0) {
        this.awaitsId = false;
        if (turnId) this.update({ saved: { conversationId, turnId } });
        void invalidate(ConversationService.method.listConversations);
        if (this.isStopped) return this.cancel();
      }

      this.update({ queuePosition });
      if (queries.length > 0) this.update({ hasSearched: true });
      if (item.case === "step") this.update({ steps: [...this.turn.steps, item.value] });
      if (item.case === "found") this.update({ hits: item.value.hits, searched: item.value.knowledgeBases });
      if (item.case === "statement") this.update({ statements: [...this.turn.statements, item.value] });
      if (item.case === "end") this.update({ end: item.value, answerToken });
    }
  }

  /** Follows the answer of a saved turn, which some node is writing in the background. */
  async watch(): Promise<void> {
    const { signal } = this.connection;
    for (let failures = 0; this.turn.streaming && !signal.aborted; failures++) {
      try {
        for await (const { turn } of api(ConversationService).watchTurn({ ...this.turn.saved }, { signal })) {
          if (turn) this.update({ ...fromSaved(turn), queuePosition: 0 });
          failures = 0;
        }
      } catch (error) {
        const mayPass = error instanceof Unavailable || isConnectionLost(error);
        if (!signal.aborted && (!mayPass || failures >= maxReconnects)) this.update({ error, streaming: false });
        await sleep(backoff(failures), signal);
      }
    }
  }

  /** Stops the answer, also on the server. */
  stop(): void {
    if (!this.turn.streaming) return;

    this.isStopped = true;
    this.update({ streaming: false });
    if (!this.awaitsId) void this.cancel();
  }

  private async cancel(): Promise<void> {
    this.disconnect();
    try {
      if (this.turn.saved) await api(ConversationService).cancelTurn(this.turn.saved);
    } catch (error) {
      this.update({ error });
    }
  }

  /** Stops receiving the answer. One in the background continues. */
  disconnect(): void {
    this.connection.abort();
  }

  private update(changes: Partial<Turn>): void {
    this.turn = { ...this.turn, ...changes };
    this.onChange(this.turn);
  }
}
