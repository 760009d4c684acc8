import type { MessageInitShape } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import { type AccessOptions, accessKeys, accessOf } from "./access.js";
import { announce } from "./announce.js";
import { AnswerStream, type AskOptions, type GeneratedAnswer } from "./ask.js";
import { exceedsBodyLimit, inHalves, maxPartBytes, uploadParts } from "./body-limit.js";
import type { Granary } from "./client.js";
import {
  AddFailed,
  errorOf,
  FailedPrecondition,
  GranaryError,
  NotFound,
  PermissionDenied,
  ResourceExhausted,
  Unauthenticated,
  Unavailable,
  Unimplemented,
} from "./errors.js";
import {
  type BoxesOptions,
  boxesOf,
  getImage,
  type Image,
  type ImageOptions,
  imageOf,
  type Passage,
} from "./images.js";
import { type DocumentRecord, type Many, type MetadataChanges, updateMetadata, upsert } from "./records.js";
import { sleep } from "./retry.js";
import { type Answer, type SearchOptions, search } from "./search.js";
import {
  type AddOptions,
  addKeys,
  batchesOf,
  describe,
  type Item,
  itemsOf,
  type OwnChunk,
  type Source,
} from "./sources.js";
import { checkKeys, checkNoRestriction } from "./strict.js";
import {
  AccessRuleService,
  type Connector,
  type ConnectorRun,
  ConnectorService,
  type Document,
  DocumentService,
  DocumentState,
  type ExplainAccessResponse,
  KnowledgeBaseService,
  type ListFacetsRequestSchema,
  type ListFacetsResponse,
  type PageBox,
  type RecordResult,
  SearchService,
  type Suggestion,
  type SuggestRequestSchema,
  TextFormat,
} from "./v1.js";
import { Waiting } from "./waiting.js";
import { position, type WatchedEvent, type WatchOptions, watch } from "./watch.js";

/** The result of adding one source. */
export interface Added {
  /** The file path, the URL, or the name given to the content. */
  source: string;
  document: Document;
  /** The document already existed with identical content. */
  duplicate: boolean;
  /** With duplicate: its display name, metadata or expiry was updated. */
  updated: boolean;
}

/** A handle to a knowledge base. */
export class KnowledgeBase {
  constructor(
    private readonly granary: Granary,
    readonly id: string,
  ) {}

  /**
   * Adds files, folders, URLs and in-memory content.
   *
   * A document is identified by its file or URL: a changed file creates a new version, and an unchanged
   * one is not processed again. Hidden and non-text files in folders are skipped. One failure does not
   * stop the other documents, and AddFailed is thrown at the end. A single document throws its own error.
   */
  async add(source: Source | Source[], options: AddOptions = {}): Promise<Added[]> {
    checkKeys(options, addKeys);
    const items = await itemsOf(Array.isArray(source) ? source : [source], options);
    const begin = options.wait ? await position(this.granary, this.id) : "";
    const concurrency = options.concurrency ?? options.atOnce ?? 4;
    await announce(items, (files) => this.granary.service(DocumentService).announceFiles({ parent: this.id, files }));
    const added = await this.addBatches(batchesOf(items), options, concurrency);
    const failures = new Map<string, unknown>();
    const left = items.filter((item) => !added.has(item.source));
    const work = async () => {
      for (let item = left.shift(); item; item = left.shift()) {
        try {
          added.set(item.source, await this.addOne(item, options));
        } catch (error) {
          if (hopeless(error)) {
            left.length = 0;
            throw error;
          }
          failures.set(item.source, error);
        }
      }
    };
    await Promise.all(Array.from({ length: concurrency }, work));
    if (options.wait) {
      await this.processed(new Waiting([...added.values()], failures), begin);
      await this.processed(new Waiting(await this.membersOf([...added.values()]), failures), begin);
    }
    if (items.length === 1 && items.some((item) => failures.has(item.source))) {
      throw failures.values().next().value;
    }
    const done = [...added.values()].filter((one) => !failures.has(one.source));
    if (failures.size > 0) {
      throw new AddFailed(done, failures);
    }
    return done;
  }

  /** Adds a document that you have parsed and chunked yourself. Reusing an `id` creates a new version. */
  async addChunks(chunks: OwnChunk[], options: AddOptions & { title?: string } = {}): Promise<Added> {
    const { title, ...rest } = options;
    const list = { chunks: chunks.map((one) => (typeof one === "string" ? { text: one } : one)), title };
    const [added] = await this.add(new Blob([JSON.stringify(list)]), {
      name: options.id ?? title ?? "chunks",
      ...rest,
      mediaType: "application/vnd.granary.chunks+json",
    });
    return added as Added;
  }

