import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";

/** An LLM with OpenAI's streaming API, whose answers a test writes. */
export class Model {
  /** Returns the parts of the answer to a prompt: texts, or deltas such as tool calls. */
  answer: (prompt: string) => AsyncIterable<string | object> | Iterable<string | object> = () => [];
  /** The requests that have neither ended nor been dropped by the server. */
  openRequests = 0;
  /** Answers one request, for a test that has its own HTTP server. */
  readonly serve: RequestListener = async (request, response) => {
    this.openRequests++;
    response.on("close", () => this.openRequests--);

    const { messages } = (await json(request)) as { messages: { content: string }[] };
    const send = (choice: object) =>
      response.write(`data: ${JSON.stringify({ model: "test", choices: [choice] })}\n\n`);
    response.writeHead(200, { "Content-Type": "text/event-stream" });
    for await (const content of this.answer(messages.map(({ content }) => content).join("\n"))) {
      send({ delta: typeof content === "string" ? { content } : content });
    }
    send({ delta: {}, finish_reason: "stop" });
    response.end("data: [DONE]\n\n");
  };
  private readonly server = createServer(this.serve);

  /** Returns the `answers` section of a server's configuration. */
  async start(): Promise<{ provider: string; model: string; url: string }> {
    await once(this.server.listen(0, "127.0.0.1"), "listening");
    return {
      provider: "openai",
      model: "test",
      url: `http://127.0.0.1:${(this.server.address() as AddressInfo).port}/v1`,
    };
  }

  stop(): void {
    this.server.close().closeAllConnections();
  }
}

/** Cites a sentence of the prompt by the number of its passage. */
export function cite(prompt: string, sentence: string): string {
  const before = prompt.slice(0, prompt.indexOf(sentence));
  return `${sentence} [${[...before.matchAll(/ passage (\d+)[:,]/g)].at(-1)?.[1]}]`;
}
