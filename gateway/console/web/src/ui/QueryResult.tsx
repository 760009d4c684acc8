import { errorOf } from "@granary/errors";
import { Alert, Button, Group, Loader, Paper, Text } from "@mantine/core";
import type { ReactNode } from "react";

interface Read<T> {
  data: T | undefined;
  error: unknown;
  refetch(): unknown;
}

/** Renders a query's data, a spinner or its error. Stale data stays visible below an error. */
export function QueryResult<T>({ of, children }: { of: Read<T>; children: (data: T) => ReactNode }): ReactNode {
  return (
    <>
      <ErrorAlert error={of.error} retry={() => of.refetch()} />
      {of.data === undefined ? !of.error && <Spinner /> : children(of.data)}
    </>
  );
}

export function Spinner(): ReactNode {
  return (
    <Group justify="center" p="xl" role="status" aria-label="Loading">
      <Loader size="sm" />
    </Group>
  );
}

/** Shows an error with the server's message, or nothing if there is no error. */
export function ErrorAlert({ error, retry }: { error: unknown; retry?: () => void }): ReactNode {
  if (!error) {
    return null;
  }
  const { message, reason, requestId } = errorOf(error);
  return (
    <Alert color="red">
      <Text size="sm" className="written">
        {message.replace(`${reason}: `, "")}
      </Text>
      {requestId && (
        <Text size="xs" c="dimmed">
          {reason} · request {requestId}
        </Text>
      )}
      {retry && (
        <Button size="xs" variant="default" mt="xs" onClick={retry}>
          Try again
        </Button>
      )}
    </Alert>
  );
}

/** The empty state of a list or page, with a hint at what to do. */
export function EmptyState({ title, children }: { title: string; children?: ReactNode }): ReactNode {
  return (
    <Paper p="xl" ta="center">
      <Text fw={600}>{title}</Text>
      <Text component="div" size="sm" c="dimmed">
        {children}
      </Text>
    </Paper>
  );
}
