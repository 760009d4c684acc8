import { useAddress } from "./address";

interface Asked {
  /** The dialog that is open, and what it is about. */
  dialog: string | null;
  about: string;
  open(dialog: string, about?: string): void;
  close(): void;
}

/** The dialog that the address asks for. Going back does not open one again that was closed. */
export function useAsked(): Asked {
  const [address, change] = useAddress();
  return {
    dialog: address.get("dialog"),
    about: address.get("about") ?? "",
    open: (dialog, about) => change({ dialog, about }),
    close: () => change({ dialog: "", about: "" }, { replace: true }),
  };
}

/** What was typed into a field of a form. */
export function typed(form: FormData, name: string): string {
  return String(form.get(name) ?? "").trim();
}

/** The lines of a text that are not blank. */
export function lines(text: string): string[] {
  return text.split("\n").flatMap((line) => line.trim() || []);
}
