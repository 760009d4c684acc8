import { Button, Group, Text } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { count } from "../../ui/format";
import { useUrlParams } from "../../ui/urlParams";
import { actions } from "./actions";
import { BulkDialog } from "./BulkDialog";
import { useFilter } from "./filter";
import type { Rows } from "./rows";
import { maxMarked, type Selection } from "./selection";

/** The toolbar above the list, with the size of the selection, its bulk actions and their result. */
export function BulkActions({ kb, rows, selection }: { kb: string; rows: Rows; selection: Selection }): ReactNode {
  const [address, change] = useUrlParams();
  const [outcome, setOutcome] = useState({ list: "", text: "" });
  // The previous filter's rows stay visible while loading. No dialog may open for those.
  const current = useFilter().key === rows.filter.key;
  const asked = current && actions.find(({ id }) => id === address.get("do"));
  const told = outcome.list === rows.filter.key && outcome.text;
  return (
    <>
      <Group gap={6} mih={rows.total ? 30 : 0} my={-6}>
        <Text size="sm" mr="auto" role="status" c={selection.size || told ? undefined : "dimmed"}>
          {selection.size
            ? `${count(selection.size)} selected`
            : told ||
              (rows.total > 0 && "Select documents to retry, cancel or delete them, or to edit their metadata.")}
          {selection.marked.length >= maxMarked && ". To select more, filter the list and use Select all."}
        </Text>
        {selection.size > 0 && (
          <Group gap={6}>
            {actions.map(({ id, label, danger }) => (
              <Button
                key={id}
                size="xs"
                variant="default"
                c={danger && "red"}
                onClick={() => change({ do: id }, { replace: true })}
              >
                {label}
              </Button>
            ))}
            <Button size="xs" variant="subtle" onClick={() => selection.setAll(false)}>
              Clear selection
            </Button>
          </Group>
        )}
      </Group>
      {asked && (selection.all || selection.size > 0) && (
        <BulkDialog
          kb={kb}
          action={asked}
          rows={rows}
          selection={selection}
          onClose={() => change({ do: "" }, { replace: true })}
          onDone={(text) => {
            setOutcome({ list: rows.filter.key, text });
            selection.setAll(false);
          }}
        />
      )}
    </>
  );
}
