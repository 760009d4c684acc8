import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";

/** The program cmd/dev/fakeidp, if it has been built. */
export const fakeIdpProgram = process.env.CONSOLE_TEST_FAKE_IDP ?? "";

/** A strict fake of Google, Entra ID or Okta. */
export class FakeIdp {
  issuer = "";
  private control = "";
  private child?: ChildProcess;

  async start(flavor: string): Promise<void> {
    const child = spawn(fakeIdpProgram, ["-flavor", flavor]);
    this.child = child;
    const [line] = await once(createInterface(child.stdout), "line");
    ({ issuer: this.issuer, control: this.control } = JSON.parse(line));
  }

  async set(list: "clients" | "accounts", entry: object): Promise<void> {
    const response = await fetch(`${this.control}/${list}`, { method: "POST", body: JSON.stringify(entry) });
    if (!response.ok) throw new Error(await response.text());
  }

  stop(): void {
    this.child?.kill();
  }
}
