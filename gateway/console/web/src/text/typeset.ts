import temml from "temml";
import styles from "temml/dist/Temml-Local.css?raw";

const sheet = new CSSStyleSheet();
sheet.replaceSync(styles.replace(/@font-face\s*{[^}]*}/, "")); // the system's math font is enough

/** Shows LaTeX as MathML in place of an element's text. It throws if the formula is invalid. */
export function typeset(host: HTMLElement, tex: string, displayMode: boolean): void {
  const math = document.createElement("span");
  temml.render(tex, math, { displayMode, throwOnError: true, trust: false, maxSize: [20, 200] });
  const shadow = host.attachShadow({ mode: "open" });
  shadow.adoptedStyleSheets = [sheet];
  shadow.append(math);
}
