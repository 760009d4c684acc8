import { type ReactNode, useEffect, useRef } from "react";
import { useUrlParams } from "./urlParams";

/** A form whose default values come from the URL. It resets when the URL changes. */
export function UrlForm({ onSubmit, children }: { onSubmit(form: FormData): void; children: ReactNode }): ReactNode {
  const form = useRef<HTMLFormElement>(null);
  const query = String(useUrlParams()[0]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: a key would do the same, but lose the focus
  useEffect(() => form.current?.reset(), [query]);
  return (
    <form ref={form} action={onSubmit}>
      {children}
    </form>
  );
}
