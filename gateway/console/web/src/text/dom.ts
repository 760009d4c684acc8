export type Child = Node | string | false | undefined;

/** Creates an element. Strings become text nodes, so nothing that a user or a model wrote is parsed as HTML. */
export function element<K extends keyof HTMLElementTagNameMap>(
  tag: K,
  properties: Partial<HTMLElementTagNameMap[K]> = {},
  ...children: Child[]
): HTMLElementTagNameMap[K] {
  const node = Object.assign(document.createElement(tag), properties);
  fill(node, ...children);
  return node;
}

/** Replaces the children of a node. */
export function fill(node: ParentNode, ...children: Child[]): void {
  node.replaceChildren(...children.flatMap((child) => child || []));
}

/** Returns the address if it is a web page's. Others, such as javascript: and file:, must not become links. */
export function webAddress(address = ""): string | undefined {
  return /^https?:\/\/\S+$/i.test(address) ? address : undefined;
}

/** Creates a link that opens in a new tab and does not reveal the current page. */
export function externalLink(href: string, ...children: Child[]): HTMLAnchorElement {
  return element("a", { href, target: "_blank", rel: "noopener noreferrer" }, ...children);
}

/** Puts text on the clipboard, and reports whether that worked. */
export async function copyText(text: string): Promise<boolean> {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    // Pages without TLS have no Clipboard API.
    const write = (event: ClipboardEvent): void => {
      event.clipboardData?.setData("text/plain", text);
      event.preventDefault();
    };
    document.addEventListener("copy", write);
    const copied = document.execCommand("copy");
    document.removeEventListener("copy", write);
    return copied;
  }
}

/** Reports whether the window is too narrow to read a page of a PDF that is fitted to it. */
export function isPhone(): boolean {
  return matchMedia("(max-width: 600px)").matches;
}
