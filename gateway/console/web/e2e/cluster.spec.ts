import type { RequestListener } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { test as base, Caller, checkAppearance, duringOutage, expect, markup, tabTo } from "./harness";
import { Cluster } from "./harness/cluster";
import { button, confirm, rows } from "./harness/controls";
import { withStubService } from "./harness/stubService";

const bases = ["handbook", "contracts", "support", "recipes", "minutes", "manuals", "research", "sales", "wiki"];

const test = base.extend<{ cluster: Cluster }>({
  // A background client keeps calling the knowledge bases, since only a call activates one on its next
  // owner.
  cluster: async ({ browserName: _ }, use) => {
    const cluster = new Cluster();
    try {
      await cluster.start();
      const user = cluster.caller("dev-token");
      await Promise.all(bases.map((id) => user.kb(id)));
      let ended = false;
      const using = (async () => {
        while (!ended) {
          await Promise.allSettled([
            setTimeout(1000),
            ...bases.map((name) => user.call("KnowledgeBaseService/GetKnowledgeBase", { name })),
          ]);
        }
      })();
      await use(cluster);
      ended = true;
      await using;
    } finally {
      await cluster.remove();
    }
  },
});

test("each node shows the map, which follows a relocation, a drain and a crash (J1, J3) @long", async ({
  page,
  open,
  cluster,
}) => {
  const card = (name: string) => page.getByRole("article", { name });
  const owned = (name: string) => card(name).getByRole("button", { name: "dev/" });
  for (const [index, node] of [...cluster.nodes.entries()].reverse()) {
    await open("/", { operator: cluster.caller("dev-operator-token", node) });
    await expect(card(`n${index + 1}`)).toContainText("serving this page");
  }
  await expect(page.getByRole("button", { name: "Drain" })).toHaveCount(3);
  await cluster.caller("dev-token").call("KnowledgeBaseService/UpdateKnowledgeBase", {
    knowledgeBase: { name: "handbook", replicaCount: 1 },
    updateMask: "replicaCount",
  });
  await expect(rows(page, "Replicas")).toContainText(/dev\/handbook.*servingnone/i);
  await checkAppearance(page, "cluster-map");
  await page.getByRole("link", { name: "Scaling" }).click();
  await expect(card("Processing")).toContainText("Serving3");
  await checkAppearance(page, "cluster-scaling");
  await page.goBack();
  await button(page, "Rebalance").click();
  await expect(page.getByText("No moves are needed").or(rows(page, "Moves"))).toBeVisible();
  await confirm(page, "Cancel");

  await tabTo(button(page, "dev/handbook"), "Enter");
  await tabTo(button(page, "Relocate a tenant"), "Enter");
  await page.reload();
  await page.getByLabel("Target node").selectOption("n2");
  await confirm(page, "Relocate");
  await expect(owned("n2")).toHaveCount(bases.length);
  await expect(rows(page, "Owner")).toContainText("n2relocated");
  await button(page, "Unpin: dev").click();
  await checkAppearance(page, "cluster-relocated");
  await confirm(page, "Unpin");
  await expect(owned("n3")).not.toHaveCount(0);
  await expect(page.getByRole("button", { name: "dev/" })).toHaveCount(bases.length);

  await page.emulateMedia({ reducedMotion: "no-preference" });
  await tabTo(button(page, "Drain: n3"), "Enter");
  // Pause animations, so that none is missed on a busy machine.
  await (await page.context().newCDPSession(page)).send("Animation.setPlaybackRate", { playbackRate: 0 });
  await confirm(page, "Drain node");
  const gliding = () =>
    owned("n1")
      .or(owned("n2"))
      .evaluateAll((chips) => chips.some((chip) => chip.getAnimations().length));
  await expect.poll(gliding).toBe(true);
  await expect(card("n3")).toContainText(/left.*Partitions0 %/);
  await expect(owned("n1").or(owned("n2"))).toHaveCount(bases.length);

  process.kill(Number(cluster.nodes[1]?.pid), "SIGKILL");
  await expect(card("n2")).toContainText(/dead|not responding/);
  // The node is restarted, and takes over some partitions.
  await expect(card("n2")).toContainText(/live.*started.*Partitions[45]\d %/);
});

