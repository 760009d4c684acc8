import { toJsonString } from "@bufbuild/protobuf";
import { Fusion, SearchMode } from "@v1/config_pb";
import { type SearchRequest, SearchRequestSchema } from "@v1/search_pb";
import { serverUrl } from "../../api/connection";
import { shellQuoted } from "../../ui/format";

function curl(path: string, body: string, ...headers: string[]): string {
  return [
    'curl -H "Authorization: Bearer $GRANARY_TOKEN"',
    ...headers.map((header) => `-H ${shellQuoted(header)}`),
    `-d ${shellQuoted(body)}`,
    shellQuoted(serverUrl + path),
  ].join(" \\\n  ");
}

export function asCurl(request: SearchRequest): string {
  return curl("/granary.v1.SearchService/Search", toJsonString(SearchRequestSchema, request));
}

export function asPython({ knowledgeBase, query, filter, retrieval, asOfRevision }: SearchRequest): string {
  const quoted = JSON.stringify; // a string of JSON is one of Python
  const list = (...parts: unknown[]): string => parts.filter(Boolean).join(", ");
  const { mode, fusion, topN, keywordWeight } = retrieval ?? {};
  const settings = list(
    mode && `mode=v1.SearchMode.${SearchMode[mode]}`,
    fusion && `fusion=v1.Fusion.${Fusion[fusion]}`,
    topN && `top_n=${topN}`,
    keywordWeight !== undefined && `keyword_weight=${keywordWeight}`,
  );
  const call = list(
    quoted(query),
    filter && `filter=${quoted(filter)}`,
    asOfRevision && `as_of_revision=${asOfRevision}`,
    settings && `retrieval=v1.RetrievalConfig(${settings})`,
  );
  return `from granary_client import ${list("Granary", settings && "v1")}

kb = Granary(${quoted(serverUrl)}).kb(${quoted(knowledgeBase)})  # with $GRANARY_TOKEN
for hit in kb.search(${call}):
    print(hit.citation, hit.text, sep="\\n")`;
}

export function asMcp({ knowledgeBase, query, filter, retrieval, asOfRevision }: SearchRequest): string {
  const params = { name: "query", arguments: { query, filter: filter || undefined, top_n: retrieval?.topN } };
  const body = JSON.stringify({ jsonrpc: "2.0", id: 1, method: "tools/call", params });
  const lost = (retrieval?.mode ?? retrieval?.fusion ?? retrieval?.keywordWeight) !== undefined;
  const note = lost ? "# MCP uses the knowledge base's own search mode, fusion and keyword weight.\n" : "";
  const past = asOfRevision ? "# MCP always searches the latest revision.\n" : "";
  return (
    past +
    note +
    curl(`/mcp/${knowledgeBase}`, body, "Content-Type: application/json", "Accept: application/json, text/event-stream")
  );
}
