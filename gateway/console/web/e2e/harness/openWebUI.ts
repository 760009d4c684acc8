import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, request as forward, type IncomingHttpHeaders, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect } from "@playwright/test";
import { freePort } from "./keycloak";

/** The directory with the Python packages of Open WebUI, which `make test-long` installs. */
export const packages = process.env.CONSOLE_TEST_OPEN_WEBUI;

export const password = "lantern pickle orbit velvet";

/** A chat request of Open WebUI, without its key. */
export interface Recorded {
  member: string;
  task: string;
  status: number;
  body: { stream: boolean; messages: { role: string; content: string }[] };
}

/** Stands between Open WebUI and Granary, and records the chat requests. It is also Open WebUI's embedding service. */
export class Recorder {
  readonly requests: Recorded[] = [];
  /** Leaves out the header that marks tasks, as if an admin had not entered it. */
  dropsTaskHeader = false;

  constructor(private readonly granaryUrl: string) {}

  private readonly serve: RequestListener = async (request, response) => {
    const body = await text(request);
    if (request.url === "/v1/embeddings") {
      const data = [JSON.parse(body).input].flat().map((_, index) => ({ index, embedding: [1, 0] }));
      response.setHeader("Content-Type", "application/json").end(JSON.stringify({ data }));
      return;
    }

    const { "granary-task": task, ...others } = request.headers;
    const headers: IncomingHttpHeaders = this.dropsTaskHeader ? others : request.headers;
    const passed = forward(this.granaryUrl + request.url, { method: request.method, headers }, (answer) => {
      const status = answer.statusCode ?? 0;
      if (body) {
        const member = String(headers["granary-member"]);
        this.requests.push({ member, task: String(task), status, body: JSON.parse(body) });
      }
      answer.pipe(response.writeHead(status, answer.headers));
    });
    passed.on("error", () => response.destroy()).end(body);
  };
  private readonly server = createServer(this.serve);

  /** Returns the base URL of its API. */
  async start(): Promise<string> {
    await once(this.server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}/v1`;
  }

  stop(): void {
    this.server.close().closeAllConnections();
  }
}

/** An Open WebUI with its default prompts, and one connection. */
export class OpenWebUI {
  url = "";
  output = "";
  private readonly home = mkdtempSync(join(tmpdir(), "granary-open-webui-"));
  private process?: ChildProcess;
  private adminToken = "";

  async start(apiUrl: string, key: string, headers: object): Promise<void> {
    expect(Object.keys(networkInterfaces()), "it must run in a network namespace of its own").toEqual(["lo"]);

    const port = await freePort();
    this.url = `http://127.0.0.1:${port}`;
    const env = {
      PATH: process.env.PATH,
      PYTHONPATH: packages,
      PYENV_ROOT: process.env.PYENV_ROOT,
      HOME: this.home,
      DATA_DIR: this.home,
      STATIC_DIR: join(this.home, "static"),
      OFFLINE_MODE: "true",
      ENABLE_OLLAMA_API: "false",
      BYPASS_MODEL_ACCESS_CONTROL: "true",
      OPENAI_API_BASE_URL: apiUrl,
      OPENAI_API_KEY: key,
      OPENAI_API_CONFIGS: JSON.stringify({ 0: { headers } }),
      RAG_EMBEDDING_ENGINE: "openai",
      RAG_OPENAI_API_BASE_URL: apiUrl,
      RAG_OPENAI_API_KEY: "none",
      ENABLE_AUTOCOMPLETE_GENERATION: "true",
    };
    const args = ["-c", "import open_webui; open_webui.app()", "serve", "--host=127.0.0.1", `--port=${port}`];
    const child = spawn("python3", args, { cwd: this.home, env });
    this.process = child;
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (line) => {
        this.output += line;
      });
    }

    const isUp = async () => child.exitCode !== null || (await fetch(`${this.url}/health`).catch(() => null))?.ok;
    await expect.poll(isUp, { timeout: 10 * 60_000 }).toBe(true);
    expect(child.exitCode, this.output).toBeNull();

    // The first account is the admin's.
    const admin = await this.call("/api/v1/auths/signup", "", { name: "Admin", email: "admin@example.com", password });
    this.adminToken = admin.token;
  }

  /** Creates an account, and returns its token. */
  async addUser(email: string): Promise<string> {
    const user = await this.call("/api/v1/auths/add", this.adminToken, { name: email, email, password, role: "user" });
    return user.token;
  }

  // biome-ignore lint/suspicious/noExplicitAny: tests look into answers as JSON
  async call(path: string, token: string, request: object): Promise<any> {
    const answer = await fetch(this.url + path, {
      method: "POST",
      headers: { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) },
      body: JSON.stringify(request),
    });
    if (!answer.ok) {
      throw new Error(`${path}: ${await answer.text()}`);
    }
    return answer.json();
  }

  async stop(): Promise<void> {
    if (this.process?.kill("SIGKILL")) {
      await once(this.process, "exit");
    }
    rmSync(this.home, { recursive: true, force: true, maxRetries: 5 });
  }
}