  /**
   * Creates or replaces small documents by id, and skips the unchanged ones. `batch` labels them. It returns a result
   * for each record, once all are durably queued. A bad record throws nothing: its result has a `reason`.
   */
  async upsert(records: Many<DocumentRecord>, options: { batch?: string } = {}): Promise<RecordResult[]> {
    checkKeys(options, ["batch"]);
    const all: RecordResult[] = [];
    for await (const part of upsert(this.granary.service(DocumentService), { ...options, parent: this.id }, records)) {
      all.push(...part);
    }
    return all;
  }

  /** Sets metadata of many documents, and returns their results by id. Other keys are unchanged. */
  updateMetadata(changes: MetadataChanges): Promise<Record<string, RecordResult>> {
    return updateMetadata(this.granary.service(DocumentService), this.id, changes);
  }

  /**
   * Uploads batches of small files, and returns those that were accepted. The others are then sent by themselves. That
   * gives each its own error, and works with earlier releases.
   */
  private async addBatches(left: Item[][], options: AddOptions, concurrency: number): Promise<Map<string, Added>> {
    const added = new Map<string, Added>();
    const send = async (batch: Item[]) => {
      const uploads = [];
      for (const item of batch) {
        const content = (await item.content?.()) ?? new Blob();
        uploads.push({ spec: this.specOf(item, options), data: new Uint8Array(await content.arrayBuffer()) });
      }

      const documents = this.granary.service(DocumentService);
      const results = await inHalves(uploads, async (part) => {
        const request = { parent: this.id, uploads: part };
        return (await documents.batchUploadDocuments(request, { timeoutMs: 60_000 })).results;
      });
      batch.forEach(({ source }, at) => {
        const result = results[at];
        if (result?.document) {
          const { document, duplicate, updated } = result;
          added.set(source, { source, document, duplicate, updated });
        }
      });
    };

    const work = async () => {
      for (let batch = left.shift(); batch; batch = left.shift()) {
        await send(batch).catch((error) => {
          if (error instanceof Unimplemented || hopeless(error)) {
            left.length = 0;
          }
        });
      }
    };
    await Promise.all(Array.from({ length: concurrency }, work));
    return added;
  }

  private specOf(item: Item, options: AddOptions) {
    return {
      knowledgeBase: this.id,
      documentId: item.id,
      displayName: item.name.slice(-1024),
      origin: item.origin,
      mediaType: options.mediaType ?? "",
      ...describe(options),
      ...accessOf(options),
    };
  }

  private async addOne(item: Item, options: AddOptions): Promise<Added> {
    const spec = this.specOf(item, options);
    const answer = await this.create(item, spec);
    if (!answer.document) {
      throw new GranaryError("the server's response contains no document");
    }
    if (spec.access && !answer.document.access) {
      throw new GranaryError(
        "the server does not support access rules, and added the document without one; delete it and upgrade the server",
      );
    }
    return { source: item.source, document: answer.document, duplicate: answer.duplicate, updated: answer.updated };
  }

  /** Creates a document in one request, or in parts if it is large or a proxy rejects that request. */
  private async create(item: Item, spec: ReturnType<KnowledgeBase["specOf"]>) {
    const documents = this.granary.service(DocumentService);
    if (item.url) {
      return documents.createDocument({ spec, source: { case: "url", value: item.url } });
    }

    const content = (await item.content?.()) ?? new Blob();
    if (content.size < maxPartBytes) {
      try {
        const value = new Uint8Array(await content.arrayBuffer());
        return await documents.createDocument({ spec, source: { case: "data", value } });
      } catch (error) {
        if (!exceedsBodyLimit(error)) {
          throw error;
        }
      }
    }

    const value = await uploadParts(content, (request) => documents.appendUpload(request, { timeoutMs: 60_000 }));
    return documents.createDocument({ spec, source: { case: "uploadToken", value } });
  }

  private async membersOf(added: Added[]): Promise<Added[]> {
    const members: Added[] = [];
    const empty = added.filter((one) => one.document.state === DocumentState.READY_EMPTY);
    for (const { source, document: archive } of empty) {
      for await (const document of this.members(archive.name)) {
        if (document.archive === archive.name && document.state !== DocumentState.DELETING) {
          members.push({ source: `${source}/${document.displayName}`, document, duplicate: false, updated: false });
        }
      }
    }
    return members;
  }

  private async processed(waiting: Waiting, begin: string): Promise<void> {
    if (waiting.size === 0) {
      return;
    }
    for await (const event of this.watch({ resumeToken: begin })) {
      waiting.see(event);
      if (waiting.size === 0) {
        return;
      }
    }
  }

