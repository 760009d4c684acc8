import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { chmodSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { binary, Caller, env, root } from "./server";

/** Each process takes one port for each use. */
const processes = 4;
const uses = ["api", "gossip", "actors", "metrics"];

/** Three nodes and a worker with a private PostgreSQL server, as `make cluster` runs them. */
export class Cluster {
  readonly nodes: { url: string; pid: number }[] = [];
  private readonly data = mkdtempSync(join(tmpdir(), "granary-console-"));
  private process?: ChildProcess;

  async start(): Promise<void> {
    chmodSync(this.data, 0o755); // PostgreSQL runs as another user when the test runs as root
    const program = join(root, "build/e2e/localcluster");
    execFileSync("go", ["build", "-ldflags=-w", "-o", program, "./cmd/dev/localcluster"], { cwd: root });
    const first = await freePorts(processes * uses.length);
    const ports = uses.map((use, i) => `-${use}-port=${first + processes * i}`);
    const child = spawn(program, ["-granary", binary, "-data", this.data, ...ports], { cwd: root, env });
    this.process = child;
    let output = "";
    await new Promise<void>((serves, failed) => {
      child.on("error", failed).on("close", () => failed(new Error(output)));
      for (const stream of [child.stdout, child.stderr]) {
        stream.on("data", (text) => {
          output += text;
          if (output.includes("In another terminal")) {
            serves();
          }
        });
      }
    });
    for (const [, url = "", pid] of output.matchAll(/ n\d +(http\S+) .* pid (\d+)/g)) {
      this.nodes.push({ url, pid: Number(pid) });
    }
  }

  /** Returns a caller for the development tenant's admin or for the operator, on one node. */
  caller(token: "dev-token" | "dev-operator-token", node = this.nodes[0]): Caller {
    return new Caller({ url: node?.url ?? "" }, readFileSync(join(this.data, "n1", token), "utf8").trim());
  }

  async remove(): Promise<void> {
    if (this.process?.kill("SIGTERM")) {
      await once(this.process, "exit");
    }
    rmSync(this.data, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** Returns the first of `length` consecutive free ports below the ephemeral range. */
async function freePorts(length: number): Promise<number> {
  const first = randomInt(12_000, 20_000);
  const free = (port: number): Promise<boolean> =>
    new Promise((tell) => {
      const probe = createServer().on("error", () => tell(false));
      probe.listen(port, "127.0.0.1", () => probe.close(() => tell(true)));
    });
  const each = await Promise.all(Array.from({ length }, (_, i) => free(first + i)));
  return each.every(Boolean) ? first : freePorts(length);
}
