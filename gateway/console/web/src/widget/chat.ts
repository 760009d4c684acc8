import { answerText, citedHits, renderAnswer, type Statement } from "../text/answer";
import { element, fill } from "../text/dom";
import type { Hit } from "./api";
import { type Context, fileIcon, icon, iconButton, note, opener, problem, progress, thumbs } from "./parts";
import { caption, correctionNote, type Found } from "./search";

interface End {
  outcome?: string;
  cutShort?: boolean;
}

interface AskResponse {
  found?: Found;
  statement?: Statement;
  end?: End;
}

const historyTurns = 20;
/** How many hits stand in for an answer that cites none. */
const closest = 3;

/** The conversation and the field for the next question. */
export class ChatView {
  readonly root: HTMLElement;
  readonly input: HTMLTextAreaElement;
  private readonly log: HTMLElement;
  private turns: Turn[] = [];
  private running = new AbortController();

  constructor(private readonly context: Context) {
    const { labels } = context;
    const send = (event: Event): void => {
      event.preventDefault();
      if (this.input.value.trim()) {
        void this.ask(this.input.value.trim());
        this.input.value = "";
      }
    };
    this.input = element("textarea", {
      ariaLabel: labels.question,
      placeholder: labels.question,
      rows: 1,
      maxLength: 2000,
      dir: "auto",
      onkeydown: (event) => {
        if (event.key === "Enter" && !event.shiftKey && !event.isComposing) send(event);
      },
    });
    const control = (name: "restart" | "stop", label: string, act: () => void): HTMLElement => {
      const control = iconButton(name, label, () => {
        act();
        this.input.focus(); // the control is about to be hidden
      });
      control.classList.add(name);
      return control;
    };
    const form = element(
      "form",
      { className: "field", onsubmit: send },
      this.input,
      control("restart", labels.newChat, () => this.clear()),
      control("stop", labels.stop, () => this.stop()),
      element("button", { className: "icon primary", ariaLabel: labels.send }, icon("send")),
    );
    this.log = element("div", { className: "scroll", role: "log", ariaLabel: labels.chat, tabIndex: 0 });
    this.root = element("div", { className: "view chat" }, this.log, form);
    this.clear();
  }

  stop(): void {
    this.running.abort();
  }

  async ask(question: string): Promise<void> {
    this.stop();
    this.running = new AbortController();
    const { signal } = this.running;
    const { api, scope } = this.context;
    this.turns = this.turns.filter(({ failed }) => !failed);
    const history = this.turns
      .slice(-historyTurns)
      .map(({ question, statements }) => ({ question, answer: answerText(statements) }));
    const turn = new Turn(this.context, question);
    const kept = [...this.turns, turn].map(({ root }) => root);
    // Earlier turns stay in place, or a screen reader would read them again.
    for (const child of [...this.log.children]) {
      if (!kept.includes(child as HTMLElement)) child.remove();
    }
    this.turns.push(turn);
    this.log.append(turn.root);
    this.log.scrollTop = turn.root.offsetTop;
    try {
      for await (const message of api.stream<AskResponse>(
        "AskService/Ask",
        { ...scope(), question, history },
        signal,
      )) {
        turn.receive(message);
      }
    } catch (error) {
      if (signal.aborted) turn.finish();
      else turn.fail(error, () => void this.ask(question));
    }
  }

  private clear(): void {
    this.stop();
    this.turns = [];
    fill(this.log, element("p", { className: "hint" }, icon("chat"), this.context.labels.chatHint));
  }
}

/** A question, and its answer as it arrives. */
class Turn {
  readonly root: HTMLElement;
  readonly statements: Statement[] = [];
  failed = false;
  private hits: Hit[] = [];
  private readonly answer = element("div");
  private readonly footer = element("div");

  constructor(
    private readonly context: Context,
    readonly question: string,
  ) {
    const asked = element("p", { className: "question", dir: "auto" }, question);
    this.root = element("article", { ariaBusy: "true" }, asked, this.answer, this.footer);
    fill(this.footer, progress(context.labels.searching));
  }

  receive({ found, statement, end }: AskResponse): void {
    const { labels } = this.context;
    if (found) {
      this.hits = found.hits ?? [];
      const corrected = correctionNote(this.context, found);
      if (corrected) this.answer.before(corrected);
      fill(this.footer, progress(labels.writing));
    } else if (statement) {
      this.statements.push(statement);
      fill(
        this.answer,
        renderAnswer(this.statements, (hit, number) => this.citation(hit, number), labels.uncited),
      );
    } else if (end) {
      this.finish(end);
    }
  }

  /** Without `end`, the user stopped the answer. */
  finish(end?: End): void {
    if (this.root.ariaBusy !== "true") return;
    const { labels } = this.context;
    const cited = citedHits(this.statements).flatMap((hit) => this.hits[hit - 1] ?? []);
    const notFound = end?.outcome === "ANSWER_OUTCOME_NOT_FOUND";
    const sources = (cited.length === 0 && end ? this.hits.slice(0, closest) : cited).map((hit, i) => {
      const number = cited.length > 0 && element("span", { className: "citation" }, String(i + 1));
      const text = element("span", {}, ...caption(hit, labels.page));
      return element("li", {}, opener(this.context, hit, "source", fileIcon(hit.mediaType), text, number));
    });
    const title = cited.length > 0 ? labels.sources : labels.closestSources;
    fill(
      this.footer,
      notFound && element("p", { className: "prose" }, labels.notFound),
      end ? end.cutShort && note(labels.cutShort) : note(labels.stopped),
      sources.length > 0 && element("p", { className: "label" }, title),
      sources.length > 0 && element("ol", { className: "sources", ariaLabel: title }, ...sources),
      end && thumbs(this.context, this.question, cited[0]),
    );
    this.root.ariaBusy = "false";
  }

  fail(error: unknown, retry: () => void): void {
    this.failed = true;
    fill(this.footer, problem(this.context.labels, error, retry));
    this.root.ariaBusy = "false";
  }

  private citation(position: number, number: number): Node {
    const hit = this.hits[position - 1] as Hit;
    const title = caption(hit, "")[0].textContent;
    const ariaLabel = `${this.context.labels.source} ${number}: ${title}`;
    return Object.assign(opener(this.context, hit, "citation", String(number)), { title, ariaLabel });
  }
}
