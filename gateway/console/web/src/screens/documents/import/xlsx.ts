import { strFromU8, unzipSync } from "fflate";

const maxPartBytes = 100 << 20;
const dayMs = 86_400_000;

const all = (node: Document | Element | undefined, name: string) => [
  ...(node?.getElementsByTagNameNS("*", name) ?? []),
];

function readPart(zip: Uint8Array, path: string): Document {
  const parts = unzipSync(zip, {
    filter({ name, originalSize }) {
      if (name === path && originalSize > maxPartBytes) {
        throw new Error('The sheet is too large for the console. Use "granary doc import".');
      }
      return name === path;
    },
  });
  const part = parts[path];
  return new DOMParser().parseFromString(part ? strFromU8(part) : "<none/>", "application/xml");
}

/** Joins the runs of a text, without its phonetic hints. */
function textOf(element: Element): string {
  const runs = all(element, "t").filter((run) => run.parentElement?.localName !== "rPh");
  return runs
    .map((run) => run.textContent)
    .join("")
    .replaceAll("_x000D_", "");
}

/** Returns the number format of each style, without its literals. Built-in date formats become "d". */
function formatsOf(styles: Document): string[] {
  const codes = new Map(
    all(styles, "numFmt").map((f) => [Number(f.getAttribute("numFmtId")), f.getAttribute("formatCode")]),
  );
  return all(all(styles, "cellXfs")[0], "xf").map((style) => {
    const id = Number(style.getAttribute("numFmtId"));
    const isDate = (id >= 14 && id <= 22) || (id >= 27 && id <= 36) || (id >= 50 && id <= 58);
    return codes.get(id)?.replace(/"[^"]*"|\[[^\]]*\]|\\./g, "") ?? (isDate ? "d" : "");
  });
}

function numberText(value: string, format: string, epoch: number): string {
  if (/[ydh]/i.test(format)) {
    const time = new Date(epoch + Math.round(Number(value) * 86_400) * 1000).toISOString();
    return Number(value) < 1 ? time.slice(11, 19) : time.slice(0, 19).replace("T00:00:00", "").replace("T", " ");
  }
  return /^\d+$/.test(value)
    ? value.padStart(/^0+$/.test(format) ? format.length : 0, "0")
    : String(Number(Number(value).toPrecision(15)));
}

/** Reads the values of the first visible sheet. Empty rows and cells are holes. */
export function readSheet(zip: Uint8Array): string[][] {
  const book = readPart(zip, "xl/workbook.xml");
  const sheet = all(book, "sheet").find((one) => !/hidden/i.test(one.getAttribute("state") ?? ""));
  const id = [...(sheet?.attributes ?? [])].find((attribute) => attribute.localName === "id")?.value;
  const link = all(readPart(zip, "xl/_rels/workbook.xml.rels"), "Relationship").find(
    (one) => one.getAttribute("Id") === id,
  );
  const path = `xl/${link?.getAttribute("Target")?.replace("/xl/", "")}`;
  const shared = all(readPart(zip, "xl/sharedStrings.xml"), "si").map(textOf);
  const formats = formatsOf(readPart(zip, "xl/styles.xml"));
  const from1904 = /1|true/.test(all(book, "workbookPr")[0]?.getAttribute("date1904") ?? "");
  const epoch = (from1904 ? -24_107 : -25_569) * dayMs;
  function valueIn(cell: Element): string {
    const value = all(cell, "v")[0]?.textContent ?? "";
    switch (value && (cell.getAttribute("t") ?? "n")) {
      case "s":
        return shared[Number(value)] ?? "";
      case "b":
        return value === "1" ? "TRUE" : "FALSE";
      case "n":
        return numberText(value, formats[Number(cell.getAttribute("s"))] ?? "", epoch);
      default:
        return value || textOf(cell);
    }
  }
  const grid: string[][] = [];
  for (const row of all(readPart(zip, path), "row")) {
    const cells: string[] = [];
    for (const cell of all(row, "c")) {
      const letters = [...(cell.getAttribute("r")?.match(/^[A-Z]{1,3}/)?.[0] ?? "")];
      const column = letters.reduce((n, letter) => 26 * n + letter.charCodeAt(0) - 64, 0);
      cells[column ? column - 1 : cells.length] = valueIn(cell);
    }
    grid[Number(row.getAttribute("r") ?? grid.length + 1) - 1] = cells;
  }
  return grid;
}
