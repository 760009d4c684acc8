// Unit tests: they start neither a browser nor a server.

import { expect, test } from "@playwright/test";
import type { Document } from "@v1/document_pb";
import { joinPath, trailOf } from "../src/screens/documents/folders/paths";
import { findConflicts, numbered, pathOf } from "../src/screens/documents/placement/namesakes";

/** An uploaded document. The knowledge base and its folder hr have a rule. */
function stored(path: string, more: Partial<Document> = {}): Document {
  return {
    origin: `upload:///${path}`,
    displayName: path.slice(path.indexOf("/") + 1),
    folder: path.split("/").slice(0, -1).join("/"),
    restrictedBy: path.startsWith("hr/") ? ["/", "hr"] : ["/"],
    mediaType: "text/plain",
    ...more,
  } as Document;
}

const documents = [
  ...["Contract.txt", "wiki/README.md", "hr/pay.md", "hr/2026/may.md", "hr/2027/may.md"].map((path) => stored(path)),
  stored("/srv/hr/leave.md", { origin: "file:///srv/hr/leave.md", restrictedBy: ["/", "/srv/hr"] }),
  stored("offer.md"),
  stored("hr/offer.md"),
  stored("drive/plan.md", { connector: "drive" }),
];

/** What is dropped, the folder that it becomes or goes into, and the documents that the question names. */
const cases: [string, string[], string, string[]][] = [
  ["a file in the place of another", ["Contract.txt"], "/", ["Contract.txt"]],
  ["an open and a restricted namesake", ["offer.md"], "/", ["offer.md", "hr/offer.md"]],
  ["a name in another case", ["contract.TXT"], "/", ["Contract.txt"]],
  ["a file of a folder, by itself", ["README.md"], "/", ["wiki/README.md"]],
  ["a name in several folders", ["may.md"], "/", ["hr/2026/may.md", "hr/2027/may.md"]],
  ["a restricted name in an open folder", ["pay.md"], "wiki", ["hr/pay.md"]],
  ["a renamed restricted folder", ["people/pay.md"], "people", ["hr/pay.md"]],
  ["a restricted subfolder, by itself", ["2027/may.md"], "2027", ["hr/2027/may.md"]],
  ["a restricted folder that the CLI has added", ["hr/leave.md"], "hr", ["/srv/hr/leave.md"]],
  ["the same folder again", ["hr/pay.md", "hr/new.md"], "hr", []],
  ["a new subfolder with the usual names", ["hr/2026/may.md", "hr/2027/may.md", "hr/2028/may.md"], "hr", []],
  ["another open folder", ["blog/README.md"], "blog", []],
  ["an open name in a restricted folder", ["Contract.txt"], "hr", []],
  ["the name of a connector's item", ["plan.md"], "/", []],
];

test("M7: an upload asks about the documents that it may be meant to replace, and no others", () => {
  for (const [name, paths, folder, expected] of cases) {
    const files = paths.map((path) => {
      const destination = path.includes("/") ? path : joinPath(folder, path);
      const place = {
        origin: `upload:///${destination}`,
        destination,
        folder,
        boundary: folder === "hr" ? folder : "/",
      };
      return { file: new File([], path), path, ...place };
    });

    const { conflicts } = findConflicts(files, documents);
    expect
      .soft(
        conflicts.flatMap(({ namesakes }) => namesakes.map(pathOf)),
        name,
      )
      .toEqual(expected);
  }
});

test("J1: a numbered file keeps its extension", () => {
  const names = ["a.b.txt", "README", ".env", "pack.tar.gz"].map((name) => numbered(name, 2));
  expect(names).toEqual(["a.b (2).txt", "README (2)", ".env (2)", "pack (2).tar.gz"]);
});

test("J1: the trail of a folder has its ancestors", () => {
  const trails = ["/", "hr/2027", "/home/ann", "connector://drive/HR"].map((to) => trailOf(to).map(({ path }) => path));
  expect(trails).toEqual([
    [],
    ["hr", "hr/2027"],
    ["/home", "/home/ann"],
    ["connector://drive", "connector://drive/HR"],
  ]);
});
