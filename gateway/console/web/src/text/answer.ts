import { element } from "./dom";
import { renderMarkdown } from "./markdown";
import { citationMark, replaceText, unmarked } from "./marks";

/** An AnswerStatement, from protobuf or JSON. */
export interface Statement {
  text?: string;
  citations?: { hit: number }[];
  uncited?: boolean;
}

/** The positions of the cited hits, in the order of their first citation. The reader sees them numbered from 1. */
export function citedHits(statements: Statement[]): number[] {
  return [...new Set(statements.flatMap(({ citations = [] }) => citations.map(({ hit }) => hit)))];
}

/** The answer as a turn of the history, which has a size limit. */
export function answerText(statements: Statement[]): string {
  const text = statements.map(({ text = "" }) => text).join("");
  return [...text].slice(0, 16_000).join("");
}

/** Renders an answer, with the control from `cite` for each citation, and `uncited` after a statement without one. */
export function renderAnswer(
  statements: Statement[],
  cite: (hit: number, number: number) => Node,
  uncited: string,
): HTMLElement {
  const order = citedHits(statements);
  const answer = renderMarkdown(statements.map(withCitations).join(""));
  replaceText(answer, (text) =>
    text.split(/\uFDD2(\d+)\uFDD2/).map((part, i) => {
      const hit = Number(part);
      if (i % 2 === 0) {
        return part;
      }
      return hit ? cite(hit, order.indexOf(hit) + 1) : element("span", { className: "uncited" }, uncited);
    }),
  );
  return answer;
}

function withCitations({ text = "", citations = [], uncited }: Statement): string {
  const marks = (uncited ? [0] : citations.map(({ hit }) => hit)).map((hit) => citationMark + hit + citationMark);
  const whole = unmarked(text);
  const said = whole.trimEnd();
  // The space ends an address or an emphasis. After a table or a code block, the marks need a paragraph.
  const [before, after] = /(```|~~~|\|)$/.test(said) ? ["\n\n", "\n\n"] : [" ", whole.slice(said.length) || " "];
  return marks.length ? said + before + marks.join("") + after : whole;
}