  /**
   * Waits until a local model has replaced the interim vectors of all processed documents. Call it after `add` with
   * `wait`, and before evaluating search. Throws FailedPrecondition if the server lacks the model.
   */
  async waitFinal(options: { signal?: AbortSignal } = {}): Promise<void> {
    const service = this.granary.service(KnowledgeBaseService);
    for (let pause = 250; ; pause = Math.min(pause * 1.5, 15_000)) {
      const { knowledgeBase } = await service.getKnowledgeBase({ name: this.id }, options);
      const serving = knowledgeBase?.generations.find((generation) => generation.interimCount > 0);
      if (!serving) {
        return;
      }
      if (serving.waitReason === "MODEL_MISSING") {
        const message = `The server lacks the model ${serving.model}; pull it and restart the server.`;
        throw new FailedPrecondition(message, { reason: serving.waitReason });
      }
      await sleep(pause, options.signal);
    }
  }

  /** Searches the knowledge base and returns the matching chunks. `options` takes the other SearchRequest fields. */
  search(query: string, options: SearchOptions = {}): Promise<Answer> {
    return search(this.granary, this.id, query, options);
  }

  /** Answers a question from the knowledge base, with citations, and waits for the whole answer. */
  ask(question: string, options: AskOptions = {}): Promise<GeneratedAnswer> {
    return this.askStream(question, options).complete();
  }

  /** Like `ask`, but yields each statement as soon as it is written. */
  askStream(question: string, options: AskOptions = {}): AnswerStream {
    return new AnswerStream(this.granary, this.id, question, options);
  }

  /** Completes what a user is typing from titles, names and headings. */
  async suggest(
    typed: string,
    options: Omit<MessageInitShape<typeof SuggestRequestSchema>, "$typeName" | "knowledgeBase" | "query"> = {},
  ): Promise<Suggestion[]> {
    const request = { ...options, knowledgeBase: this.id, query: typed };
    return (await this.granary.service(SearchService).suggest(request)).suggestions;
  }

  /** Counts documents by fields such as "type" and "metadata.team". Without fields, it lists the keys and values that exist. */
  facets(
    fields: string[] = [],
    options: Omit<MessageInitShape<typeof ListFacetsRequestSchema>, "$typeName" | "knowledgeBase" | "fields"> = {},
  ): Promise<ListFacetsResponse> {
    return this.granary.service(SearchService).listFacets({ ...options, knowledgeBase: this.id, fields });
  }

  /** Streams the events of the knowledge base, in order and without gaps. It reconnects automatically. */
  watch(options: WatchOptions = {}): AsyncGenerator<WatchedEvent> {
    checkNoRestriction(options);
    return watch(this.granary, this.id, options);
  }

  /** Lists the documents that match a filter, in order of creation or by a field such as "metadata.year desc". */
  async *documents(
    options: { states?: DocumentState[]; originPrefix?: string; filter?: string; orderBy?: string } = {},
  ): AsyncGenerator<Document> {
    for (let pageToken = ""; ; ) {
      const request = { parent: this.id, pageSize: 200, pageToken, ...options };
      const page = await this.granary.service(DocumentService).listDocuments(request);
      yield* page.documents;
      pageToken = page.nextPageToken;
      if (!pageToken) {
        return;
      }
    }
  }

  /** Lists the documents that were extracted from a ZIP or tar archive, given by id or resource name. */
  members(archive: string): AsyncGenerator<Document> {
    return this.documents({ originPrefix: `granary-archive://${archive.split("/").pop()}/` });
  }

  /** Returns a document by id or resource name. */
  async document(id: string): Promise<Document> {
    const { document } = await this.granary.service(DocumentService).getDocument({ name: this.name(id) });
    if (!document) {
      throw new GranaryError("the server's response contains no document");
    }
    return document;
  }

  /** Replaces the access rule of a document. Empty options remove the rule. */
  async setAccess(id: string, options: AccessOptions): Promise<void> {
    checkKeys(options, accessKeys);
    await this.granary.service(DocumentService).updateDocument({
      document: { name: this.name(id), ...accessOf(options) },
      updateMask: { paths: ["access"] },
    });
  }

  /** Explains why a user can or cannot see a document. It requires the admin role. */
  explainAccess(id: string, user: string, groups: string[] = []): Promise<ExplainAccessResponse> {
    return this.granary.service(AccessRuleService).explainAccess({ document: this.name(id), asUser: { user, groups } });
  }

