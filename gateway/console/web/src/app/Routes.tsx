import { Anchor } from "@mantine/core";
import { AccessService } from "@v1/access_pb";
import { KnowledgeBaseService } from "@v1/knowledge_base_pb";
import { lazy, type ReactNode, Suspense } from "react";
import { Link, Redirect, Route, Switch, useLocation } from "wouter";
import { useIsReader } from "../api/caller";
import { useCallQuery } from "../api/calls";
import { session } from "../api/session";
import { useValue } from "../api/value";
import { Page } from "../ui/Page";
import { QueryResult, Spinner } from "../ui/QueryResult";
import { ErrorBoundary } from "./ErrorBoundary";

const SignInCallback = lazy(() => import("../screens/signin/SignInCallback"));
const SignIn = lazy(() => import("../screens/signin/SignIn"));
const Home = lazy(() => import("../screens/home/Home"));
const Invitation = lazy(() => import("../screens/signin/Invitation"));
const Account = lazy(() => import("../screens/signin/Account"));
const Authorize = lazy(() => import("../screens/signin/Authorize"));
const Start = lazy(() => import("../screens/start/Start"));
const KnowledgeBases = lazy(() => import("../screens/kbs/KnowledgeBases"));
const Documents = lazy(() => import("../screens/documents/Documents"));
const Document = lazy(() => import("../screens/document/Document"));
const Sources = lazy(() => import("../screens/sources/Sources"));
const Ask = lazy(() => import("../screens/ask/Ask"));
const Chat = lazy(() => import("../screens/chat/Chat"));
const Quality = lazy(() => import("../screens/quality/Quality"));
const Embed = lazy(() => import("../screens/settings/Embed"));
const Settings = lazy(() => import("../screens/settings/Settings"));
const Access = lazy(() => import("../screens/access/Access"));
const Llm = lazy(() => import("../screens/llm/Llm"));
const Cluster = lazy(() => import("../screens/cluster/Cluster"));

/** Routes the URL to a screen. Without the required credential, it shows the sign-in page at the same URL. */
export function Routes(): ReactNode {
  const { tenant, operator } = useValue(session);
  const [path] = useLocation();
  return (
    <ErrorBoundary at={path}>
      <Suspense fallback={<Spinner />}>
        <Switch>
          <Route path="/sign-in" component={SignInCallback} />
          <Route path="/sign-in/tenants/:tenant" component={SignInCallback} />
          <Route path="/invitation" component={Invitation} />
          <Route path="/cluster/:tab?">
            {({ tab }) => (operator ? <Cluster tab={tab} /> : <SignIn needs="operator" />)}
          </Route>
          {operator && !tenant && (
            <Route path="/">
              <Redirect to="/cluster" replace />
            </Route>
          )}
          {!tenant && (
            <Route>
              <SignIn needs="tenant" />
            </Route>
          )}
          <Route path="/" component={Entry} />
          <Route path="/home/:id?">{({ id }) => <Home id={id} />}</Route>
          <Route path="/account" component={Account} />
          <Route path="/authorize" component={Authorize} />
          <Route path="/start" component={Start} />
          <Route path="/llm" component={Llm} />
          <Route path="/kbs" component={KnowledgeBases} />
          <Route path="/kbs/:kb">{({ kb }) => <Redirect to={`/kbs/${kb}/documents`} replace />}</Route>
          <Route path="/kbs/:kb/documents">{({ kb }) => <Documents key={kb} kb={kb} />}</Route>
          <Route path="/kbs/:kb/documents/:doc">{({ kb, doc }) => <Document key={path} kb={kb} doc={doc} />}</Route>
          <Route path="/kbs/:kb/sources">{({ kb }) => <Sources key={kb} kb={kb} />}</Route>
          <Route path="/kbs/:kb/search">{({ kb }) => <Ask key={kb} kb={kb} />}</Route>
          <Route path="/kbs/:kb/ask">
            {({ kb }) => <Redirect to={`/kbs/${kb}/search${location.search}`} replace />}
          </Route>
          <Route path="/kbs/:kb/chat">{({ kb }) => <Chat key={kb} kb={kb} />}</Route>
          <Route path="/kbs/:kb/quality/:tab?">{({ kb, tab }) => <Quality key={kb} kb={kb} tab={tab} />}</Route>
          <Route path="/kbs/:kb/widget">{({ kb }) => <Embed key={kb} kb={kb} />}</Route>
          <Route path="/kbs/:kb/settings">{({ kb }) => <Settings key={kb} kb={kb} />}</Route>
          <Route path="/access/:tab?">{({ tab }) => <Access tab={tab} />}</Route>
          <Route>
            <Page title="Page not found">
              <Anchor component={Link} to="/kbs">
                Go to your knowledge bases
              </Anchor>
            </Page>
          </Route>
        </Switch>
      </Suspense>
    </ErrorBoundary>
  );
}

/** Leads readers to the home page, and everyone else to the knowledge bases. */
function Entry(): ReactNode {
  const caller = useCallQuery(AccessService.method.whoAmI, {}, { staleTime: 300_000 });
  const isReader = useIsReader();
  return <QueryResult of={caller}>{() => (isReader ? <Redirect to="/home" replace /> : <EditorEntry />)}</QueryResult>;
}

function EditorEntry(): ReactNode {
  const any = useCallQuery(KnowledgeBaseService.method.listKnowledgeBases, { pageSize: 1 }, { gcTime: 0 });
  return (
    <QueryResult of={any}>
      {(list) => <Redirect to={list.knowledgeBases.length ? "/kbs" : "/start"} replace />}
    </QueryResult>
  );
}
