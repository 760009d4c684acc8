import { Button, Group, Paper, Stack, Text, Textarea, Title } from "@mantine/core";
import { AccessService } from "@v1/access_pb";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { Link } from "wouter";
import { useRead } from "../../api/calls";
import { useValue } from "../../api/value";
import "../../text/prose.css";
import { useAddress } from "../../ui/address";
import { Copyable } from "../../ui/Copyable";
import { KbPage } from "../../ui/KbPage";
import { Loaded } from "../../ui/Loaded";
import { Cited, noCitation } from "./Cited";
import "./chat.css";
import { type Conversation, conversationOf } from "./conversation";
import { Exchange } from "./Exchange";

export default function Chat({ kb }: { kb: string }): ReactNode {
  const caller = useRead(AccessService.method.whoAmI, {}, { staleTime: 300_000 });
  return (
    <KbPage kb={kb}>
      {({ uid }) => (
        <Loaded of={caller}>
          {({ answersConfigured }) =>
            answersConfigured ? <Dialogue kb={kb} conversation={conversationOf(kb, uid)} /> : <NoModel kb={kb} />
          }
        </Loaded>
      )}
    </KbPage>
  );
}

function Dialogue({ kb, conversation }: { kb: string; conversation: Conversation }): ReactNode {
  const turns = useValue(conversation.turns);
  const [address, go] = useAddress();
  const cited = address.get("document");
  const log = useRef<HTMLDivElement>(null);
  const last = turns.at(-1)?.id;
  useEffect(() => {
    if (last) log.current?.scrollTo({ top: (log.current.lastElementChild as HTMLElement).offsetTop });
  }, [last]);
  function restart(): void {
    conversation.clear();
    go(noCitation);
  }
  return (
    <div className="chat">
      <Paper className="chat-main">
        {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard has to reach what scrolls */}
        <div ref={log} className="chat-log" role="log" aria-label="Conversation" tabIndex={0}>
          {turns.length === 0 && (
            <Stack m="auto" gap={4} ta="center">
              <Text fw={600}>Ask this knowledge base</Text>
              <Text size="sm" c="dimmed">
                Each statement cites its source. Select a citation to see the passage.
              </Text>
            </Stack>
          )}
          {turns.map((turn) => (
            <Exchange key={turn.id} kb={kb} turn={turn} onRetry={() => void conversation.ask(turn.question)} />
          ))}
        </div>
        <Composer
          conversation={conversation}
          streaming={turns.some(({ streaming }) => streaming)}
          onRestart={turns.length > 0 ? restart : undefined}
        />
      </Paper>
      {cited && <Cited key={cited} name={`knowledgeBases/${kb}/documents/${cited}`} />}
    </div>
  );
}

interface ComposerProps {
  conversation: Conversation;
  streaming: boolean;
  onRestart?(): void;
}

function Composer({ conversation, streaming, onRestart }: ComposerProps): ReactNode {
  const [question, setQuestion] = useState("");
  function send(event: { preventDefault(): void }): void {
    event.preventDefault();
    if (question.trim()) {
      void conversation.ask(question.trim());
      setQuestion("");
    }
  }
  return (
    <form className="chat-composer" onSubmit={send}>
      <Textarea
        aria-label="Question"
        placeholder={onRestart ? "Ask a follow-up" : "Ask a question"}
        flex="1 1 240px"
        size="md"
        rows={1}
        dir="auto"
        maxLength={2000}
        value={question}
        onChange={(event) => setQuestion(event.target.value)}
        onKeyDown={(event) => event.key === "Enter" && !event.shiftKey && !event.nativeEvent.isComposing && send(event)}
      />
      <Group gap="xs" ml="auto">
        {onRestart && (
          <Button size="md" variant="default" onClick={streaming ? () => conversation.stop() : onRestart}>
            {streaming ? "Stop" : "New chat"}
          </Button>
        )}
        <Button size="md" type="submit">
          Ask
        </Button>
      </Group>
    </form>
  );
}

const openai = `answers:
  provider: openai
  model: gpt-4.1-mini
  api_key_file: /etc/granary/answers.key`;
const ollama = `answers:
  provider: ollama
  model: llama3.1`;

function NoModel({ kb }: { kb: string }): ReactNode {
  return (
    <Paper p="lg" maw={720}>
      <Stack>
        <Title order={2}>Chat needs an LLM</Title>
        <Text size="sm">
          Add one of these sections to the server's configuration file, and restart it with{" "}
          <code>granary serve --config granary.yaml</code>. For another OpenAI-compatible service, also set{" "}
          <code>answers.url</code>.
        </Text>
        <Copyable label="OpenAI" text={openai} />
        <Copyable label="Ollama" text={ollama} />
        <Button component={Link} to={`/kbs/${kb}/search`} variant="light" w="fit-content">
          Search without an LLM
        </Button>
      </Stack>
    </Paper>
  );
}
