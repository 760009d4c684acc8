import { Button, Paper, Stack, Text, Title, VisuallyHidden } from "@mantine/core";
import { useDocumentTitle } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { ConversationService, type ListConversationsResponse } from "@v1/conversation_pb";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import type { ReactNode } from "react";
import { useLocation } from "wouter";
import { useCaller } from "../../api/caller";
import { invalidate, useCallQuery } from "../../api/calls";
import { session } from "../../api/session";
import { useValue } from "../../api/value";
import "../../text/prose.css";
import { excessOf } from "../../text/question";
import { count, idOf } from "../../ui/format";
import { EmptyState, ErrorAlert, QueryResult, Spinner } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { ChatLog } from "../chat/ChatLog";
import { CitationPane, citedDocument, noCitation } from "../chat/CitationPane";
import { Composer } from "../chat/Composer";
import "../chat/chat.css";
import { type AskOptions, conversationOf, type Extras, newConversationId } from "../chat/conversation";
import { History } from "./History";
import "./home.css";
import { KbChooser, useKbChoice } from "./KbChooser";
import { SearchResults } from "./SearchResults";
import { Starters } from "./Starters";
import { chooseTargets, titleOf, useReadableKbs } from "./scope";

const { listConversations } = ConversationService.method;

/** The key of the conversation at /home. It stays empty for users whose conversations the server saves. */
const UNSAVED = "unsaved";

/** Search and chat over the knowledge bases that the user may read. `id` names the saved conversation to open. */
export default function Home({ id = "" }: { id?: string }): ReactNode {
  useDocumentTitle("Home · Granary");
  const caller = useCaller();
  const kbs = useReadableKbs();
  const history = useCallQuery(listConversations, { pageSize: 1000 });
  // The user's choice of knowledge bases is stored under their name.
  if (!caller && !kbs.error) return <Spinner />;

  return (
    <>
      <VisuallyHidden component="h1">Search and ask</VisuallyHidden>
      <QueryResult of={kbs}>
        {(all) => <QueryResult of={history}>{(list) => <Panes id={id} kbs={all} history={list} />}</QueryResult>}
      </QueryResult>
    </>
  );
}

interface Props {
  id: string;
  kbs: KnowledgeBase[];
  history: ListConversationsResponse;
}

/** The history, the conversation and the cited document. A phone shows one of them at a time. */
function Panes({ id, kbs, history }: Props): ReactNode {
  const [address, go] = useUrlParams();
  const cited = citedDocument(address);
  const saves = history.retentionDays > 0;
  const hasHistory = (useCaller()?.answersConfigured && saves) || history.conversations.length > 0;
  const showsHistory = hasHistory && address.has("history");
  const front = cited ? "citation" : showsHistory ? "history" : "conversation";

  return (
    <div className="home" data-front={front}>
      {hasHistory && (
        <>
          <Button
            className="home-toggle"
            variant="default"
            aria-expanded={showsHistory}
            onClick={() => go({ history: showsHistory ? "" : 1 })}
          >
            {showsHistory ? "Back" : "Your conversations"}
          </Button>
          <History list={history} current={id} />
        </>
      )}
      {kbs.length === 0 && !id ? (
        <div className="chat-main">
          <EmptyState title="There is nothing to search yet">
            No knowledge base is shared with you. Ask an admin for access.
          </EmptyState>
        </div>
      ) : (
        <Dialogue id={id} readable={kbs} saves={saves} />
      )}
      {cited && <CitationPane key={cited} name={cited} />}
    </div>
  );
}

function Dialogue({ id, readable, saves }: { id: string; readable: KnowledgeBase[]; saves: boolean }): ReactNode {
  const [, navigate] = useLocation();
  const [address, go] = useUrlParams();
  const query = address.get("q") ?? "";
  const canAsk = useCaller()?.answersConfigured;

  const choice = useKbChoice(readable);
  const kbs = choice.chosen.length > 0 ? choice.chosen : readable;
  const ids = kbs.map(({ name }) => idOf(name));

  const conversation = conversationOf(id || UNSAVED);
  const turns = useValue(conversation.turns);
  const opened = useQuery({
    queryKey: ["open conversation", id],
    enabled: id !== "",
    gcTime: 0,
    queryFn: async ({ signal }) => {
      await conversation.reopen(id, signal);
      return true;
    },
  });
  const streaming = turns.some((turn) => turn.streaming);
  // Turns from an earlier visit stay hidden until the server has confirmed that they may still be read.
  const isLoading = opened.isLoading && !streaming;

  function ask(question: string, { replaced, files }: Extras = {}): void {
    const conversationId = saves ? id || newConversationId() : "";
    // A follow-up alone may not say what it is about.
    const previous = replaced ? turns[turns.findIndex((turn) => turn.id === replaced) - 1] : turns.at(-1);
    const withPrevious = `${previous?.question ?? ""} ${question}`.trim();
    const subject = excessOf(withPrevious) > 0 ? question : withPrevious;
    const getOptions = async (signal: AbortSignal): Promise<AskOptions> => ({
      conversationId,
      knowledgeBases: await chooseTargets(ids, subject, signal),
      steps: true,
    });

    void conversationOf(conversationId || UNSAVED)
      .ask(question, getOptions, { replaced, files })
      .then(() => {
        // If the session has expired, a new conversation was never saved, and the next sign-in must not return to it.
        if (!id && !session.get().tenant) navigate("/home", { replace: true });
        return invalidate(listConversations);
      });
    navigate(conversationId ? `/home/${conversationId}` : "/home", { replace: !query });
  }

  function restart(): void {
    conversation.clear();
    go(noCitation);
  }

  return (
    <Paper className="chat-main">
      {query ? (
        <SearchResults kbs={kbs} query={query} />
      ) : (
        <ChatLog kb="" turns={isLoading ? [] : turns} onAsk={ask} editable={canAsk && !streaming}>
          {isLoading ? <Spinner /> : <Welcome kbs={kbs} onAsk={canAsk ? ask : undefined} error={opened.error} />}
        </ChatLog>
      )}
      <Composer
        placeholder={placeholderOf(canAsk, turns.length > 0)}
        initialText={query}
        onAsk={canAsk ? ask : undefined}
        onSearch={(q) => go({ ...noCitation, q })}
        streaming={streaming}
        onStop={() => conversation.stop()}
        onRestart={!id && turns.length > 0 ? restart : undefined}
      >
        {readable.length > 1 && <KbChooser {...choice} />}
      </Composer>
    </Paper>
  );
}

function placeholderOf(canAsk: boolean | undefined, hasTurns: boolean): string {
  if (!canAsk) return "Search your documents";
  return hasTurns ? "Ask a follow-up" : "Ask a question, or search";
}

interface WelcomeProps {
  kbs: KnowledgeBase[];
  /** Unset if there is no LLM. */
  onAsk?(question: string): void;
  error: unknown;
}

function Welcome({ kbs, onAsk, error }: WelcomeProps): ReactNode {
  const [only] = kbs.length === 1 ? kbs : [];
  const scope = only ? titleOf(only) : count(kbs.length, "knowledge base");
  return (
    <Stack m="auto" pt="md" maw={480} gap="xs" ta="center">
      <ErrorAlert error={error} />
      <Title order={2}>What do you want to know?</Title>
      <Text size="sm" c="dimmed" className="written">
        {onAsk ? "Answers cite" : "Results come from"} the documents that you may read in {scope}.
      </Text>
      {onAsk && <Starters kbs={kbs} onAsk={onAsk} />}
    </Stack>
  );
}
