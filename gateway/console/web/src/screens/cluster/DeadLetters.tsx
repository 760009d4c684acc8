import { Badge } from "@mantine/core";
import { ClusterService, type DeadLetter } from "@v1/cluster_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { type Columns, DataTable, Pager, RowAction, Subtext, usePageToken } from "../../ui/DataTable";
import { formatEnum, idOf } from "../../ui/format";
import { useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";

const { listDeadLetters, retryDeadLetter } = ClusterService.method;

const keyOf = ({ tenant, document }: DeadLetter): string => `${tenant}/${document}`;
const nameOf = ({ displayName, document }: DeadLetter): string => displayName || idOf(document);

const columns: Columns<DeadLetter> = {
  Document: (letter) => (
    <>
      <b>{nameOf(letter)}</b>
      <Subtext>{letter.document}</Subtext>
    </>
  ),
  Tenant: ({ tenant }) => idOf(tenant),
  Reason: ({ reason }) => <Badge color="red">{formatEnum(reason)}</Badge>,
  Failed: ({ time }) => <RelativeTime time={time} />,
};

export function DeadLetters(): ReactNode {
  const list = useCallQuery(listDeadLetters, { pageToken: usePageToken() }, { refetchInterval: 10_000 });
  const { dialog, about, open } = useDialog();
  const chosen = list.data?.deadLetters.find((letter) => keyOf(letter) === about);
  return (
    <Section
      title="Dead letters"
      about="Documents whose processing was abandoned because every attempt failed or crashed the node."
    >
      <QueryResult of={list}>
        {({ deadLetters }) => (
          <DataTable
            label="Dead letters"
            rows={deadLetters}
            keyOf={keyOf}
            columns={columns}
            actions={(letter) => (
              <RowAction verb="Retry" of={nameOf(letter)} onClick={() => open("retry", keyOf(letter))} />
            )}
          >
            <EmptyState title="No dead letters" />
          </DataTable>
        )}
      </QueryResult>
      <Pager next={list.data?.nextPageToken} />
      {dialog === "retry" && chosen && (
        <CallDialog
          title={`Retry ${nameOf(chosen)}?`}
          action="Retry processing"
          says={
            chosen.reason === "QUARANTINED"
              ? "Every attempt to process this document crashed a node. Retrying may cause another crash."
              : "The document is queued again and its attempt count is reset."
          }
          method={retryDeadLetter}
          outdates={listDeadLetters}
          request={() => ({ tenant: chosen.tenant, document: chosen.document })}
        />
      )}
    </Section>
  );
}
