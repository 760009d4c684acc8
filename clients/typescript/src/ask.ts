import type { MessageInitShape } from "@bufbuild/protobuf";
import { type AttachedFile, attachmentsFor } from "./attachments.js";
import type { Granary } from "./client.js";
import { GranaryError, Unavailable } from "./errors.js";
import { budgetMs, pauseAfter, sleep } from "./retry.js";
import { type Hit, hitOf, type KnowledgeBases, targetsOf } from "./search.js";
import {
  type AnswerEnd,
  type AskRequestSchema,
  type AskResponse,
  AskService,
  type ResearchStep,
  type TimeRange,
} from "./v1.js";

type Request = MessageInitShape<typeof AskRequestSchema>;

/** A sentence, table or code block of an answer. */
export interface Statement {
  /** Markdown, with its trailing white space. */
  text: string;
  /** The hits that it cites. Without any, the statement may be a hallucination. */
  sources: Hit[];
  /** Its numbers, dates and quotations that the sources do not support. */
  unsupportedFigures: string[];
  /** In a table, the hits that each row cites, by its line number in `text`, starting at 1. */
  rowSources?: Record<number, Hit[]>;
  /** If it cites a recording: for each of `sources`, the part of it to listen to. */
  times?: (TimeRange | undefined)[];
}

/** An LLM's answer to a question. Pass it in `history` to ask a follow-up. */
export interface GeneratedAnswer {
  question: string;
  /** The answer in Markdown. It is empty if no answer was found, and `end.message` says why. */
  text: string;
  statements: Statement[];
  /** The cited hits, in order of their first citation. */
  sources: Hit[];
  /** The passages that the LLM was given. */
  hits: Hit[];
  /** The tool calls, with the option `research` or `steps`. */
  steps: ResearchStep[];
  /** The outcome, truncation and token usage. Unset until the answer is complete. */
  end?: AnswerEnd;
}

/** The options of a question: these, and the other AskRequest fields. */
export type AskOptions = Omit<
  Request,
  "$typeName" | "knowledgeBase" | "knowledgeBases" | "question" | "history" | "attachments"
> & {
  /** Files to ask about, which are not added to the knowledge base. */
  attachments?: AttachedFile[];
  /** Other knowledge bases to answer from. The one that is asked has the weight 1. */
  also?: KnowledgeBases;
  /** Earlier turns, oldest first. */
  history?: (GeneratedAnswer | { question: string; answer: string })[];
  /** The maximum number of passages for the LLM. */
  topN?: number;
  /** Cancels the answer. */
  signal?: AbortSignal;
};

/** The maximum length of AskRequest.history. */
const maxTurns = 200;

/** An answer that is being written. Iterating sends the question, and leaving the loop cancels the answer. */
export class AnswerStream implements AsyncIterable<Statement> {
  /** What has arrived so far. */
  readonly answer: GeneratedAnswer;
  private readonly statements: AsyncGenerator<Statement>;

  constructor(
    private readonly granary: Granary,
    knowledgeBase: string,
    question: string,
    options: AskOptions,
  ) {
    const { history = [], attachments = [], also, topN, retrieval, signal, ...rest } = options;
    const turns = history.slice(-maxTurns);
    const request = {
      repeatFound: true,
      ...rest,
      ...(also ? { knowledgeBases: [{ knowledgeBase }, ...targetsOf(also)] } : { knowledgeBase }),
      question,
      history: turns.map((turn) => ({ question: turn.question, answer: "answer" in turn ? turn.answer : turn.text })),
      retrieval: { ...retrieval, ...(topN === undefined ? {} : { topN }) } as NonNullable<typeof retrieval>,
    };
    this.answer = { question, text: "", statements: [], sources: [], hits: [], steps: [] };

    const prepare = async (): Promise<Request> => ({
      ...request,
      attachments: await attachmentsFor(this.answer, attachments, turns),
      progress: true, // keeps the stream alive while a slow model reads
    });
    this.statements = this.receive(prepare, signal);
  }

  [Symbol.asyncIterator](): AsyncGenerator<Statement> {
    return this.statements;
  }

  /** Waits for the rest of the answer. */
  async complete(): Promise<GeneratedAnswer> {
    while (!(await this.statements.next()).done) {}
    return this.answer;
  }

  private async *receive(prepare: () => Promise<Request>, outer?: AbortSignal): AsyncGenerator<Statement> {
    const request = await prepare();
    const leaving = new AbortController();
    const signal = outer ? AbortSignal.any([outer, leaving.signal]) : leaving.signal;
    try {
      for await (const { item } of this.messages(request, signal)) {
        if (item.case === "found") {
          // A second search adds some.
          this.answer.hits.push(...item.value.hits.slice(this.answer.hits.length).map(hitOf));
          const hasFiles = request.attachments?.some(({ bestEffort }) => !bestEffort);
          if (hasFiles && !this.answer.hits.some(({ attachment }) => attachment)) {
            throw new GranaryError("the server is too old for attachments; upgrade it");
          }
        } else if (item.case === "step") {
          this.answer.steps.push(item.value);
        } else if (item.case === "end") {
          this.answer.end = item.value;
        } else if (item.case === "statement") {
          const sources = item.value.citations.flatMap((citation) => this.answer.hits[citation.hit - 1] ?? []);
          const { text, unsupportedFigures, citations } = item.value;
          const statement: Statement = { text, sources, unsupportedFigures };
          if (citations.some((citation) => citation.time)) {
            statement.times = citations.map((citation) => citation.time);
          }
          for (const { hit, rows } of citations) {
            for (const row of rows) {
              statement.rowSources ??= {};
              statement.rowSources[row] = (statement.rowSources[row] ?? []).concat(this.answer.hits[hit - 1] ?? []);
            }
          }
          this.answer.text += statement.text;
          this.answer.statements.push(statement);
          this.answer.sources = [...new Set([...this.answer.sources, ...sources])];
          yield statement;
        }
      }
    } finally {
      leaving.abort();
    }
    if (!this.answer.end) {
      throw new Unavailable("the server closed the stream before the answer was complete");
    }
  }

  /** Retries errors that the server calls transient, until the hits have arrived. */
  private async *messages(request: Request, signal: AbortSignal): AsyncGenerator<AskResponse> {
    let begun = false;
    for (let failures = 0, left = budgetMs; ; failures++) {
      try {
        for await (const message of this.granary.service(AskService).ask(request, { signal, timeoutMs: 0 })) {
          begun ||= message.item.case !== undefined;
          yield message;
        }
        return;
      } catch (error) {
        const pause = error instanceof GranaryError && error.reason ? pauseAfter(error, failures) : undefined;
        if (begun || pause === undefined || pause > left) {
          throw error;
        }
        left -= pause;
        await sleep(pause, signal);
      }
    }
  }
}
