import { element, fill } from "../text/dom";
import figures from "../text/figure.css?inline";
import prose from "../text/prose.css?inline";
import { Api, type Hit, publicKeyPrefix, tokenFrom } from "./api";
import { defaultLabels, type Labels } from "./labels";
import { Panel } from "./panel";
import { button, icon, iconButton, modal, shortcutHint } from "./parts";
import { SavedConversation } from "./saved";
import { Viewer } from "./viewer";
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
  sheet.replaceSync(styles + views + prose + figures);
  const shadow = host.attachShadow({ mode: "open" });
  shadow.adoptedStyleSheets = [sheet];
  return shadow;
}

/** <granary-widget>: search and chat for one end user. docs/guides/widget.md describes its attributes. */
export class Widget extends HTMLElement {
  static readonly observedAttributes = [
    "server",
    "key",
    "public-key",
    "token-url",
    "kb",
    "layout",
    "mode",
    "heading",
    "placeholder",
  ];

  // Only declared, so that values which the page set before this script loaded are kept.
  declare getToken?: () => Promise<string>;
  declare labels?: Partial<Labels>;

  protected readonly shadow = attachStyledShadow(this);
  protected readonly rendersPdf: boolean = false;
  protected panel?: Panel;
  private dialog?: HTMLDialogElement;
  /** Counts rebuilds, so that only the last of several renders. */
  private epoch = 0;

  connectedCallback(): void {
    addEventListener("keydown", this.onShortcut);
    addEventListener("pageshow", this.onPageShow);
    this.rebuild();
  }

  disconnectedCallback(): void {
    removeEventListener("keydown", this.onShortcut);
    removeEventListener("pageshow", this.onPageShow);
    this.rebuild();
  }

  attributeChangedCallback(_name: string, before: string | null, now: string | null): void {
    if (before !== now) this.rebuild();
  }

  /** Forgets the token, the results and the conversation. */
  reset(): void {
    this.saved().save();
    this.rebuild();
  }

  /** Opens the panel, or moves the focus into the inline one. */
  open(): void {
    this.dialog?.showModal();
    this.panel?.focus();
  }

  private readonly onShortcut = (event: KeyboardEvent): void => {
    const pressed =
      event.key?.toLowerCase() === "k" && (event.ctrlKey || event.metaKey) && !event.shiftKey && !event.altKey;
    if (pressed && !event.defaultPrevented && this.getAttribute("shortcut") !== "none" && this.checkVisibility()) {
      event.preventDefault();
      this.dialog?.showModal();
      this.panel?.focus("search");
    }
  };

  /** A page from the back/forward cache lacks the turns that were added on later pages. */
  private readonly onPageShow = ({ persisted }: PageTransitionEvent): void => {
    if (persisted && this.saved().load()) this.rebuild();
  };

  /** React and Vue keep the attribute `key` for themselves, so `public-key` means the same. */
  private publicKey(): string | null {
    return this.getAttribute("key") ?? this.getAttribute("public-key");
  }

  private saved(): SavedConversation {
    const attributes = ["server", "token-url", "kb"].map((name) => this.getAttribute(name));
    return new SavedConversation(["granary.chat.1", this.publicKey(), ...attributes].join(" "));
  }

  private rebuild(): void {
    const epoch = ++this.epoch;
    this.panel?.stop();
    this.panel = this.dialog = undefined;
    fill(this.shadow);
    // The page's scripts get to set properties first.
    const render = (): void => queueMicrotask(() => epoch === this.epoch && this.isConnected && this.render());
    if (document.readyState === "loading") document.addEventListener("DOMContentLoaded", render);
    else render();
  }

  protected render(): void {
    const labels = { ...defaultLabels, ...this.labels };
    labels.heading = this.getAttribute("heading") ?? labels.heading;
    labels.searchPlaceholder = this.getAttribute("placeholder") ?? labels.searchPlaceholder;
    if (this.publicKey()) labels.signedOut = labels.gone; // a visitor has no session
    const server = this.getAttribute("server")?.replace(/\/$/, "") ?? home;
    const changeUser = (): void => {
      this.panel?.stop();
      this.panel?.root.replaceWith(this.newPanel(api, labels));
      this.panel?.focus();
    };
    const api: Api = new Api(server, () => this.fetchToken(), changeUser);
    const layout = this.getAttribute("layout");
    if (layout !== "floating" && layout !== "dialog") {
      fill(this.shadow, element("div", { className: "root inline" }, this.newPanel(api, labels)));
      return;
    }
    this.dialog = modal(
      "panel",
      labels.heading,
      titleBar(labels.heading, labels, () => this.dialog?.close()),
    );
    this.dialog.append(this.newPanel(api, labels));
    const launcher =
      layout === "floating"
        ? button("launcher primary", () => this.open(), icon("chat"), labels.open)
        : button("trigger", () => this.open(), icon("search"), labels.search, shortcutHint());
    launcher.part.add("launcher");
    fill(this.shadow, element("div", { className: `root ${layout}` }, launcher, this.dialog));
  }

  private async fetchToken(): Promise<string> {
    const [key, url] = [this.publicKey(), this.getAttribute("token-url")];
    const token = key ?? (await (this.getToken?.() ?? (url && tokenFrom(url))));
    if (!token?.startsWith(key ? publicKeyPrefix : "grns_")) {
      throw new Error(
        "Set key to a public key (grnp_…), or have token-url or getToken provide a scoped token (grns_…). Never send an API key to a browser.",
      );
    }
    return token;
  }

  private newPanel(api: Api, labels: Labels): HTMLElement {
    this.panel = new Panel(
      {
        api,
        labels,
        wantsBriefHits: () => this.getAttribute("hits") === "brief",
        view: (hit) => this.view(api, labels, hit),
        close: () => this.dialog?.close(),
        mayOpen: (detail) =>
          this.dispatchEvent(new CustomEvent("granary-open", { detail, bubbles: true, cancelable: true })),
      },
      {
        mode: this.getAttribute("mode"),
        knowledgeBase: this.getAttribute("kb"),
        filter: () => this.getAttribute("filter") ?? "",
        key: this.publicKey(),
        saved: this.saved(),
      },
    );
    this.panel.root.part.toggle("panel", !this.dialog);
    return this.panel.root;
  }

  /** A hit without a document is a count or a list that the server made for the answer. */
  private view(api: Api, labels: Labels, hit: Hit): void {
    const close = (): void => dialog.close();
    const text = element("div", { className: "scroll prose lines", tabIndex: 0 }, hit.text);
    const viewer = hit.document
      ? new Viewer(api, labels, hit, { rendersPdf: this.rendersPdf, onClose: close })
      : undefined;
    const content =
      viewer?.root ?? element("div", { className: "viewer" }, titleBar(hit.displayName ?? "", labels, close), text);
    const dialog = modal("sheet", labels.source, content);
    dialog.onclose = () => {
      dialog.remove();
      viewer?.close();
    };
    this.shadow.firstElementChild?.append(dialog);
    dialog.showModal();
  }
}

function titleBar(title: string, labels: Labels, close: () => void): HTMLElement {
  const name = element("b", { className: "name" }, title);
  return element("div", { className: "bar" }, name, iconButton("close", labels.close, close));
}
