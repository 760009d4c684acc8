// A web application with Granary's widget. It needs Node.js 20, and an API key in GRANARY_TOKEN.
import { readFileSync } from "node:fs";
import { createServer } from "node:http";

const { GRANARY_SERVER: granary = "http://127.0.0.1:8080", GRANARY_TOKEN: apiKey, PORT: port = 3000 } = process.env;
const groupsOf = new Map([["ada", ["finance"]], ["bob", ["support"]]]);
const file = (name) => readFileSync(new URL(name, import.meta.url), "utf8").replace("{granary}", granary);
const policy = `default-src 'none'; script-src ${granary}; connect-src 'self' ${granary}; style-src 'self'; require-trusted-types-for 'script'`;

async function createToken(user) {
  const scope = { knowledgeBases: ["handbook"], user, groups: groupsOf.get(user), allowedOrigins: [origin()] };
  const response = await fetch(`${granary}/granary.v1.AccessService/CreateScopedToken`, {
    method: "POST",
    headers: { Authorization: `Bearer ${apiKey}`, "Content-Type": "application/json" },
    body: JSON.stringify({ scope, ttl: "600s" }),
  });
  if (!response.ok) throw new Error(await response.text());
  return (await response.json()).token;
}

async function handle({ method, url, headers }, response) {
  // In this demo, anyone can sign in as anyone. Take the user from your own session instead.
  const user = /(?:^|; )user=(\w+)/.exec(headers.cookie ?? "")?.[1];
  const signIn = /^\/sign-in\/(\w+)$/.exec(url)?.[1];
  if (groupsOf.has(signIn)) {
    response.writeHead(303, { Location: "/", "Set-Cookie": `user=${signIn}; Path=/; HttpOnly; SameSite=Lax` }).end();
  } else if (method === "POST" && url === "/granary-token") {
    const token = await createToken(groupsOf.has(user) ? user : undefined); // without a user: an anonymous visitor
    response.writeHead(200, { "Cache-Control": "no-store" }).end(token);
  } else if (url === "/") {
    const page = file("index.html").replace("{user}", groupsOf.has(user) ? user : "guest");
    response.writeHead(200, { "Content-Type": "text/html; charset=utf-8", "Content-Security-Policy": policy }).end(page);
  } else if (url === "/style.css") {
    response.writeHead(200, { "Content-Type": "text/css" }).end(file("style.css"));
  } else {
    response.writeHead(404).end();
  }
}

const server = createServer((request, response) =>
  handle(request, response).catch((error) => {
    console.error(error);
    response.writeHead(502).end();
  }),
);
const origin = () => `http://127.0.0.1:${server.address().port}`;
server.listen(port, "127.0.0.1", () => console.log(`Open ${origin()}`));
