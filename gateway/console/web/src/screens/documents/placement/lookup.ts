import { type Document, DocumentService, DocumentState } from "@v1/document_pb";
import { api } from "../../../api/calls";
import { baseName } from "../folders/paths";
import { documentIdFor } from "../upload";

/** The limits of a filter and of a page in the API. */
const maxFilterBytes = 4096;
const maxComparisons = 128;
const pageSize = 1000;

/** Returns the documents that have the file names of these paths, and perhaps others. */
export async function findByName(kb: string, paths: string[]): Promise<Document[]> {
  let filters = filtersFor(paths);

  // Each call counts toward the tenant's limit, and for a large folder it takes fewer to list everything.
  if (filters.length > 1 && (await countDocuments(kb)) < filters.length * pageSize) {
    filters = [""];
  }

  const found = new Map<string, Document>();
  for (const filter of filters) {
    let pageToken = "";
    do {
      const page = await api(DocumentService).listDocuments({ parent: kb, filter, pageSize, pageToken });
      for (const document of page.documents) {
        found.set(document.name, document);
      }
      pageToken = page.nextPageToken;
    } while (pageToken);
  }
  return [...found.values()].filter(({ state }) => state !== DocumentState.DELETING);
}

async function countDocuments(kb: string): Promise<number> {
  const { stateCounts } = await api(DocumentService).listDocuments({ parent: kb, pageSize: 1, count: true });
  return Object.values(stateCounts).reduce((sum, n) => sum + Number(n), 0);
}

function filtersFor(paths: string[]): string[] {
  const comparisons = new Set<string>();
  for (const path of paths) {
    const name = baseName(path).normalize().replace(/["\\]/g, "\\$&");
    if (path.includes("/")) {
      comparisons.add(`name : "*${name}"`);
    } else {
      // The document in a single file's place may have got another extension, or another name.
      comparisons.add(`name : "${name.replace(/(?<=.\.)[^.]+$/, "")}"`);
      comparisons.add(`document = "${documentIdFor(path)}"`);
    }
  }

  const groups: string[][] = [];
  let bytes = 0;
  for (const comparison of comparisons) {
    const size = new TextEncoder().encode(` OR ${comparison}`).length;
    const group = groups.at(-1);
    if (group && group.length < maxComparisons && bytes + size <= maxFilterBytes) {
      group.push(comparison);
      bytes += size;
    } else {
      groups.push([comparison]);
      bytes = size;
    }
  }
  return groups.map((group) => group.join(" OR "));
}
