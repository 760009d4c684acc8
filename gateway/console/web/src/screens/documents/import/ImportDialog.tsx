import { errorOf } from "@granary/errors";
import { Progress, Radio, Stack, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { DocumentService } from "@v1/document_pb";
import type { ImportRecordsResponse } from "@v1/record_import_pb";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { invalidate } from "../../../api/calls";
import { Dialog } from "../../../ui/Dialog";
import { count } from "../../../ui/format";
import type { Rule } from "../../../ui/RuleFields";
import { OptionFields, RoleFields } from "./ImportFields";
import { type Choices, useDryRun, useImport } from "./run";

interface Props {
  kb: string;
  file: File;
  access?: Rule;
  /** Adds the file as one document. */
  onWhole(): void;
  onClose(): void;
}

const failuresShown = 20;

/** Shows the server's plan to import each record of a table as a document. Closing it stops the import. */
export default function ImportDialog({ kb, file, access, onWhole, onClose }: Props): ReactNode {
  const [choices, setChoices] = useState<Choices>({});
  const [kind, setKind] = useState<string>();
  const [report, setReport] = useState<ImportRecordsResponse>();
  const { current: closed } = useRef(new AbortController());
  useEffect(() => () => closed.abort(), [closed]);

  const importFile = useImport(kb, file, access, closed.signal);
  const { plan, error, isCurrent } = useDryRun(importFile, choices);
  const run = useMutation({
    async mutationFn() {
      for await (const state of importFile(choices, false)) {
        setReport(state);
      }
    },
    onSettled: () => void invalidate(DocumentService.method.listDocuments),
  });

  const flags = flagsIn(plan, error);
  const isUnreadable = !!error && !plan && flags.length === 0;
  const whole = kind === "whole" || isUnreadable;
  return (
    <Dialog
      title={`Add ${file.name}`}
      action={run.isSuccess ? "Done" : whole ? "Add" : "Import"}
      disabled={!whole && (!isCurrent || !!error)}
      change={{ isPending: run.isPending, error: run.error ?? (whole ? undefined : error) }}
      onSubmit={run.isSuccess ? onClose : whole ? onWhole : () => run.mutate()}
      onClose={onClose}
    >
      {(run.isIdle || run.isError) && (
        <>
          <Radio.Group label="Add as" value={whole ? "whole" : "records"} onChange={setKind}>
            <Stack gap="xs" mt="xs">
              <Radio
                value="records"
                label="One document for each record"
                disabled={isUnreadable}
                description={isUnreadable ? error.message : isCurrent ? describe(plan) : "Reading the file…"}
              />
              <Radio value="whole" label="One document for the whole file" />
            </Stack>
          </Radio.Group>
          {plan && !whole && (
            <>
              <RoleFields plan={plan} hasRule={!!access} choices={choices} onChange={setChoices} />
              <Text size="xs" className="written">
                {plan.notes.map((note) => `Note: ${note}.`).join("\n")}
              </Text>
              <Text size="xs" fw={600} className="written">
                {plan.warnings.map((warning) => `Warning: ${warning}.`).join("\n")}
              </Text>
              {!report && <Failures report={plan} />}
            </>
          )}
          {!whole && <OptionFields flags={flags} choices={choices} onChange={setChoices} />}
        </>
      )}
      {report && <Outcome report={report} />}
    </Dialog>
  );
}

/** Returns the flags of the options that would settle the doubts of a dry run. */
function flagsIn(plan?: ImportRecordsResponse, error?: Error): string[] {
  const messages = [...(plan?.notes ?? []), plan?.failures[0]?.message, error?.message];
  const isConflict = error && errorOf(error).reason === "IMPORT_CONFLICT";
  return [...(messages.join(" ").match(/--[a-z-]+/g) ?? []), ...(isConflict ? ["--id-prefix", "--force"] : [])];
}

function listCounts(counts: Record<string, number>): string {
  return Object.entries(counts)
    .flatMap(([what, n]) => (n ? `${count(n)} ${what}` : []))
    .join(", ");
}

function describe(plan?: ImportRecordsResponse): string {
  if (!plan) {
    return "";
  }
  const forecast = listCounts({
    "to create": plan.createdCount,
    "to update": plan.updatedCount,
    unchanged: plan.unchangedCount,
    invalid: plan.failedCount,
  });
  return count(plan.recordCount, "record") + (forecast && `: ${forecast}`);
}

function Outcome({ report }: { report: ImportRecordsResponse }): ReactNode {
  const { createdCount: created, updatedCount: updated, unchangedCount: unchanged, failedCount: failed } = report;
  const share = (created + updated + unchanged + failed) / report.recordCount;
  return (
    <>
      {share < 1 && <Progress aria-label="Import progress" value={Math.round(100 * share)} />}
      <Text size="sm" role="status">
        {listCounts({ created, updated, unchanged, failed })}
      </Text>
      <Failures report={report} />
    </>
  );
}

function Failures({ report: { failures, failedCount } }: { report: ImportRecordsResponse }): ReactNode {
  const lines = failures.slice(0, failuresShown).map(({ line, message }) => `line ${line}: ${message}`);
  return (
    <Text size="xs" c="red" className="written">
      {lines.join("\n")}
      {failedCount > lines.length && `\nand ${count(failedCount - lines.length)} more`}
    </Text>
  );
}
