const sheet = "M14 3H7a2 2 0 0 0-2 2v14a2 2 0 0 0 2 2h10a2 2 0 0 0 2-2V8zM14 3v5h5";

/** Outlines on a grid of 24 by 24. */
export const icons = {
  search: "M4 11a7 7 0 1 0 14 0a7 7 0 1 0-14 0M16 16l5 5",
  chat: "M6 4h12a3 3 0 0 1 3 3v7a3 3 0 0 1-3 3h-6l-5 4v-4H6a3 3 0 0 1-3-3V7a3 3 0 0 1 3-3M8 9h8M8 12.5h5",
  send: "M12 19V5M6 11l6-6 6 6",
  stop: "M8 8h8v8H8z",
  close: "M6 6l12 12M18 6L6 18",
  restart: "M5 9.5A7.5 7.5 0 1 1 4.8 14M4.5 4.5v5h5",
  copy: "M9 9h11v11H9zM15 9V4H4v11h5",
  done: "M5 12l5 5 9-10",
  download: "M12 4v11M7 11l5 5 5-5M5 20h14",
  up: "M7 11v9H3v-9zM7 11l4-8a3 3 0 0 1 3 3v3h5a2 2 0 0 1 2 2.5L19.5 18.5a2 2 0 0 1-2 1.5H7",
  down: "M17 13V4h4v9zM17 13l-4 8a3 3 0 0 1-3-3v-3H5a2 2 0 0 1-2-2.5L4.5 5.5a2 2 0 0 1 2-1.5H17",
};

/** File types: a pattern of media types, the name, the colour and the outline. */
const fileTypes: [RegExp, string, string, string][] = [
  [/pdf/, "PDF", "#e03131", `${sheet}M10 18v-7h2.5a2 2 0 0 1 0 4H10`],
  [/sheet|excel|csv|tab-sep/, "Spreadsheet", "#2f9e44", "M4 5h16v14H4zM4 10h16M4 14.5h16M10 5v14"],
  [/presentation|powerpoint/, "Presentation", "#e8590c", "M3 4h18M5 4v11h14V4M12 15v3M8 21l4-3 4 3"],
  [/word|opendocument|rtf|epub/, "Document", "#1c7ed6", `${sheet}M9 13h6M9 17h6`],
  [/html/, "Web page", "#1098ad", "M3 12a9 9 0 1 0 18 0a9 9 0 1 0-18 0h18M12 3c-5 5-5 13 0 18c5-5 5-13 0-18"],
  [/^message|outlook|mbox/, "Email", "#845ef7", "M3 5h18v14H3zM3 7l9 6 9-6"],
  [/^image/, "Image", "#d6336c", "M4 4h16v16H4zM4 17l5-5 8 8M15 9h.01"],
  [/^audio/, "Audio", "#0ca678", "M4 10v4M8 7v10M12 4v16M16 8v8M20 11v2"],
  [/^video/, "Video", "#7048e8", "M3 5h18v14H3zM10 9l5 3-5 3z"],
  [/zip|tar\b/, "Archive", "#b8860b", `${sheet}M10 7v1M10 11v1M10 15v2`],
  [/json|xml|yaml|script|^text\/x-/, "Code", "#868e96", "M8 7l-5 5 5 5M16 7l5 5-5 5"],
  [/^text/, "Text", "#868e96", `${sheet}M9 13h6M9 17h4`],
];

export function fileType(mediaType = ""): { name: string; colour: string; outline: string } {
  const [, name = "File", colour = "#868e96", outline = sheet] = fileTypes.find(([is]) => is.test(mediaType)) ?? [];
  return { name, colour, outline };
}
