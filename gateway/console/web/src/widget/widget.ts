import { element, fill } from "../text/dom";
import prose from "../text/prose.css?inline";
import { Api, type Identity, tokenFrom } from "./api";
import { ChatView } from "./chat";
import { defaultLabels, type Labels } from "./labels";
import { button, type Context, icon, iconButton, problem, progress } from "./parts";
import { SearchView } from "./search";
import { type Citation, Viewer } from "./viewer";
import views from "./views.css?inline";
import styles from "./widget.css?inline";

/** The server that this script came from. */
export const home = new URL(".", (document.currentScript as HTMLScriptElement | null)?.src || location.href).href.slice(
  0,
  -1,
);

/** Gives an element a shadow root with the widget's styles. A constructed style sheet passes any content security policy. */
export function attachStyledShadow(host: HTMLElement): ShadowRoot {
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(styles + views + prose);
  const shadow = host.attachShadow({ mode: "open" });
  shadow.adoptedStyleSheets = [sheet];
  return shadow;
}

/** <granary-widget>: search and chat for one end user. docs/guides/widget.md describes its attributes. */
export class Widget extends HTMLElement {
  static readonly observedAttributes = ["server", "token-url", "kb", "layout", "mode", "heading", "placeholder"];

  // Only declared, so that values which the page set before this script loaded are kept.
  declare getToken?: () => Promise<string>;
  declare labels?: Partial<Labels>;

  private readonly shadow = attachStyledShadow(this);
  private views: (SearchView | ChatView)[] = [];
  /** Counts resets, so that a connection that was started before one is dropped. */
  private epoch = 0;
  private show?: () => void;

  connectedCallback(): void {
    this.reset();
  }

  disconnectedCallback(): void {
    this.reset();
  }

  attributeChangedCallback(_name: string, before: string | null, now: string | null): void {
    if (before !== now) this.reset();
  }

  /** Forgets the token, the results and the conversation. */
  reset(): void {
    const epoch = ++this.epoch;
    this.stopViews();
    fill(this.shadow);
    // The page's scripts get to set properties first.
    const render = (): void => queueMicrotask(() => epoch === this.epoch && this.isConnected && this.render());
    if (document.readyState === "loading") document.addEventListener("DOMContentLoaded", render);
    else render();
  }

  /** Opens the floating panel, or moves the focus into the inline one. */
  open(): void {
    this.show?.();
  }

  private stopViews(): void {
    for (const view of this.views.splice(0)) view.stop();
  }

  private render(): void {
    const labels = { ...defaultLabels, ...this.labels };
    labels.heading = this.getAttribute("heading") ?? labels.heading;
    labels.searchPlaceholder = this.getAttribute("placeholder") ?? labels.searchPlaceholder;
    const body = element("div", { className: "body" });
    const server = this.getAttribute("server")?.replace(/\/$/, "") ?? home;
    const connect = (): Promise<void> => this.connect(api, labels, body);
    const api = new Api(server, () => this.fetchToken(), connect);
    const focus = (): void => this.views.find(({ root }) => !root.hidden)?.input.focus();
    if (this.getAttribute("layout") !== "floating") {
      body.part.add("panel");
      fill(this.shadow, element("div", { className: "root inline" }, body));
      this.show = focus;
      void connect();
      return;
    }
    const title = element("b", { className: "name" }, labels.heading);
    const bar = element(
      "div",
      { className: "bar" },
      title,
      iconButton("close", labels.close, () => panel.close()),
    );
    const panel = modal("panel", labels.heading, bar, body);
    let connected: Promise<void> | undefined;
    this.show = () => {
      panel.showModal();
      connected ??= connect(); // visitors who never open the panel cost no token
      void connected.then(focus);
    };
    const launcher = button("launcher primary", this.show, icon("chat"), labels.open);
    launcher.part.add("launcher");
    fill(this.shadow, element("div", { className: "root" }, launcher, panel));
  }

  private async fetchToken(): Promise<string> {
    const url = this.getAttribute("token-url");
    const token = await (this.getToken?.() ?? (url && tokenFrom(url)));
    if (!token?.startsWith("grns_")) {
      throw new Error(
        "token-url or getToken must provide a scoped token (grns_…). Never send an API key to a browser.",
      );
    }
    return token;
  }

  /** Fills the body with new views for the token's user. */
  private async connect(api: Api, labels: Labels, body: HTMLElement): Promise<void> {
    const { epoch } = this;
    this.stopViews();
    fill(body, progress(labels.loading));
    try {
      const identity = await api.identity();
      if (epoch === this.epoch) this.build(this.contextOf(api, labels, identity), identity, body);
    } catch (error) {
      fill(
        body,
        problem(labels, error, () => void this.connect(api, labels, body)),
      );
    }
  }

  private contextOf(api: Api, labels: Labels, { scope }: Identity): Context {
    const knowledgeBase = this.getAttribute("kb") ?? scope?.knowledgeBases[0] ?? "";
    return {
      api,
      labels,
      scope: () => ({ knowledgeBase, filter: this.getAttribute("filter") ?? "" }),
      view: (hit) => this.view(api, labels, hit),
      mayOpen: (detail) =>
        this.dispatchEvent(new CustomEvent("granary-open", { detail, bubbles: true, cancelable: true })),
    };
  }

  private build(context: Context, { answersConfigured }: Identity, body: HTMLElement): void {
    const mode = this.getAttribute("mode");
    if (!answersConfigured || mode === "search") {
      this.views = [new SearchView(context)];
      fill(body, this.views[0]?.root);
      return;
    }
    const chat = new ChatView(context);
    const search = new SearchView(context, (query) => {
      select(chat, true);
      void chat.ask(query);
    });
    this.views = [search, chat];
    const tabs = (["search", "chat"] as const).map((name, i) =>
      button("tab", () => select(i ? chat : search, true), icon(name), context.labels[name]),
    );
    function select(chosen: SearchView | ChatView, focus: boolean): void {
      for (const [i, view] of [search, chat].entries()) {
        view.root.hidden = view !== chosen;
        tabs[i]?.setAttribute("aria-pressed", String(view === chosen));
      }
      if (focus) chosen.input.focus();
    }
    select(mode === "chat" ? chat : search, false);
    fill(body, element("div", { className: "tabs" }, ...tabs), search.root, chat.root);
  }

  private view(api: Api, labels: Labels, citation: Citation): void {
    const dialog = modal("sheet", labels.source, new Viewer(api, labels, citation, () => dialog.close()).root);
    dialog.onclose = () => dialog.remove();
    this.shadow.firstElementChild?.append(dialog);
    dialog.showModal();
  }
}

/** A dialog that also closes on a click outside it. */
function modal(part: string, ariaLabel: string, ...children: Node[]): HTMLDialogElement {
  const dialog = element("dialog", { className: part, ariaLabel }, ...children);
  dialog.part.add(part);
  let pressedOutside = false; // a selection that is dragged out of the dialog also ends in a click on it
  dialog.addEventListener("pointerdown", ({ target }) => {
    pressedOutside = target === dialog;
  });
  dialog.addEventListener("click", ({ target }) => pressedOutside && target === dialog && dialog.close());
  return dialog;
}
