import { element } from "./dom";
import { renderFormula, replaceFormulas } from "./formulas";
import { renderMarkdown } from "./markdown";
import { nodeMark, replaceText, unmarked } from "./marks";
import type { TimeRange } from "./time";

/** An AnswerStatement, from protobuf or JSON. */
export interface Statement {
  text?: string;
  citations?: { hit: number; rows?: number[]; time?: TimeRange }[];
  uncited?: boolean;
  unanswered?: boolean;
  unsupportedFigures?: string[];
}

/** The positions of the cited hits, in the order of their first citation. The reader sees them numbered from 1. */
export function citedHits(statements: Statement[]): number[] {
  return [...new Set(statements.flatMap(({ citations = [] }) => citations.map(({ hit }) => hit)))];
}

/** The time at which an answer first cites a hit. It is more exact than the hit's own time. */
export function citedTime(statements: Statement[], position: number): TimeRange | undefined {
  return statements.flatMap(({ citations = [] }) => citations).find(({ hit }) => hit === position)?.time;
}

/** The answer as a turn of the history, which has a size limit. */
export function answerText(statements: Statement[]): string {
  const text = statements.map(({ text = "" }) => text).join("");
  return [...text].slice(0, 16_000).join("");
}

/** The browser's offset from UTC, such as -08:00, which tells the server what "yesterday" means. */
export function timeZone(): string {
  const minutes = -new Date().getTimezoneOffset();
  const twoDigits = (n: number): string => String(Math.trunc(Math.abs(n))).padStart(2, "0");
  return `${minutes < 0 ? "-" : "+"}${twoDigits(minutes / 60)}:${twoDigits(minutes % 60)}`;
}

/** The texts that warn of a statement. */
export const warnings = { uncited: "(no source)", unsupported: "Not in the source:" };

function warningOf({ uncited, unanswered, unsupportedFigures = [] }: Statement, labels: typeof warnings): string {
  if (uncited) return unanswered ? "" : labels.uncited;
  return unsupportedFigures.length > 0 ? `${labels.unsupported} ${unsupportedFigures.join("; ")}` : "";
}

/** Renders an answer, with the control from `cite` for each citation. `server` provides the typesetter of formulas. */
export function renderAnswer(
  statements: Statement[],
  cite: (hit: number, number: number, time?: TimeRange) => Node,
  server: string,
  labels = warnings,
): HTMLElement {
  const order = citedHits(statements);
  const nodes: Node[] = [];
  const embed = (node: Node): string => nodeMark + (nodes.push(node) - 1) + nodeMark;
  const parts = statements.map((statement) => {
    const { text = "", citations = [], uncited } = statement;
    const mark = (hit: number): string => embed(cite(hit, order.indexOf(hit) + 1, citedTime([statement], hit)));
    const [cited, marks] = placeMarks(unmarked(text), citations, mark);
    const warning = warningOf(statement, labels);
    const note = warning && embed(element("span", { className: uncited ? "uncited" : "unsupported" }, warning));
    const prose = replaceCode(cited, (code) => embed(document.createTextNode(code)));
    const said = replaceFormulas(prose, (written) => embed(renderFormula(written, server)));
    return withMarks(said, marks + note);
  });
  const answer = renderMarkdown(parts.join(""));
  replaceText(answer, (text) =>
    text.split(/\uFDD2(\d+)\uFDD2/).map((part, i) => (i % 2 ? (nodes[Number(part)] ?? "") : part)),
  );
  return answer;
}

/** A code block as the server writes it: each line has the closing fence's prefix, and no line could close it. */
const codeBlock = /^([ >\d.)*+-]*(`{3,})[\w+#-]*\n)((?:[^\n]*\n)*?)([ >]*)\2$/gm;

/** Replaces the code of each block. It must bypass the Markdown parser, which turns tabs into spaces within a list. */
function replaceCode(markdown: string, replace: (code: string) => string): string {
  return markdown.replace(codeBlock, (_, opening: string, fence: string, body: string, prefix: string) => {
    const lines = body.split("\n").slice(0, -1);
    const code = lines.map((line) => line.slice(prefix.length)).join("\n");
    return `${opening}${prefix}${replace(code)}\n${prefix}${fence}`;
  });
}

/** The answer as Markdown for the clipboard, with its warnings and numbered sources. */
export function copyOf(statements: Statement[], source: (hit: number) => string, labels = warnings): string {
  const order = citedHits(statements);
  const parts = statements.map((statement) => {
    const { text = "", citations = [], uncited } = statement;
    const [cited, numbers] = placeMarks(text, citations, (hit) => `[${order.indexOf(hit) + 1}]`);
    const warning = warningOf(statement, labels);
    return withMarks(cited, numbers + (warning && !uncited ? ` (${warning})` : warning));
  });
  return [parts.join("").trimEnd(), "", ...order.map((hit, i) => `[${i + 1}] ${source(hit)}`)].join("\n").trimEnd();
}

/** Returns the text with marks in the last cell of the table rows that cite, and the marks that belong after it. */
function placeMarks(
  text: string,
  citations: NonNullable<Statement["citations"]>,
  mark: (hit: number) => string,
): [string, string] {
  const marksOf = (cited: typeof citations): string => cited.map(({ hit }) => mark(hit)).join("");
  const lines = text.split("\n").map((line, i) => {
    const marks = marksOf(citations.filter(({ rows = [] }) => rows.includes(i + 1)));
    if (!marks) return line;
    const row = line.trimEnd();
    const cells = (row.endsWith("|") && !row.endsWith("\\|") ? row.slice(0, -1) : row).trimEnd();
    return `${cells} ${marks}${line.slice(cells.length)}`;
  });
  return [lines.join("\n"), marksOf(citations.filter(({ rows = [] }) => rows.length === 0))];
}

function withMarks(whole: string, marks: string): string {
  const said = whole.trimEnd();
  // The space ends an address or an emphasis. After a table or a code block, the marks need a paragraph.
  // It is indented like the block, so that a list around both goes on.
  const indent = /^ */.exec(said.slice(said.lastIndexOf("\n") + 1))?.[0] ?? "";
  const endsBlock = /(```|~~~|\|)$/.test(said);
  const [before, after] = endsBlock ? [`\n\n${indent}`, "\n\n"] : [" ", whole.slice(said.length) || " "];
  return marks ? said + before + marks + after : whole;
}
