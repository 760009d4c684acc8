import { Alert, Badge, Button, Text } from "@mantine/core";
import { type Connector, type ConnectorItemFailure, type ConnectorRun, ConnectorService } from "@v1/connector_pb";
import { type ReactNode, useEffect } from "react";
import { invalidate, useCallQuery } from "../../api/calls";
import { type Columns, DataTable, Subtext } from "../../ui/DataTable";
import { count, idOf } from "../../ui/format";
import { useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";

const { listConnectorRuns } = ConnectorService.method;

/** The errors that only a forced run gets past. */
const needsForce = ["CONNECTOR_MASS_DELETION", "SITE_EMPTY"];

export const isRunning = (run?: ConnectorRun): boolean => Boolean(run && !run.endTime);

/** Shows a run's result or progress. */
export function Outcome({ run }: { run: ConnectorRun }): ReactNode {
  if (isRunning(run)) {
    return (
      <>
        <Badge color="gray">running</Badge>
        <Subtext>
          {count(run.doneCount)} of {count(run.listedCount, "item")} listed so far
        </Subtext>
      </>
    );
  }
  if (run.error) {
    return <Badge color="red">failed</Badge>;
  }
  return run.failedCount ? <Badge color="red">{count(run.failedCount, "item")} failed</Badge> : <Badge>complete</Badge>;
}

function changesOf(run: ConnectorRun): string {
  const counts = {
    new: run.newCount,
    changed: run.changedCount,
    moved: run.movedCount,
    "with new permissions": run.accessChangedCount,
    deleted: run.deletedCount,
    unchanged: run.unchangedCount,
    skipped: run.skippedCount,
  };
  const parts = Object.entries(counts).flatMap(([what, n]) => (n ? `${count(n)} ${what}` : []));
  return parts.join(", ") || "none";
}

const runColumns: Columns<ConnectorRun> = {
  Run: (run) => (
    <>
      {String(run.number)}
      <Subtext>{run.principal ? `by ${run.principal}` : "scheduled"}</Subtext>
    </>
  ),
  Started: (run) => <RelativeTime time={run.beginTime} />,
  Outcome: (run) => (
    <>
      <Outcome run={run} />
      <Subtext>{run.error?.reason}</Subtext>
    </>
  ),
  Items: changesOf,
};

const failureColumns: Columns<ConnectorItemFailure> = {
  Item: ({ path }) => <span className="written">{path}</span>,
  Error: ({ reason, message }) => (
    <>
      <span className="written">{message}</span>
      <Subtext>{reason}</Subtext>
    </>
  ),
};

/** The errors and notes of a connector's last finished run, and its history. */
export function Runs({ connector, mayRun }: { connector: Connector; mayRun: boolean }): ReactNode {
  const list = useCallQuery(listConnectorRuns, { parent: connector.name });
  const { open } = useDialog();
  const { lastRun } = connector;
  useEffect(() => void (lastRun && invalidate(listConnectorRuns)), [lastRun]);
  const id = idOf(connector.name);
  const ended = list.data?.runs.find((run) => run.endTime);
  return (
    <Section title={`Runs of ${id}`}>
      {ended?.error && (
        <Alert color="red">
          <Text size="sm" className="written">
            Run {String(ended.number)} did not complete: {ended.error.message}
          </Text>
          {mayRun && needsForce.includes(ended.error.reason) && (
            <Button size="xs" variant="default" mt="xs" onClick={() => open("force", id)}>
              Confirm the deletions
            </Button>
          )}
        </Alert>
      )}
      {ended?.notes.map((note) => (
        <Text key={note} size="sm" className="written">
          {note}
        </Text>
      ))}
      <DataTable
        label="Failed items"
        rows={ended?.failures ?? []}
        keyOf={({ path }) => path}
        columns={failureColumns}
      />
      <QueryResult of={list}>
        {({ runs }) => (
          <DataTable label="Runs" rows={runs} keyOf={({ number }) => String(number)} columns={runColumns} />
        )}
      </QueryResult>
    </Section>
  );
}
