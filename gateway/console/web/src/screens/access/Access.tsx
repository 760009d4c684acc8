import { AccessService } from "@v1/access_pb";
import type { ReactNode } from "react";
import { Redirect } from "wouter";
import { useHasRole } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { Page } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { TabLinks } from "../../ui/TabLinks";
import { Audit } from "./Audit";
import { Conversations } from "./Conversations";
import { Groups } from "./Groups";
import { Keys } from "./Keys";
import { Members } from "./Members";
import { Roles } from "./Roles";
import { SingleSignOn } from "./SingleSignOn";
import { SourceAccounts } from "./SourceAccounts";
import { Usage } from "./Usage";
import { Webhooks } from "./Webhooks";
import { Workspaces } from "./Workspaces";

export default function Access({ tab }: { tab?: string }): ReactNode {
  const caller = useCallQuery(AccessService.method.whoAmI, {}, { staleTime: 300_000 });
  const admin = useHasRole("admin");
  const all = [
    { to: "/access/members", label: "Members", Content: Members, offered: admin },
    { to: "/access/keys", label: "API keys", Content: Keys, offered: admin },
    { to: "/access/roles", label: "Roles", Content: Roles, offered: true },
    { to: "/access/groups", label: "Groups", Content: Groups, offered: admin },
    { to: "/access/sso", label: "Single sign-on", Content: SingleSignOn, offered: admin },
    { to: "/access/accounts", label: "Linked accounts", Content: SourceAccounts, offered: admin },
    { to: "/access/workspaces", label: "Workspaces", Content: Workspaces, offered: true },
    { to: "/access/conversations", label: "Conversations", Content: Conversations, offered: admin },
    { to: "/access/usage", label: "Usage", Content: Usage, offered: true },
    { to: "/access/audit", label: "Audit log", Content: Audit, offered: admin },
    { to: "/access/webhooks", label: "Webhooks", Content: Webhooks, offered: useHasRole("editor") },
  ];
  const current = all.find(({ to }) => to === `/access/${tab}`);
  return (
    <Page title="Access and audit" about="Manage permissions, monitor usage and review the audit log.">
      <QueryResult of={caller}>
        {() =>
          current ? (
            <>
              <TabLinks label="Access and audit" tabs={all.filter(({ offered }) => offered)} />
              {current.offered ? (
                <current.Content />
              ) : (
                <EmptyState title="You do not have permission to view this">
                  Ask a tenant admin for a role with access.
                </EmptyState>
              )}
            </>
          ) : (
            <Redirect to={admin ? "/access/members" : "/access/roles"} replace />
          )
        }
      </QueryResult>
    </Page>
  );
}
