import { AppService, type ConnectedApp } from "@v1/app_pb";
import type { ReactNode } from "react";
import { useCallMutation, useCallQuery } from "../../api/calls";
import { serverUrl } from "../../api/connection";
import { type Columns, DataTable, RowAction, Subtext } from "../../ui/DataTable";
import { Section } from "../../ui/Page";
import { EmptyState, ErrorAlert, QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";

const { listConnectedApps, disconnectApp } = AppService.method;

const columns: Columns<ConnectedApp> = {
  App: ({ displayName, destination, knowledgeBase }) => (
    <div className="written">
      <b>{displayName}</b>
      <Subtext>
        {destination} · {knowledgeBase || "all knowledge bases"}
      </Subtext>
    </div>
  ),
  "Last active": ({ refreshTime }) => <RelativeTime time={refreshTime} />,
};

/** The assistants and editors that read documents as the signed-in member. */
export function ConnectedApps(): ReactNode {
  const list = useCallQuery(listConnectedApps, {});
  const disconnect = useCallMutation(disconnectApp, listConnectedApps);

  return (
    <Section
      title="Connected apps"
      about={`To let Claude, ChatGPT or an editor read your documents, add ${serverUrl}/mcp there as an MCP server.`}
    >
      <ErrorAlert error={disconnect.error} />
      <QueryResult of={list}>
        {({ apps }) => (
          <DataTable
            label="Connected apps"
            rows={apps}
            keyOf={(app) => app.name}
            columns={columns}
            actions={({ name, displayName }) => (
              <RowAction verb="Disconnect" of={displayName} onClick={() => disconnect.mutate({ name })} />
            )}
          >
            <EmptyState title="No connected apps" />
          </DataTable>
        )}
      </QueryResult>
    </Section>
  );
}
