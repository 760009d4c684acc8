import { CloseButton, Group } from "@mantine/core";
import type { ReactNode } from "react";

interface Props {
  names: string[];
  /** Unset once the question has been sent. */
  onRemove?(index: number): void;
}

/** The files of a question. */
export function AttachedFiles({ names, onRemove }: Props): ReactNode {
  if (names.length === 0) return null;

  return (
    <Group component="ul" aria-label="Attachments" gap={4} m={0} p={0} w="100%" justify={onRemove ? "start" : "end"}>
      {names.map((name, i) => (
        <li key={String(i)} className="chat-file">
          <bdi title={name}>{name}</bdi>
          {onRemove && <CloseButton aria-label={`Remove ${name}`} onClick={() => onRemove(i)} />}
        </li>
      ))}
    </Group>
  );
}
