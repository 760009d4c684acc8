import { element } from "../text/dom";
import type { Identity } from "./api";
import { type Assistant, ChatView } from "./chat";
import { button, type Context, icon } from "./parts";
import type { SavedConversation } from "./saved";
import { SearchView } from "./search";

type Name = "search" | "chat";

export interface Options {
  mode: string | null;
  knowledgeBase: string | null;
  filter(): string;
  /** A public key. Its conversation can be shown without asking the server who the user is. */
  key: string | null;
  saved: SavedConversation;
}

/** The tabs and views of one user. It calls the server only once it is used, so a page view costs nothing. */
export class Panel {
  readonly root: HTMLElement;
  private readonly context: Context;
  private readonly views: { search: SearchView; chat: ChatView };
  private readonly tabs: Record<Name, HTMLElement>;
  private current: Name = "search";
  private identified = false;
  private assistant?: Promise<Assistant>;

  constructor(
    shared: Omit<Context, "scope">,
    private readonly options: Options,
  ) {
    const { mode, key, saved } = options;
    this.context = { ...shared, scope: () => this.connect() };
    this.views = { search: new SearchView(this.context), chat: new ChatView(this.context, saved) };
    const tab = (name: Name): HTMLElement => button("tab", () => this.focus(name), icon(name), shared.labels[name]);
    this.tabs = { search: tab("search"), chat: tab("chat") };
    const bar = mode !== "search" && element("div", { className: "tabs" }, this.tabs.search, this.tabs.chat);
    this.root = element("div", { className: "body" }, bar, this.views.search.root, this.views.chat.root);
    for (const event of ["focusin", "pointerdown"]) this.root.addEventListener(event, () => this.prepare());
    // A page cannot see that these keys go to a field, and would take them for its own shortcuts, such as "/".
    this.root.addEventListener("keydown", (event) => {
      if (/^(.$|Arrow)/.test(event.key) && !event.ctrlKey && !event.metaKey) event.stopPropagation();
    });
    const resumes = mode !== "search" && saved.load() !== undefined;
    this.tabs.chat.hidden = mode !== "chat" && !resumes;
    this.select(mode === "chat" || (resumes && key && !saved.load()?.hidden) ? "chat" : "search");
    if (key) queueMicrotask(() => this.views.chat.resume(key)); // once it is in the page, and can scroll
  }

  focus(name = this.current): void {
    this.select(name);
    const conversation = this.options.saved.load();
    if (conversation) this.options.saved.save({ ...conversation, hidden: name !== "chat" });
    this.views[name].input.focus();
    this.views.chat.scrollToLatest();
    this.prepare();
  }

  stop(): void {
    for (const view of Object.values(this.views)) view.stop();
  }

  /** The chat works without these settings, and a question reports the same failure. */
  loadAssistant(): Promise<Assistant> {
    this.assistant ??= this.connect()
      .then(({ knowledgeBase }) =>
        this.context.api.call<Assistant>("KnowledgeBaseService/GetAssistant", { knowledgeBase }),
      )
      .catch((): Assistant => ({}))
      .then((assistant) => {
        this.views.chat.configure(assistant);
        return assistant;
      });
    return this.assistant;
  }

  private select(chosen: Name): void {
    this.current = chosen;
    for (const name of ["search", "chat"] as const) {
      this.views[name].root.hidden = name !== chosen;
      this.tabs[name].ariaPressed = String(name === chosen);
    }
  }

  private prepare(): void {
    if (this.current === "chat") void this.loadAssistant();
    else if (!this.identified) this.connect().catch(() => "a search reports it");
  }

  private async connect(): ReturnType<Context["scope"]> {
    const identity = await this.context.api.identity();
    if (!this.identified && this.root.isConnected) this.adapt(identity);
    const { knowledgeBase, filter } = this.options;
    return { knowledgeBase: knowledgeBase ?? identity.scope?.knowledgeBases[0] ?? "", filter: filter() };
  }

  /** Shows what the credential allows. */
  private adapt({ tenant, subject, scope, answersConfigured }: Identity): void {
    this.identified = true;
    const { search, chat } = this.views;
    this.tabs.chat.hidden = !answersConfigured || this.options.mode === "search";
    if (this.tabs.chat.hidden) {
      if (this.current === "chat") this.focus("search");
      return;
    }
    chat.resume(this.options.key ?? JSON.stringify([tenant, subject, scope]));
    if (scope?.research) chat.offerResearch();
    search.onAsk = (query) => {
      this.focus("chat");
      void this.loadAssistant().then(() => chat.adopt(query));
    };
  }
}
