import { Group, Stack, Text, Title } from "@mantine/core";
import { useDocumentTitle } from "@mantine/hooks";
import type { ReactNode } from "react";

interface Props {
  title: string;
  about?: ReactNode;
  actions?: ReactNode;
  children?: ReactNode;
}

/** A screen with its heading. */
export function Page({ children, ...head }: Props): ReactNode {
  useDocumentTitle(`${head.title} · Granary`);
  return (
    <Stack>
      <Head order={1} {...head} />
      {children}
    </Stack>
  );
}

/** A part of a screen. */
export function Section({ children, ...head }: Props): ReactNode {
  return (
    <Stack component="section" aria-label={head.title} gap="sm" miw={0}>
      <Head order={2} {...head} />
      {children}
    </Stack>
  );
}

function Head({ order, title, about, actions }: Props & { order: 1 | 2 }): ReactNode {
  return (
    <Group justify="space-between" gap="xs">
      <div className="written">
        <Title order={order}>{title}</Title>
        {about && (
          <Text component="div" size="sm" c="dimmed">
            {about}
          </Text>
        )}
      </div>
      {actions && <Group gap="xs">{actions}</Group>}
    </Group>
  );
}
