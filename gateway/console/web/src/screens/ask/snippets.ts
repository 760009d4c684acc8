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

export function asPython(request: SearchRequest): string {
  const { knowledgeBase, knowledgeBases, query, filter, retrieval, asOfRevision, pageSize } = request;
  const quoted = JSON.stringify; // a JSON string is a valid Python literal
  const list = (...parts: unknown[]): string => parts.filter(Boolean).join(", ");
  const { mode, fusion, topN, keywordWeight, maxPerDocument, recencyWeight, recencyHalfLifeDays } = retrieval ?? {};
  const settings = list(
    mode && `mode=v1.SearchMode.${SearchMode[mode]}`,
    fusion && `fusion=v1.Fusion.${Fusion[fusion]}`,
    topN && `top_n=${topN}`,
    keywordWeight !== undefined && `keyword_weight=${keywordWeight}`,
    maxPerDocument !== undefined && `max_per_document=${maxPerDocument}`,
    recencyWeight !== undefined && `recency_weight=${recencyWeight}`,
    recencyHalfLifeDays && `recency_half_life_days=${recencyHalfLifeDays}`,
    retrieval?.popularityField && `popularity_field=${quoted(retrieval.popularityField)}`,
    retrieval?.groupBy && `group_by=${quoted(retrieval.groupBy)}`,
  );
  const several = list(...knowledgeBases.map((one) => `${quoted(one.knowledgeBase)}: ${one.weight ?? 1}`));
  const [handle, of] = several ? ["granary", ""] : ["kb", `.kb(${quoted(knowledgeBase)})`];
  const call = list(
    several && `{${several}}`,
    quoted(query),
    filter && `filter=${quoted(filter)}`,
    asOfRevision && `as_of_revision=${asOfRevision}`,
    pageSize && `page_size=${pageSize}`,
    settings && `retrieval=v1.RetrievalConfig(${settings})`,
  );
  return `from granary_client import ${list("Granary", settings && "v1")}

${handle} = Granary(${quoted(serverUrl)})${of}  # with $GRANARY_TOKEN
for hit in ${handle}.search(${call}):
    print(hit.citation, hit.text, sep="\\n")`;
}

export function asMcp(request: SearchRequest): string {
  const { knowledgeBase, query, filter, retrieval, asOfRevision } = request;
  const several = request.knowledgeBases.map((one) => one.knowledgeBase).join() || undefined;
  const params = {
    name: "query",
    arguments: { query, knowledge_base: several, filter: filter || undefined, top_n: retrieval?.topN },
  };
  const body = JSON.stringify({ jsonrpc: "2.0", id: 1, method: "tools/call", params });
  const lost = (retrieval?.mode ?? retrieval?.fusion ?? retrieval?.keywordWeight) !== undefined;
  const note = lost ? "# MCP uses the knowledge base's own search mode, fusion and keyword weight.\n" : "";
  const ranked = several || (retrieval?.maxPerDocument ?? retrieval?.recencyWeight) !== undefined;
  const plain = ranked
    ? "# MCP has no weights, and uses the knowledge base's own recency boost and hits per document.\n"
    : "";
  const hasFields = retrieval?.popularityField || retrieval?.groupBy;
  const fields = hasFields ? "# MCP uses the knowledge base's own popularity field and groups.\n" : "";
  const past = asOfRevision ? "# MCP always searches the latest revision.\n" : "";
  return (
    past +
    note +
    plain +
    fields +
    curl(`/mcp/${knowledgeBase}`, body, "Content-Type: application/json", "Accept: application/json, text/event-stream")
  );
}
