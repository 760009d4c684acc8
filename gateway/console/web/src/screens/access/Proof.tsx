import { Alert, Button, Paper, Text } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { type AuditReport, AuditService } from "@v1/audit_pb";
import { type ReactNode, useState } from "react";
import { api } from "../../api/calls";
import { useAddress } from "../../ui/address";
import { Copyable } from "../../ui/Copyable";
import { count } from "../../ui/format";
import { Problem } from "../../ui/Loaded";
import { Section } from "../../ui/Page";
import { Aside, Records } from "../../ui/Records";
import { save } from "../../ui/save";
import { When } from "../../ui/When";

/** Verifying or exporting a long audit log can take any amount of time. */
const unhurried = { timeoutMs: 0 };

async function verify(signal: AbortSignal, onProgress: (items: bigint) => void): Promise<AuditReport> {
  onProgress(0n);
  let found: AuditReport | undefined;
  for await (const { items, report } of api(AuditService).verifyAudit({}, { signal, ...unhurried })) {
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
  for await (const { lines } of api(AuditService).exportAudit({}, unhurried)) {
    parts.push(new Blob([lines.slice()]));
  }
  save("audit.jsonl", new Blob(parts));
}

export function Proof(): ReactNode {
  const [address, change] = useAddress();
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
      <Problem error={saving.error} />
      <Problem error={report.error} />
      {report.isFetching ? (
        <Text size="sm" role="status">
          Verifying: {count(items, "record")} so far
        </Text>
      ) : (
        enabled && report.isSuccess && <Verdict report={report.data} />
      )}
    </Section>
  );
}

function Verdict({ report }: { report: AuditReport }): ReactNode {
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
      <Records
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
          <Aside>
            Signed <When time={report.lastCheckpointTime} />. Keep a copy elsewhere to detect a rollback of the store.
          </Aside>
        </Paper>
      )}
    </>
  );
}
