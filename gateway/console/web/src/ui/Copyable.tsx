import { Button, Code, Group, Stack, Text } from "@mantine/core";
import { type ReactNode, useRef, useState } from "react";

/** Text for another program, with a button "Copy <label>". */
export function Copyable({ label, text }: { label: string; text: string }): ReactNode {
  const block = useRef<HTMLElement>(null);
  const [copied, setCopied] = useState<string>();
  async function copy(): Promise<void> {
    try {
      await navigator.clipboard.writeText(text);
      setCopied(text);
    } catch {
      // Pages without TLS have no clipboard of their own.
      getSelection()?.selectAllChildren(block.current as HTMLElement);
      setCopied(document.execCommand("copy") ? text : undefined);
    }
  }
  return (
    <Stack gap={4}>
      <Group justify="space-between" wrap="nowrap">
        <Text size="sm" fw={600}>
          {label}
        </Text>
        <Button
          size="compact-sm"
          variant="light"
          flex="none"
          aria-label={`Copy ${label}`}
          onClick={copy}
          onBlur={() => setCopied(undefined)}
        >
          <span aria-live="polite">{copied === text ? "Copied" : "Copy"}</span>
        </Button>
      </Group>
      <Code block ref={block} className="written">
        {text}
      </Code>
    </Stack>
  );
}
