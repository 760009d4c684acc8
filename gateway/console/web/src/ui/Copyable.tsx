import { Button, type ButtonProps, Code, Group, Stack, Text } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { copyText } from "../text/dom";

interface Props {
  label: string;
  text: string;
}

/** A code block with a copy button. */
export function Copyable({ label, text }: Props): ReactNode {
  return (
    <Stack gap={4}>
      <Group justify="space-between" wrap="nowrap">
        <Text size="sm" fw={600}>
          {label}
        </Text>
        <CopyButton label={label} text={text} size="compact-sm" variant="light" />
      </Group>
      <Code block className="written">
        {text}
      </Code>
    </Stack>
  );
}

/** The button "Copy <label>". */
export function CopyButton({ label, text, ...look }: Props & ButtonProps): ReactNode {
  const [copied, setCopied] = useState<string>();
  return (
    <Button
      {...look}
      flex="none"
      aria-label={`Copy ${label}`}
      onClick={async () => setCopied((await copyText(text)) ? text : undefined)}
      onBlur={() => setCopied(undefined)}
    >
      <span aria-live="polite">{copied === text ? "Copied" : "Copy"}</span>
    </Button>
  );
}
