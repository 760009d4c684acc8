import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { expect } from "@playwright/test";

export const root = resolve(import.meta.dirname, "../../../../..");
export const binary = process.env.CONSOLE_TEST_BINARY ?? join(root, "bin/granary");
/** The environment for granary processes, without the user's own configuration variables. */
export const env: NodeJS.ProcessEnv = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(GRANARY|OPENAI|OLLAMA)_/.test(name))),
  GRANARY_MODELS_DIR: join(root, "build/no-models"),
  GOGC: "400",
};

/** A granary process in development mode, on a free port. */
export class Server {
  readonly data = mkdtempSync(join(tmpdir(), "granary-console-"));
  url = "http://127.0.0.1:0";
  /** The standard output and log since the last start. */
  output = "";
  private process?: ChildProcess;

  /** `config` is the content of the configuration file, as an object or as YAML. */
  constructor(
    private readonly config: object | string = {},
    private readonly flags: string[] = [],
  ) {
    // Compiling the PDF module takes seconds, so all servers share the result.
    const cache = join(root, "build/cache/server");
    mkdirSync(cache, { recursive: true });
    symlinkSync(cache, join(this.data, "cache"));
  }

  /** Starts the server. After `kill`, it restarts with the same address and data. */
  async start(): Promise<this> {
    const config = join(this.data, "granary.yaml");
    writeFileSync(config, typeof this.config === "string" ? this.config : JSON.stringify(this.config));
    const flags = [
      "--config",
      config,
      "--data",
      this.data,
      "--listen",
      new URL(this.url).host,
      "--metrics",
      "none",
      ...this.flags,
    ];
    const child = spawn(binary, ["serve", "--dev", ...flags], { cwd: root, env });
    this.process = child;
    this.output = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (text) => {
        this.output += text;
      });
    }
    this.url = await new Promise((serves, failed) => {
      child.on("error", failed).on("close", () => failed(new Error(this.output)));
      child.stdout.on("data", () => {
        const url = /granary serves on (\S+) /.exec(this.output)?.[1];
        if (url) {
          serves(url);
        }
      });
    });
    return this;
  }

  async kill(): Promise<void> {
    if (this.process?.kill("SIGKILL")) {
      await once(this.process, "exit");
    }
  }

  async remove(): Promise<void> {
    await this.kill();
    rmSync(this.data, { recursive: true, force: true, maxRetries: 5 });
  }

  /** Returns a caller with a role in a tenant. The tenant is created on first use. */
  caller(tenant: string, role = "admin"): Caller {
    const flags = ["--key-file", join(this.data, "dev-key"), "--tenant", tenant, "--subject", role, "--role", role];
    return new Caller(
      this,
      execFileSync(binary, ["token", "issue", ...flags], { encoding: "utf8", env }).trim(),
      tenant,
    );
  }

  /** Runs the command-line client as the admin of the tenant dev, and returns its standard output and error. */
  cli(...args: string[]): Promise<{ stdout: string; stderr: string }> {
    const token = readFileSync(join(this.data, "dev-token"), "utf8").trim();
    return promisify(execFile)(binary, args, { env: { ...env, GRANARY_SERVER: this.url, GRANARY_TOKEN: token } });
  }

  operator(): Caller {
    return new Caller(this, readFileSync(join(this.data, "dev-operator-token"), "utf8").trim());
  }
}

/** Calls the API directly, without the browser, for setup and assertions. */
export class Caller {
  constructor(
    readonly server: { url: string },
    readonly token: string,
    readonly tenant = "",
  ) {}

  // biome-ignore lint/suspicious/noExplicitAny: tests look into answers as JSON
  async call(method: `${string}Service/${string}`, request: object = {}): Promise<any> {
    const answer = await fetch(`${this.server.url}/granary.v1.${method}`, {
      method: "POST",
      headers: { Authorization: `Bearer ${this.token}`, "Content-Type": "application/json" },
      body: JSON.stringify(request),
    });
    if (!answer.ok) {
      throw new Error(`${method}: ${await answer.text()}`);
    }
    return answer.json();
  }

  /** Creates a knowledge base with documents, keyed by id, and waits until they are processed. */
  async kb(id: string, documents: Record<string, string | Buffer> = {}, more: object = {}): Promise<void> {
    await this.call("KnowledgeBaseService/CreateKnowledgeBase", { knowledgeBaseId: id, ...more });
    for (const [name, content] of Object.entries(documents)) {
      const spec = { knowledgeBase: id, documentId: name, displayName: name };
      await this.call("DocumentService/CreateDocument", { spec, data: Buffer.from(content).toString("base64") });
    }
    await this.processed(id);
  }

  async processed(kb: string): Promise<void> {
    const states = async () =>
      Object.keys(
        (await this.call("KnowledgeBaseService/GetKnowledgeBase", { name: kb })).knowledgeBase.documentCounts ?? {},
      ).join();
    await expect.poll(states, { timeout: 120_000, intervals: [50, 100, 100, 250] }).not.toMatch(/QUEUED|ING/);
  }
}
