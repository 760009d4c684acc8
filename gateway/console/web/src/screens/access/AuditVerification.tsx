import { Alert, Button, Paper, Text } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { type AuditReport, AuditService } from "@v1/audit_pb";
import { type ReactNode, useState } from "react";
import { api } from "../../api/calls";
import { Copyable } from "../../ui/Copyable";
import { DataTable, Subtext } from "../../ui/DataTable";
import { count } from "../../ui/format";
import { Section } from "../../ui/Page";
import { ErrorAlert } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { saveFile } from "../../ui/saveFile";
import { useUrlParams } from "../../ui/urlParams";

/** Verifying or exporting a long audit log can take any amount of time. */
const noTimeout = { timeoutMs: 0 };

async function verify(signal: AbortSignal, onProgress: (items: bigint) => void): Promise<AuditReport> {
  onProgress(0n);
  let found: AuditReport | undefined;
  for await (const { items, report } of api(AuditService).verifyAudit({}, { signal, ...noTimeout })) {
    onProgress(items);
    found = report;
  }
  if (!found) {
    throw new Error("The verification ended without a report.");
  }
  return found;
}

async function download(): Promise<void> {
  const parts: Blob[] = [];
  for await (const { lines } of api(AuditService).exportAudit({}, noTimeout)) {
    parts.push(new Blob([lines.slice()]));
  }
  saveFile("audit.jsonl", new Blob(parts));
}

export function AuditVerification(): ReactNode {
  const [address, change] = useUrlParams();
  const [items, setItems] = useState(0n);
  const enabled = address.has("verify");
  const report = useQuery({
    queryKey: ["VerifyAudit"],
    queryFn: ({ signal }) => verify(signal, setItems),
    enabled,
    gcTime: 0,
  });
  const saving = useMutation({ mutationFn: download });
  return (
    <Section
      title="Integrity"
      about="Every call and change is recorded in a hash chain. Verification recomputes the chains and checks their signatures."
      actions={
        <>
          <Button variant="default" loading={saving.isPending} onClick={() => saving.mutate()}>
            Export
          </Button>
          <Button loading={report.isFetching} onClick={() => (enabled ? report.refetch() : change({ verify: 1 }))}>
            Verify
          </Button>
        </>
      }
    >
      <ErrorAlert error={saving.error} />
      <ErrorAlert error={report.error} />
      {report.isFetching ? (
        <Text size="sm" role="status">
          Verifying: {count(items, "record")} so far
        </Text>
      ) : (
        enabled && report.isSuccess && <VerificationResult report={report.data} />
      )}
    </Section>
  );
}

function VerificationResult({ report }: { report: AuditReport }): ReactNode {
  const problems = report.problems.length + Number(report.moreProblems);
  const hash = Array.from(report.lastCheckpointHash, (byte) => byte.toString(16).padStart(2, "0")).join("");
  return (
    <>
      <Alert
        color={problems ? "red" : "teal"}
        title={problems ? `Verification failed: ${count(problems, "problem")} found` : "The audit log is intact"}
      >
        Checked {count(report.accesses, "call")}, {count(report.events, "change")} in{" "}
        {count(report.journals, "journal")}, and {count(report.checkpoints, "signed checkpoint")}.
        {report.uncovered > 0 && ` Hash-chained but not yet signed: ${count(report.uncovered, "record")}.`}
        {report.retired > 0 && ` Removed by retention: ${count(report.retired, "call")}.`}
        {report.erasures.length > 0 && ` Erased: ${report.erasures.map(({ chain }) => chain).join(", ")}.`}
      </Alert>
      <DataTable
        label="Integrity problems"
        rows={report.problems}
        keyOf={({ chain, sequence, what }) => chain + sequence + what}
        columns={{
          Chain: ({ chain }) => chain,
          Sequence: ({ sequence }) => count(sequence),
          Problem: ({ what }) => what,
        }}
      />
      {report.lastCheckpoint > 0 && (
        <Paper p="md">
          <Copyable label="Last checkpoint" text={`${report.lastCheckpoint}:${hash}`} />
          <Subtext>
            Signed <RelativeTime time={report.lastCheckpointTime} />. Keep a copy elsewhere to detect a rollback of the
            store.
          </Subtext>
        </Paper>
      )}
    </>
  );
}
