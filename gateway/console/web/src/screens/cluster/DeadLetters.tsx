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
  Why: ({ reason }) => <Badge color="red">{words(reason)}</Badge>,
  "Given up": ({ time }) => <When time={time} />,
};

export function DeadLetters(): ReactNode {
  const list = useRead(listDeadLetters, { pageToken: usePageToken() }, { refetchInterval: 10_000 });
  const { dialog, about, open } = useAsked();
  const chosen = list.data?.deadLetters.find((letter) => keyOf(letter) === about);
  return (
    <Section title="Dead letters" about="Documents that were given up: each try failed, or took the node down.">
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
            <Empty title="No document was given up" />
          </Records>
        )}
      </Loaded>
      <Pager next={list.data?.nextPageToken} />
      {dialog === "retry" && chosen && (
        <CallDialog
          title={`Retry ${nameOf(chosen)}?`}
          action="Process again"
          says={
            chosen.reason === "QUARANTINED"
              ? "A node went down each time that it worked on this document. That may happen again."
              : "It is queued, and has all its tries again."
          }
          method={retryDeadLetter}
          outdates={listDeadLetters}
          request={() => ({ tenant: chosen.tenant, document: chosen.document })}
        />
      )}
    </Section>
  );
}
