import "./records.css";
import { Button, Group, Paper, Text, VisuallyHidden } from "@mantine/core";
import type { ReactNode } from "react";
import { useUrlParams } from "./urlParams";

/** The cell renderers, by column heading. */
export type Columns<T> = Record<string, (row: T) => ReactNode>;

interface Props<T> {
  label: string;
  rows: T[];
  keyOf(row: T): string;
  columns: Columns<T>;
  actions?: false | ((row: T) => ReactNode);
  /** Shown when there are no rows. */
  children?: ReactNode;
}

/** A short table. On a phone each row is a block, with the headings beside its values. */
export function DataTable<T>({ label, rows, keyOf, columns, actions, children }: Props<T>): ReactNode {
  if (rows.length === 0) {
    return children;
  }
  return (
    <Paper>
      <table className="records" aria-label={label}>
        <thead>
          <tr>
            {Object.keys(columns).map((heading) => (
              <th key={heading}>{heading}</th>
            ))}
            {actions && (
              <th>
                <VisuallyHidden>Actions</VisuallyHidden>
              </th>
            )}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)}>
              {Object.entries(columns).map(([heading, cell]) => (
                <td key={heading} data-heading={heading}>
                  <div>{cell(row)}</div>
                </td>
              ))}
              {actions && (
                <td>
                  <Group gap="xs" justify="end" wrap="nowrap">
                    {actions(row)}
                  </Group>
                </td>
              )}
            </tr>
          ))}
        </tbody>
      </table>
    </Paper>
  );
}

/** The second line of a cell. */
export function Subtext({ children }: { children: ReactNode }): ReactNode {
  return (
    <Text size="xs" c="dimmed">
      {children}
    </Text>
  );
}

interface ActionProps {
  verb: string;
  /** The row's name, which lets screen reader users tell the buttons apart. */
  of: string;
  busy?: boolean;
  onClick(): void;
}

export function RowAction({ verb, of, busy, onClick }: ActionProps): ReactNode {
  return (
    <Button size="xs" variant="default" flex="none" aria-label={`${verb}: ${of}`} loading={busy} onClick={onClick}>
      {verb}
    </Button>
  );
}

/** Returns the page token in the URL. */
export function usePageToken(): string {
  return useUrlParams()[0].get("page") ?? "";
}

export function Pager({ next }: { next?: string }): ReactNode {
  const [address, change] = useUrlParams();
  if (!next && !address.has("page")) {
    return null;
  }
  return (
    <Group gap="xs" justify="end">
      <Button variant="default" disabled={!address.has("page")} onClick={() => change({ page: "" })}>
        First page
      </Button>
      <Button variant="default" disabled={!next} onClick={() => change({ page: next })}>
        Next page
      </Button>
    </Group>
  );
}