  /**
   * Tests the connection to a source and adds a connector for it. It requires the admin role. An access rule restricts
   * all its documents, in addition to their permissions in the source.
   */
  async createConnector(
    id: string,
    type: string,
    settings: Record<string, string>,
    options: AccessOptions & { include?: string[]; exclude?: string[]; everyMs?: number } = {},
  ): Promise<Connector> {
    checkKeys(options, [...accessKeys, "include", "exclude", "everyMs"]);
    const { include = [], exclude = [], everyMs = 0 } = options;
    const service = this.granary.service(ConnectorService);

    const rule = accessOf(options);
    if (rule.access && !(await service.listConnectorTypes({})).supportsAccessRules) {
      throw new GranaryError("the server does not support access rules for connectors; upgrade it");
    }

    const created = await service.createConnector({
      parent: this.id,
      connectorId: id,
      connector: { type, settings, include, exclude, interval: durationFromMs(everyMs), ...rule },
    });
    return created.connector as Connector;
  }

  /**
   * Syncs a connector, and returns the run once it has ended. Check its `error` and `failedCount`. Its documents may
   * still be processing. `force` confirms the deletion of most documents.
   */
  async runConnector(id: string, options: { force?: boolean; signal?: AbortSignal } = {}): Promise<ConnectorRun> {
    checkNoRestriction(options);
    const service = this.granary.service(ConnectorService);
    const name = `knowledgeBases/${this.id}/connectors/${id}`;
    let { run } = await service.runConnector({ name, force: options.force ?? false });
    while (run && !run.endTime) {
      const { number } = run;
      await sleep(500, options.signal);
      run = (await service.listConnectorRuns({ parent: name })).runs.find((other) => other.number === number);
    }
    if (!run) {
      throw new NotFound(`The run is no longer in the history of ${name}.`, { reason: "CONNECTOR_NOT_FOUND" });
    }
    return run;
  }

  /** Returns the extracted text of a document. */
  async text(id: string): Promise<string> {
    let all = "";
    for (let offset = 0n; ; ) {
      const request = { name: this.name(id), offset, maxBytes: 1 << 20 };
      const answer = await this.granary.service(DocumentService).getDocumentText(request);
      all += answer.text;
      offset = answer.offset + BigInt(new TextEncoder().encode(answer.text).length);
      if (!answer.text || offset >= answer.totalBytes) {
        return all;
      }
    }
  }

  /** Returns the extracted text of a document as Markdown, with headings, lists and tables. */
  async markdown(id: string): Promise<string> {
    let all = "";
    for (let offset = 0n, version = 0n; ; ) {
      const request = { name: this.name(id), offset, version, maxBytes: 1 << 20, format: TextFormat.MARKDOWN };
      const answer = await this.granary.service(DocumentService).getDocumentText(request);
      if (answer.format !== request.format) {
        throw new GranaryError("the server does not support Markdown; upgrade it");
      }
      if (offset > 0n && answer.version !== version) {
        throw new GranaryError("the document changed while it was being read; try again");
      }
      all += answer.text;
      ({ nextOffset: offset, version } = answer);
      if (offset === 0n) {
        return all;
      }
    }
  }

  /** Returns the figure of a hit as a PNG or JPEG file or, if it has none, its page. */
  image(passage: Passage, options: ImageOptions = {}): Promise<Image> {
    return imageOf(this.granary, passage, options);
  }

  /** Returns a page of a PDF or image file, or a region of it. Pages count from 1. */
  pageImage(id: string, page: number, options: ImageOptions = {}): Promise<Image> {
    return getImage(this.granary, { name: this.name(id), page }, options);
  }

  /** Returns where a hit in a PDF or image file is on its page: a box for each line, and one for its figure. */
  boxes(passage: Passage, options: BoxesOptions = {}): Promise<PageBox[]> {
    return boxesOf(this.granary, passage, options);
  }

  /** Deletes documents by id or resource name. Documents that do not exist are ignored. */
  async remove(...ids: (string | number | readonly (string | number)[])[]): Promise<void> {
    const flat = ids.flat().map(String);
    for (let at = 0; at < flat.length; at += 1000) {
      const names = flat.slice(at, at + 1000).map((id) => this.name(id));
      await this.granary.service(DocumentService).batchDeleteDocuments({ parent: this.id, names });
    }
  }

  private name(id: string): string {
    return id.startsWith("knowledgeBases/") ? id : `knowledgeBases/${this.id}/documents/${id}`;
  }
}

/** Reports whether this error would also fail every other write to the knowledge base. */
function hopeless(thrown: unknown): boolean {
  const error = thrown instanceof GranaryError ? thrown : errorOf(thrown);
  return (
    error instanceof Unauthenticated ||
    (error instanceof PermissionDenied && error.reason !== "ALL_DOCUMENTS_REQUIRED") || // a rule refuses one document
    error instanceof Unavailable ||
    (error instanceof NotFound && error.reason === "KNOWLEDGE_BASE_NOT_FOUND") ||
    (error instanceof ResourceExhausted && ["API_CALL_LIMIT", "STORE_FULL"].includes(error.reason))
  );
}
