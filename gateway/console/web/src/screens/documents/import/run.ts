import { DocumentService } from "@v1/document_pb";
import type { ImportRecordsResponse } from "@v1/record_import_pb";
import { useEffect, useMemo, useState } from "react";
import { api } from "../../../api/calls";
import { confirmWidening, refusingWidening } from "../../../api/widening";
import type { Rule } from "../../../ui/RuleFields";
import { contentOf } from "../upload";

/** What the user has chosen. The server infers the rest. */
export interface Choices {
  roles?: Partial<Record<"id" | "title" | "date" | "text" | "access", string[]>>;
  idPrefix?: string;
  sheet?: string;
  encoding?: string;
  decimalSeparator?: string;
  dateOrder?: string;
  jsonLayout?: string;
  noHeader?: boolean;
  force?: boolean;
}

/** Runs an import, and yields its state after each step. */
export type Import = (choices: Choices, dryRun: boolean, signal?: AbortSignal) => AsyncGenerator<ImportRecordsResponse>;

const maxBytes = 50 << 20;
const typingPauseMs = 250;

/** Uploads a file once for all its dry runs and its import. All of them stop with the signal. */
export function useImport(kb: string, file: File, rule: Rule | undefined, closed: AbortSignal): Import {
  const [access] = useState(rule);
  return useMemo(() => {
    let source: ReturnType<typeof contentOf> | undefined;
    return async function* (choices, dryRun, signal = closed) {
      if (file.size > maxBytes) {
        throw new Error('The console imports up to 50 MiB. Use "granary doc import" for this file.');
      }
      source ??= contentOf(file, { signal: closed });
      const request = { ...choices, parent: kb, fileName: file.name, source: await source, access, dryRun };
      try {
        yield* api(DocumentService).importRecords(request, { signal, headers: refusingWidening() });
      } catch (thrown) {
        confirmWidening(thrown);
        yield* api(DocumentService).importRecords(request, { signal }); // it skips what is imported already
      }
    };
  }, [kb, file, access, closed]);
}

interface DryRun {
  /** A rejected file has one too, if it could be read. */
  plan?: ImportRecordsResponse;
  error?: Error;
  choices?: Choices;
}

/** Has the server plan the import again after each choice. The previous plan stays until then. */
export function useDryRun(run: Import, choices: Choices): DryRun & { isCurrent: boolean } {
  const [result, setResult] = useState<DryRun>({});
  useEffect(() => {
    const outdated = new AbortController();
    async function plan(): Promise<void> {
      const next: DryRun = { choices };
      try {
        for await (const state of run(choices, true, outdated.signal)) {
          next.plan = state;
        }
      } catch (thrown) {
        next.error = thrown as Error;
      }
      if (!outdated.signal.aborted) {
        setResult((previous) => ({ plan: previous.plan, ...next }));
      }
    }

    const timer = setTimeout(plan, typingPauseMs);
    return () => {
      clearTimeout(timer);
      outdated.abort();
    };
  }, [run, choices]);
  return { ...result, isCurrent: result.choices === choices };
}
