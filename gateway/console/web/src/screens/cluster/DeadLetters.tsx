import { Badge } from "@mantine/core";
import { ClusterService, type DeadLetter } from "@v1/cluster_pb";
import type { ReactNode } from "react";
import { useRead } from "../../api/calls";
import { useAsked } from "../../ui/asked";
import { CallDialog } from "../../ui/CallDialog";
import { idOf, words } from "../../ui/format";
import { Empty, Loaded } from "../../ui/Loaded";
import { Section } from "../../ui/Page";
import { Aside, type Columns, Pager, Records, RowAction, usePageToken } from "../../ui/Records";
import { When } from "../../ui/When";

const { listDeadLetters, retryDeadLetter } = ClusterService.method;

const keyOf = ({ tenant, document }: DeadLetter): string => `${tenant}/${document}`;
const nameOf = ({ displayName, document }: DeadLetter): string => displayName || idOf(document);

const columns: Columns<DeadLetter> = {
  Document: (letter) => (
    <>
      <b>{nameOf(letter)}</b>
      <Aside>{letter.document}</Aside>
    </>
  ),
  Tenant: ({ tenant }) => idOf(tenant),
  Reason: ({ reason }) => <Badge color="red">{words(reason)}</Badge>,
  Failed: ({ time }) => <When time={time} />,
};

export function DeadLetters(): ReactNode {
  const list = useRead(listDeadLetters, { pageToken: usePageToken() }, { refetchInterval: 10_000 });
  const { dialog, about, open } = useAsked();
  const chosen = list.data?.deadLetters.find((letter) => keyOf(letter) === about);
  return (
    <Section
      title="Dead letters"
      about="Documents whose processing was abandoned because every attempt failed or crashed the node."
    >
      <Loaded of={list}>
        {({ deadLetters }) => (
          <Records
            label="Dead letters"
            rows={deadLetters}
            keyOf={keyOf}
            columns={columns}
            actions={(letter) => (
              <RowAction verb="Retry" of={nameOf(letter)} onClick={() => open("retry", keyOf(letter))} />
            )}
          >
            <Empty title="No dead letters" />
          </Records>
        )}
      </Loaded>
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
