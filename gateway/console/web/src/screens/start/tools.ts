import { serverUrl } from "../../api/connection";
import { shellQuoted } from "../../ui/format";

export interface SnippetValues {
  kb: string;
  query: string;
  key: string;
}

/** An integration from the guides: where to paste its snippets, and the snippets by label. */
export interface Tool {
  name: string;
  where: string;
  lines(filling: SnippetValues): Record<string, string>;
}

const quoted = JSON.stringify; // a JSON string is also valid in Python and YAML
const mcpUrl = `${serverUrl}/mcp`;
const mcpServers = (granary: object): string => JSON.stringify({ mcpServers: { granary } }, null, 2);
const header = (key: string): string => shellQuoted(`Authorization: Bearer ${key}`);

export const curl: Tool = {
  name: "curl",
  where: "Run this in a terminal.",
  lines: ({ kb, query, key }) => ({
    Command: `curl -H ${header(key)} \\
  -d ${shellQuoted(JSON.stringify({ knowledgeBase: kb, query }))} \\
  ${shellQuoted(`${serverUrl}/granary.v1.SearchService/Search`)}`,
  }),
};

export const tools: Tool[] = [
  curl,
  {
    name: "Python",
    where: "Install the granary-client package from clients/python in the Granary repository.",
    lines: ({ kb, query, key }) => ({
      Code: `from granary_client import Granary

kb = Granary(${quoted(serverUrl)}, ${quoted(key)}).kb(${quoted(kb)})
for hit in kb.search(${quoted(query)}):
    print(hit.citation, hit.text)`,
    }),
  },
  {
    name: "TypeScript",
    where: "Install the granary-client package with npm from the Granary repository.",
    lines: ({ kb, query, key }) => ({
      Code: `import { Granary } from "granary-client";

const granary = new Granary({ server: ${quoted(serverUrl)}, token: ${quoted(key)} });
const { hits } = await granary.kb(${quoted(kb)}).search(${quoted(query)});
for (const hit of hits) console.log(hit.citation, hit.text);`,
    }),
  },
  {
    name: "OpenAI SDK",
    where: "Use the OpenAI Python SDK. Each knowledge base appears as a vector store.",
    lines: ({ kb, query, key }) => ({
      Code: `from openai import OpenAI

client = OpenAI(base_url=${quoted(`${serverUrl}/v1`)}, api_key=${quoted(key)})
print(client.vector_stores.search(${quoted(`vs_${kb}`)}, query=${quoted(query)}).data)`,
    }),
  },
  {
    name: "Claude Code",
    where: "Run this in a terminal.",
    lines: ({ key }) => ({
      Command: `claude mcp add --transport http granary ${shellQuoted(mcpUrl)} --header ${header(key)}`,
    }),
  },
  {
    name: "Claude Desktop",
    where: "Add this under Settings → Developer → Edit Config. Set the command to the full path of the granary binary.",
    lines: ({ key }) => ({
      Configuration: mcpServers({
        command: "granary",
        args: ["mcp", "--server", serverUrl],
        env: { GRANARY_TOKEN: key },
      }),
    }),
  },
  {
    name: "Cursor",
    where: "Add this to ~/.cursor/mcp.json.",
    lines: ({ key }) => ({ Configuration: mcpServers({ url: mcpUrl, headers: { Authorization: `Bearer ${key}` } }) }),
  },
  {
    name: "Open WebUI",
    where:
      "Under Admin Panel → Settings → Connections, add an OpenAI connection. All its users read what this key reads. " +
      "The Granary server must have an LLM configured.",
    lines: ({ key }) => ({ URL: `${serverUrl}/v1`, Key: key, Headers: JSON.stringify({ "Granary-Task": "{{TASK}}" }) }),
  },
  {
    name: "LibreChat",
    where:
      "Add this to librechat.yaml. All its users read what this key reads. The Granary server must have an LLM configured.",
    lines: ({ kb, key }) => ({
      Configuration: `endpoints:
  custom:
    - name: Granary
      apiKey: ${quoted(key)}
      baseURL: ${quoted(`${serverUrl}/v1`)}
      models: {default: [${quoted(kb)}], fetch: true}
      titleConvo: false`,
    }),
  },
  {
    name: "Dify",
    where: "Under Knowledge → External Knowledge API, add an API. Then connect to an external knowledge base.",
    lines: ({ kb, key }) => ({ "API Endpoint": `${serverUrl}/dify`, "API Key": key, "External Knowledge ID": kb }),
  },
];
