import { element } from "./dom";

// These follow the server's rules in internal/answercheck/formulas.go.
const code = /(`+|~{3,})[\s\S]*?\1/;
const display = /\$\$[^`]{1,4000}?\$\$|\\\[[^`]{1,4000}?\\\]/;
const inline = /\\\([^`\n]{1,4000}?\\\)|(?<![a-zA-Z\d])\$(?!\s)(?:(?!\. )[^$`\n]){1,4000}(?<![\s\\])\$(?![a-zA-Z\d])/;
const formulaOrCode = new RegExp(`${code.source}|(?<!\\\\)(?:${display.source}|${inline.source})`, "g");

/** Replaces each LaTeX formula outside code. Prices and escaped brackets are not formulas. */
export function replaceFormulas(markdown: string, replace: (written: string) => string): string {
  return markdown.replace(formulaOrCode, (written, isCode) => {
    const isProse = /^(\$\d|\\\[)/.test(written) && !/[=\\^_+<>]/.test(bodyOf(written));
    return isCode || isProse ? written : replace(written);
  });
}

function bodyOf(written: string): string {
  const delimiter = /^\$[^$]/.test(written) ? 1 : 2;
  return written.slice(delimiter, -delimiter);
}

let typesetter: Promise<typeof import("./typeset")> | undefined;

/** Shows a formula as it was written until the typesetter has loaded from the server, and if either fails. */
export function renderFormula(written: string, server: string): HTMLElement {
  const isBlock = /^(\$\$|\\\[)/.test(written);
  // A wide formula scrolls, so the keyboard must reach it.
  const host = element("span", isBlock ? { className: "formula", tabIndex: 0 } : {}, written);
  typesetter ??= import(/* @vite-ignore */ `${server}/widget-math.js`);
  typesetter
    .then(({ typeset }) => typeset(host, bodyOf(written), isBlock))
    .catch((error) => console.warn("Granary cannot render a formula:", error));
  return host;
}
