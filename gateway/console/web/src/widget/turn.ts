import { citedHits, citedTime, copyOf, renderAnswer, type Statement } from "../text/answer";
import { copyText, element, fill } from "../text/dom";
import { renderMarkdown } from "../text/markdown";
import { titleOf, trailOf } from "../text/passage";
import type { TimeRange } from "../text/time";
import type { Hit } from "./api";
import { figureOf } from "./figures";
import { defaultLabels } from "./labels";
import {
  addressOf,
  type Context,
  fileIcon,
  generatedNote,
  icon,
  iconButton,
  note,
  opener,
  placeOf,
  problem,
  progress,
  thumbs,
} from "./parts";
import { correctionNote, type Found } from "./search";

interface End {
  outcome?: string;
  message?: string;
  refusal?: string;
  cutShort?: boolean;
  partial?: boolean;
  doubtful?: boolean;
  standaloneQuestion?: string;
}

export interface AskResponse {
  queuePosition?: number;
  queries?: string[];
  step?: { description?: string; error?: string };
  found?: Found;
  statement?: Statement;
  end?: End;
  answerToken?: string;
}

/** What is kept of a turn. It has only the hits that are shown, by their index. */
export interface Exchange {
  question: string;
  statements: Statement[];
  hits: Record<number, Hit>;
  end?: End;
  token?: string;
}

/** The hits that stand in for an answer that cites none. */
const closest = [1, 2, 3];

/** A question, and its answer as it arrives. */
export class Turn {
  readonly root: HTMLElement;
  failed = false;
  private readonly steps = element("ol");
  private readonly research: HTMLDetailsElement;
  private readonly answer = element("div");
  private readonly footer = element("div");

  constructor(
    private readonly context: Context,
    private readonly exchange: Exchange,
  ) {
    const asked = element("p", { className: "question", dir: "auto" }, exchange.question);
    const summary = element("summary", {}, context.labels.steps);
    this.research = element("details", { className: "steps", hidden: true, open: true }, summary, this.steps);
    this.root = element("article", { ariaBusy: "true" }, asked, this.research, this.answer, this.footer);
    fill(this.footer, progress(context.labels.searching));
    this.renderStatements();
  }

  kept(): Exchange {
    const shown = [...closest, ...citedHits(this.exchange.statements)];
    return { ...this.exchange, hits: Object.fromEntries(shown.map((position) => [position - 1, this.hit(position)])) };
  }

  receive({ queuePosition, queries, step, found, statement, end, answerToken }: AskResponse): void {
    const { labels } = this.context;
    if (queuePosition) {
      fill(this.footer, progress(`${labels.waiting} ${queuePosition}`));
    } else if (step) {
      this.research.hidden = false;
      this.steps.append(element("li", {}, step.description, step.error && ` (${step.error})`));
      fill(this.footer, progress(labels.searching));
    } else if (found) {
      this.exchange.hits = found.hits ?? [];
      if (this.exchange.statements.length === 0) this.answer.before(correctionNote(this.context, found) || "");
      fill(this.footer, progress(labels.writing));
    } else if (queries) {
      // A page that has translated only the other label keeps its own words.
      const isUntranslated = labels.reading === defaultLabels.reading && labels.writing !== defaultLabels.writing;
      const label = isUntranslated || this.exchange.statements.length > 0 ? labels.writing : labels.reading;
      if (this.footer.textContent !== label) fill(this.footer, progress(label));
    } else if (statement) {
      if (this.exchange.statements.push(statement) === 1) this.research.open = false;
      this.renderStatements();
    } else if (end) {
      this.exchange.end = end;
      this.exchange.token = answerToken;
      this.finish();
    }
  }

  /** An answer without an end was stopped, or its page was left. */
  finish(): void {
    if (this.root.ariaBusy !== "true") return;
    this.root.ariaBusy = "false";
    const { labels } = this.context;
    const { question, statements, end, token } = this.exchange;
    const cited = citedHits(statements).map((position) => this.citedHit(position, citedTime(statements, position)));
    const isUncited = end?.outcome === "ANSWER_OUTCOME_UNCITED";
    const sources = isUncited ? closest.flatMap((position) => this.hit(position) ?? []) : cited;
    const rows = sources.map((hit, i) => this.source(hit, cited.length && i + 1));
    const title = cited.length > 0 ? labels.sources : labels.closestSources;
    // A page that has replaced the label keeps its own words.
    const written = labels.notFound === defaultLabels.notFound && end?.refusal;
    const refusal = written ? renderMarkdown(written) : element("p", { className: "prose" }, labels.notFound);
    const actions = thumbs(this.context, question, cited[0], { token, standaloneQuestion: end?.standaloneQuestion });
    if (statements.length > 0) actions.prepend(this.copyButton());
    fill(
      this.footer,
      end?.outcome === "ANSWER_OUTCOME_NOT_FOUND" && refusal,
      end ? end.cutShort && note(labels.cutShort) : note(labels.stopped),
      (end?.partial || end?.doubtful) && note(end.message?.slice(end.refusal?.length)),
      rows.length > 0 && element("p", { className: "label" }, title),
      rows.length > 0 && element("ol", { className: "sources", ariaLabel: title }, ...rows),
      end && end.outcome !== "ANSWER_OUTCOME_COURTESY" && actions,
    );
  }

  fail(error: unknown, retry: () => void): void {
    this.failed = true;
    fill(this.footer, problem(this.context.labels, error, retry));
    this.root.ariaBusy = "false";
  }

  private hit(position: number): Hit {
    return this.exchange.hits[position - 1] as Hit;
  }

  /** A citation of a recording has a more exact time than its hit. */
  private citedHit(position: number, time?: TimeRange): Hit {
    return time ? { ...this.hit(position), time } : this.hit(position);
  }

  private renderStatements(): void {
    const { api, labels } = this.context;
    const cite = (position: number, number: number, time?: TimeRange): Node => {
      const hit = this.citedHit(position, time);
      const title = titleOf(hit);
      const ariaLabel = `${labels.source} ${number}: ${title}`;
      return Object.assign(opener(this.context, hit, "citation", String(number)), { title, ariaLabel });
    };
    fill(this.answer, renderAnswer(this.exchange.statements, cite, api.server, labels));
  }

  /** `number` is 0 for a hit that is not cited. */
  private source(hit: Hit, number: number): HTMLElement {
    const name = titleOf(hit);
    const { labels } = this.context;
    const place = [hit.verified && labels.verified, trailOf(hit, name), placeOf(labels, hit)]
      .filter(Boolean)
      .join(" · ");
    const text = element("span", {}, element("b", { dir: "auto" }, name), element("small", { dir: "auto" }, place));
    const badge = number > 0 && element("span", { className: "citation" }, String(number));
    const row = opener(this.context, hit, "source", fileIcon(hit.mediaType), text, badge);
    return element("li", {}, row, figureOf(this.context, hit), generatedNote(labels, hit));
  }

  private copyButton(): HTMLElement {
    const { labels } = this.context;
    const source = (at: number): string => `${titleOf(this.hit(at))} ${addressOf(this.hit(at)) ?? ""}`.trim();
    const show = (copied: boolean): void => {
      control.ariaLabel = control.title = copied ? labels.copied : labels.copy;
      fill(control, icon(copied ? "done" : "copy"));
    };
    const control = iconButton("copy", labels.copy, () =>
      copyText(copyOf(this.exchange.statements, source, labels)).then(show),
    );
    control.onblur = () => show(false);
    return control;
  }
}
