import { Lexer, type MarkedToken, type Token, type Tokens } from "marked";
import { type Child, element, externalLink, webAddress } from "./dom";

/** The server writes the first two into answers, and documents often have the others. */
const entities: Record<string, string> = { lt: "<", amp: "&", gt: ">", quot: '"', nbsp: "\u00A0" };

/** Renders Markdown as DOM nodes. HTML stays text, an image becomes its description, and no link runs a script. */
export function renderMarkdown(markdown: string): HTMLElement {
  return element("div", { className: "prose", dir: "auto" }, ...render(Lexer.lex(markdown, { gfm: true })));
}

function render(tokens: Token[] = []): Child[] {
  return (tokens as MarkedToken[]).flatMap((token) => renderBlock(token) ?? renderInline(token));
}

function renderBlock(token: MarkedToken): Child | Child[] {
  switch (token.type) {
    case "space":
    case "def":
      return [];
    case "heading": // not h1 to h6, which would break the outline of the surrounding page
      return element("p", { className: "heading" }, ...render(token.tokens));
    case "paragraph":
      return element("p", {}, ...render(token.tokens));
    case "blockquote":
      return element("blockquote", {}, ...render(token.tokens));
    case "code":
      return element("pre", {}, element("code", {}, token.text));
    case "hr":
      return element("hr");
    case "list": {
      const items = token.items.map((item) => element("li", {}, ...render(item.tokens)));
      return token.ordered ? element("ol", { start: Number(token.start) }, ...items) : element("ul", {}, ...items);
    }
    case "table":
      return renderTable(token);
    case "html":
      return token.block ? element("p", {}, token.raw.trim()) : token.raw;
    default:
      return undefined;
  }
}

function renderInline(token: MarkedToken): Child | Child[] {
  switch (token.type) {
    case "strong":
    case "em":
      return element(token.type, {}, ...render(token.tokens));
    case "del": // ~5 to ~10 means "about"
      return token.raw.startsWith("~~") ? element("del", {}, ...render(token.tokens)) : token.raw;
    case "codespan":
      return element("code", {}, token.text);
    case "br":
      return element("br");
    case "link": {
      const address = token.href.replace(/[\uFDD0-\uFDEF]/g, "");
      // The server does not check a bare mail address, so only one that is written as a link becomes one.
      const isContact = /^(mailto|tel):/.test(address) && /^[[<]/.test(token.raw);
      const href = isContact ? address : webAddress(address);
      return href ? externalLink(href, ...render(token.tokens)) : render(token.tokens);
    }
    case "text":
      return token.tokens
        ? render(token.tokens)
        : token.text.replace(/&(\w{2,4});/g, (all, name) => entities[name] ?? all);
    case "image":
    case "escape":
      return token.text;
    default:
      return token.raw;
  }
}

function renderTable({ header, rows }: Tokens.Table): HTMLElement {
  const row = (tag: "th" | "td", cells: Tokens.TableCell[]): HTMLElement =>
    element("tr", {}, ...cells.map((cell) => element(tag, {}, ...render(cell.tokens))));
  const body = element("tbody", {}, ...rows.map((cells) => row("td", cells)));
  // A wide table scrolls, so the keyboard must reach it.
  return element("table", { tabIndex: 0 }, element("thead", {}, row("th", header)), body);
}
