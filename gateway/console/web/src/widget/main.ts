import { element, fill } from "../text/dom";
import { Api } from "./api";
import { defaultLabels } from "./labels";
import { Viewer } from "./viewer";
import { attachStyledShadow, home, Widget } from "./widget";

/** The page /viewer. The fragment has the citation and its token, so that neither reaches a server's log. */
class ViewerPage extends HTMLElement {
  private readonly shadow = attachStyledShadow(this);
  private viewer?: Viewer;

  connectedCallback(): void {
    addEventListener("hashchange", () => this.render());
    this.render();
  }

  private render(): void {
    const {
      token = "",
      document = "",
      version,
      from,
      to,
      page,
    } = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
    const labels = { ...defaultLabels, signedOut: "This link has expired. Ask your question again to get a new one." };
    const citation = { document, version, start: from, end: to, page: Number(page) };
    this.viewer?.close();
    this.viewer = new Viewer(new Api(home, async () => token), labels, citation, { rendersPdf: true });
    fill(
      this.shadow,
      element(
        "div",
        { className: "root page" },
        element("h1", { className: "unseen" }, labels.source),
        this.viewer.root,
      ),
    );
  }
}

/** The page /share/KEY: the widget of a public key, below the name of its knowledge base. */
class SharePage extends Widget {
  protected readonly rendersPdf = true;

  connectedCallback(): void {
    this.setAttribute("key", location.pathname.split("/").at(-1) ?? "");
    this.setAttribute("hits", "brief");
    super.connectedCallback();
  }

  protected render(): void {
    super.render();
    const title = element("h1", { dir: "auto" }, defaultLabels.heading);
    fill(this.shadow, element("div", { className: "root inline page shared" }, title, this.panel?.root));
    this.open();
    void this.panel?.loadAssistant().then(({ displayName }) => {
      if (displayName) document.title = title.textContent = displayName;
    });
  }
}

if (!customElements.get("granary-widget")) {
  customElements.define("granary-widget", Widget);
  customElements.define("granary-viewer-page", ViewerPage);
  customElements.define("granary-share-page", SharePage);
}
