import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect } from "@playwright/test";

/** The directory of an unpacked Keycloak, which `make test-long` installs. */
export const distribution = process.env.GRANARY_TEST_KEYCLOAK;

const adminPassword = "only-for-this-test";
/** The programs live too briefly for the optimising compiler and parallel collectors to pay off. */
const javaOptions = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx1g -Djava.net.preferIPv4Stack=true";

export async function freePort(): Promise<number> {
  const listener = createServer().listen(0, "127.0.0.1");
  await once(listener, "listening");
  const { port } = listener.address() as AddressInfo;
  await promisify(listener.close.bind(listener))();
  return port;
}

/** A Keycloak in development mode on loopback. It runs from a copy, because it writes into its own directory. */
export class Keycloak {
  url = "";
  private readonly home = mkdtempSync(join(tmpdir(), "granary-keycloak-"));
  private process?: ChildProcess;

  private get env(): NodeJS.ProcessEnv {
    return {
      ...process.env,
      PATH: `${join(this.home, "bin")}:${process.env.PATH}`,
      // Keycloak looks for SSSD on the system bus, which this test must not touch.
      DBUS_SYSTEM_BUS_ADDRESS: `unix:path=${join(this.home, "no-bus")}`,
      JAVA_OPTS: `${javaOptions} -Duser.home=${this.home}`,
      KC_OPTS: `${javaOptions} -Duser.home=${this.home}`,
      KC_BOOTSTRAP_ADMIN_USERNAME: "admin",
      KC_BOOTSTRAP_ADMIN_PASSWORD: adminPassword,
      KC_CLI_PASSWORD: adminPassword,
    };
  }

  async start(): Promise<void> {
    cpSync(distribution ?? "", this.home, { recursive: true });
    const port = await freePort();
    this.url = `http://127.0.0.1:${port}`;

    // It leads a process group, so that `stop` also reaches the Java process of a script that is still starting.
    const flags = ["start-dev", "--http-host=127.0.0.1", `--http-port=${port}`, "--cache=local"];
    const child = spawn(join(this.home, "bin/kc.sh"), flags, { env: this.env, detached: true });
    this.process = child;

    let output = "";
    await new Promise<void>((listens, failed) => {
      child.on("error", failed).on("close", () => failed(new Error(output)));
      for (const stream of [child.stdout, child.stderr]) {
        stream.on("data", (text) => {
          output += text;
          if (output.includes("Listening on") && output.includes("Created temporary admin user")) {
            listens();
          }
        });
      }
    });
    await this.extendAdminTokens();
  }

  /**
   * An admin's token lasts a minute, and `kcadm.sh` renews it only in its last seconds. On a busy machine, it expires
   * between that check and the request. The realms that users sign in to keep their defaults.
   */
  private async extendAdminTokens(): Promise<void> {
    const login = { grant_type: "password", client_id: "admin-cli", username: "admin", password: adminPassword };
    const granted = await fetch(`${this.url}/realms/master/protocol/openid-connect/token`, {
      method: "POST",
      body: new URLSearchParams(login),
    });
    expect(granted.status).toBe(200);

    const updated = await fetch(`${this.url}/admin/realms/master`, {
      method: "PUT",
      headers: { Authorization: `Bearer ${(await granted.json()).access_token}`, "Content-Type": "application/json" },
      body: JSON.stringify({ accessTokenLifespan: 30 * 60 }),
    });
    expect(updated.status).toBe(204);
  }

  /** Runs a shell script that has `kcadm.sh` on its path. */
  async run(script: string): Promise<void> {
    await promisify(execFile)("bash", ["-eu", "-c", script], { env: this.env });
  }

  async stop(): Promise<void> {
    const child = this.process;
    if (child?.pid && child.exitCode === null) {
      process.kill(-child.pid, "SIGKILL");
      await once(child, "close");
    }
    rmSync(this.home, { recursive: true, force: true, maxRetries: 5 });
  }
}
