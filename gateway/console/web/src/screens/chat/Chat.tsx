import { Paper, Stack, Switch, Text } from "@mantine/core";
import { AccessService } from "@v1/access_pb";
import { type ReactNode, useState } from "react";
import { useCallQuery } from "../../api/calls";
import { useValue } from "../../api/value";
import "../../text/prose.css";
import type { Config } from "@v1/config_pb";
import { lines } from "../../ui/forms";
import { KbPage } from "../../ui/KbPage";
import { QueryResult } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { ChatLog } from "./ChatLog";
import { CitationPane, citedDocument, noCitation } from "./CitationPane";
import { Composer } from "./Composer";
import "./chat.css";
import { type Conversation, conversationOf, type Extras } from "./conversation";
import { NoModel } from "./NoModel";

export default function Chat({ kb }: { kb: string }): ReactNode {
  const caller = useCallQuery(AccessService.method.whoAmI, {}, { staleTime: 300_000 });
  return (
    <KbPage kb={kb}>
      {({ uid, effectiveConfig }) => (
        <QueryResult of={caller}>
          {({ answersConfigured }) =>
            answersConfigured ? (
              <Dialogue kb={kb} config={effectiveConfig?.config} conversation={conversationOf(uid)} />
            ) : (
              <NoModel kb={kb} />
            )
          }
        </QueryResult>
      )}
    </KbPage>
  );
}

function Dialogue({
  kb,
  config,
  conversation,
}: {
  kb: string;
  config?: Config;
  conversation: Conversation;
}): ReactNode {
  const [research, setResearch] = useState(config?.retrieval?.research ?? false);
  const ask = (question: string, extras?: Extras): void =>
    void conversation.ask(question, () => ({ knowledgeBase: kb, research }), extras);
  const turns = useValue(conversation.turns);
  const [address, go] = useUrlParams();
  const cited = citedDocument(address, kb);
  function restart(): void {
    conversation.clear();
    go(noCitation);
  }
  return (
    <div className="chat">
      <Paper className="chat-main">
        <ChatLog kb={kb} turns={turns} onAsk={ask}>
          <Welcome config={config} onAsk={ask} />
        </ChatLog>
        <Composer
          placeholder={turns.length > 0 ? "Ask a follow-up" : "Ask a question"}
          onAsk={ask}
          onStop={() => conversation.stop()}
          streaming={turns.some(({ streaming }) => streaming)}
          onRestart={turns.length > 0 ? restart : undefined}
        >
          <Switch
            label="Research"
            title="The LLM searches and reads in several steps"
            checked={research}
            onChange={() => setResearch(!research)}
          />
        </Composer>
      </Paper>
      {cited && <CitationPane key={cited} name={cited} />}
    </div>
  );
}

function Welcome({ config, onAsk }: { config?: Config; onAsk(question: string): void }): ReactNode {
  return (
    <Stack m="auto" gap="xs" ta="center">
      <Text fw={600} className="written">
        {config?.assistant?.greeting || "Ask this knowledge base"}
      </Text>
      <Text size="sm" c="dimmed">
        Each statement cites its source. Select a citation to see the passage.
      </Text>
      {lines(config?.assistant?.starterQuestions ?? "").map((question) => (
        <button key={question} type="button" className="chat-source" onClick={() => onAsk(question)}>
          {question}
        </button>
      ))}
    </Stack>
  );
}
