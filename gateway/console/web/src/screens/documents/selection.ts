import { useUrlParams } from "../../ui/urlParams";

/** Marked ids are stored in the URL, whose length proxies limit. */
export const maxMarked = 100;
export const nothingSelected = { all: undefined, marked: undefined, do: undefined };

/** Either the marked documents, or all that match the filter but the marked ones. */
export interface Selection {
  all: boolean;
  marked: string[];
  size: number;
  has(id: string): boolean;
  mayToggle(id: string): boolean;
  toggle(id: string): void;
  setAll(all: boolean): void;
}

export function useSelection(total: number): Selection {
  const [address, change] = useUrlParams();
  const all = address.has("all");
  const marked = (address.get("marked") ?? "").split(" ").filter(Boolean);
  return {
    all,
    marked,
    size: all ? Math.max(0, total - marked.length) : marked.length,
    has: (id) => all !== marked.includes(id),
    mayToggle: (id) => marked.length < maxMarked || marked.includes(id),
    toggle(id) {
      const next = marked.includes(id) ? marked.filter((other) => other !== id) : [...marked, id];
      change({ marked: next.join(" ") }, { replace: true });
    },
    setAll: (on) => change({ ...nothingSelected, all: on ? 1 : undefined }, { replace: true }),
  };
}
