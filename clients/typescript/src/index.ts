export type { AccessOptions } from "./access.js";
export type { AnswerStream, AskOptions, GeneratedAnswer, Statement } from "./ask.js";
export { Granary, type Options, type ScopedTokenOptions } from "./client.js";
export * from "./errors.js";
export { type Added, KnowledgeBase } from "./kb.js";
export type { DocumentRecord, MetadataChanges } from "./records.js";
export type { Answer, Hit, KnowledgeBases, SearchOptions } from "./search.js";
export type { AddOptions, Metadata, OwnChunk, Source } from "./sources.js";
export type { WatchedEvent, WatchOptions } from "./watch.js";
