import { useUrlParams } from "./urlParams";

interface DialogState {
  /** The name of the open dialog. `about` is the id of its subject. */
  dialog: string | null;
  about: string;
  open(dialog: string, about?: string): void;
  close(): void;
}

/** Keeps the open dialog in the URL. Closing replaces the history entry, so Back does not reopen it. */
export function useDialog(): DialogState {
  const [address, change] = useUrlParams();
  return {
    dialog: address.get("dialog"),
    about: address.get("about") ?? "",
    open: (dialog, about) => change({ dialog, about }),
    close: () => change({ dialog: "", about: "" }, { replace: true }),
  };
}

/** Returns the present values of the form that a field belongs to. */
export function formDataOf(field: EventTarget): FormData {
  return new FormData((field as HTMLInputElement).form ?? undefined);
}

/** Returns the trimmed value of a form field. */
export function fieldValue(form: FormData, name: string): string {
  return String(form.get(name) ?? "").trim();
}

/** Returns the trimmed, non-blank lines of a text. */
export function lines(text: string): string[] {
  return text.split("\n").flatMap((line) => line.trim() || []);
}
