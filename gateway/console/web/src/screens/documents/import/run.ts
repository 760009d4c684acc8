import { type DocumentRecord, upsert } from "@granary/records";
import { DocumentService, RecordOutcome } from "@v1/document_pb";
import { api } from "../../../api/calls";
import { count } from "../../../ui/format";
import { documentId } from "./mapping";
import type { Row } from "./read";

export interface Report {
  done: number;
  summary: string;
  /** Each with its place in the file. */
  failures: string[];
}

/** Imports rows as the batch of their file, and reports after each call. Ending the iteration stops the import. */
export async function* importRows(
  kb: string,
  fileName: string,
  rows: Row[],
  convert: (row: Row) => DocumentRecord,
): AsyncGenerator<Report> {
  const failures: string[] = [];
  const places = new Map<string, string>();
  const unanswered: string[] = [];
  const counts = { created: 0, updated: 0, unchanged: 0 };
  let moved = 0;
  function* records(): Generator<DocumentRecord> {
    for (const row of rows) {
      const record = convert(row);
      const first = places.get(record.id);
      const error = row.error ?? (record.id ? first && `The id was already used in ${first}.` : "The id is missing.");
      if (error) {
        failures.push(`${row.place}: ${error}`);
      } else {
        places.set(record.id, row.place);
        unanswered.push(row.place);
        yield record;
      }
    }
  }
  function report(): Report {
    const parts = Object.entries({ ...counts, failed: failures.length, "replaced from another file": moved });
    const summary = parts.flatMap(([what, n]) => (n ? `${count(n)} ${what}` : [])).join(", ");
    return { done: counts.created + counts.updated + counts.unchanged + failures.length, summary, failures };
  }
  const batch = documentId(fileName)
    .slice(-64)
    .replace(/^[-._]+/, "");
  for await (const results of upsert(api(DocumentService), { parent: kb, batch }, records())) {
    for (const { outcome, message, previousBatch } of results) {
      const place = unanswered.shift();
      if (outcome === RecordOutcome.FAILED) {
        failures.push(`${place}: ${message}`);
      } else {
        counts[RecordOutcome[outcome].toLowerCase() as keyof typeof counts]++;
        moved += previousBatch ? 1 : 0;
      }
    }
    yield report();
  }
  yield report();
}
