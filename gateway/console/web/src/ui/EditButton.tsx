import { CloseButton } from "@mantine/core";
import type { ReactNode, Ref } from "react";

const pencil = (
  <svg width="16" height="16" viewBox="0 0 16 16" fill="none" stroke="currentColor" aria-hidden="true">
    <path d="M2.5 13.5v-3l8-8 3 3-8 8zM8.5 4.5l3 3" strokeLinejoin="round" strokeWidth="1.2" />
  </svg>
);

interface Props {
  label: string;
  onClick(): void;
  ref?: Ref<HTMLButtonElement>;
}

/** A pencil, in the style of the button that deletes. */
export function EditButton({ label, ...props }: Props): ReactNode {
  return <CloseButton size="lg" icon={pencil} aria-label={label} title={label} {...props} />;
}