test("a single server shows what it has, offers no moves, and manages tenants (J1, J3)", async ({
  page,
  open,
  admin,
  server,
}) => {
  await open(`/cluster?tenant=${admin.tenant}`);
  await expect(page.getByText("Standalone server")).toBeVisible();
  await duringOutage(page, server);
  await admin.kb("handbook");
  await expect(button(page, `${admin.tenant}/handbook`)).toBeVisible();
  await expect(page.getByRole("button", { name: /Drain|Relocate|Rebalance/ })).toHaveCount(0);
  await button(page, "Find").click();
  await expect(rows(page, "In memory")).toContainText("handbook");
  await checkAppearance(page, "cluster-alone");
  await button(page, "Clear").click();
  await expect(page.getByRole("textbox", { name: "Tenant" })).toHaveValue("");
  await admin.call("KnowledgeBaseService/DeleteKnowledgeBase", { name: "handbook" });
  await expect(button(page, `${admin.tenant}/handbook`)).toBeHidden();
  await tabTo(page.getByRole("link", { name: "Scaling" }), "Enter");
  await expect(page.getByText("A standalone server has no scaling plan")).toBeVisible();

  await page.getByRole("link", { name: "Tenants" }).click();
  await button(page, "New tenant").click();
  await page.getByRole("textbox", { name: "ID" }).fill("acme");
  await confirm(page, "Create tenant");
  const acme = new Caller(server, await page.locator("pre").innerText());
  expect(await acme.call("AccessService/WhoAmI")).toMatchObject({ tenant: "tenants/acme" });
  const row = rows(page, "Tenants").filter({ hasText: "acme" });
  await button(page, "Edit: acme").click();
  await page.getByLabel("Tier").selectOption("professional");
  await confirm(page, "Save");
  await button(page, "Suspend: acme").click();
  await confirm(page, "Suspend");
  await expect(row).toContainText(/professional.*suspended/);
  await checkAppearance(page, "cluster-tenants");
  await button(page, "Resume: acme").click();
  await expect(row).toContainText("active");
  await button(page, "Delete: acme").click();
  await page.getByLabel("to confirm").fill("acme");
  await confirm(page, "Delete");
  await button(page, "Restore: acme").click();
  await expect(row).toContainText("active");
});

test("a document that was given up is listed and processed again (J1) @long", async ({ page, open }) => {
  const crashes = 5;
  let fetches = 0;
  const site: RequestListener = (_, response) =>
    ++fetches > crashes && response.setHeader("Content-Type", "text/plain").end("The office opens at nine.");
  await withStubService(site, async (server, url) => {
    const admin = server.caller("acme");
    await admin.kb("handbook");
    const { document } = await admin.call("DocumentService/CreateDocument", {
      spec: { knowledgeBase: "handbook", displayName: markup },
      url,
    });
    const state = async () => (await admin.call("DocumentService/GetDocument", { name: document.name })).document.state;
    for (let crash = 1; crash <= crashes; crash++) {
      await expect.poll(() => fetches).toBe(crash);
      await server.kill();
      await server.start();
    }
    await expect.poll(state).toMatch(/FAILED/);
    await open("/cluster/dead-letters", { operator: server.operator() });
    await expect(rows(page, "Dead letters")).toContainText("quarantined");
    await checkAppearance(page, "cluster-dead-letters");
    await tabTo(button(page, `Retry: ${markup}`), "Enter");
    await page.reload();
    await confirm(page, "Retry processing");
    await expect(page.getByText("No dead letters")).toBeVisible();
    await expect.poll(state).toMatch(/READY/);
  });
});

test("a model that fails shows as a breaker, and holds a generation up until it is back (J1) @long", async ({
  page,
  open,
}) => {
  let status = 200;
  const model: RequestListener = async (request, response) => {
    const { input } = (await json(request)) as { input: string[] };
    const data = input.map((text, index) => ({ index, embedding: [text.length, 1, 2, 3, 4, 5, 6, 7] }));
    response.writeHead(status, { "Content-Type": "application/json" }).end(JSON.stringify({ data }));
  };
  const config = (url: string) => ({ embedding: { provider: "openai", url, model: "small", dims: 8 } });
  await withStubService(
    model,
    async (server) => {
      const admin = server.caller("acme");
      await admin.kb("handbook", {
        "rooms.md": Array.from({ length: 60 }, (_, i) => `Room ${i} opens at nine.`).join(" "),
      });
      status = 503;
      const knowledgeBase = { name: "handbook", config: { chunking: { targetWords: 40 } } };
      await admin.call("KnowledgeBaseService/UpdateKnowledgeBase", { knowledgeBase, updateMask: "config" });
      await admin.call("KnowledgeBaseService/RebuildKnowledgeBase", { name: "handbook" });
      await open("/cluster/breakers", { operator: server.operator() });
      await expect(rows(page, "Circuit breakers")).toContainText([/embedding.*open/]);
      await checkAppearance(page, "cluster-breakers");
      await page.getByRole("link", { name: "Reindexing" }).click();
      await expect(rows(page, "Reindexing")).toContainText(/acme\/handbook.*building.*1 of 1 document remaining/);
      await checkAppearance(page, "cluster-generations");
      status = 200;
      await expect(page.getByText("No reindex in progress")).toBeVisible();
    },
    config,
  );
});
