import { Alert, Button, Group, Stack, Text, TextInput, Title } from "@mantine/core";
import { DocumentService } from "@v1/document_pb";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import { SearchService } from "@v1/search_pb";
import type { Table, TableColumn } from "@v1/table_pb";
import { type ReactNode, useState } from "react";
import { Link } from "wouter";
import { useHasRole } from "../../../api/caller";
import { useCallQuery } from "../../../api/calls";
import { DataTable, RowAction } from "../../../ui/DataTable";
import { count } from "../../../ui/format";
import { EmptyState, ErrorAlert, QueryResult } from "../../../ui/QueryResult";
import { useUrlParams } from "../../../ui/urlParams";
import { DeclareDialog } from "./DeclareDialog";

/** The table with a row for each document, which has nothing to declare. */
const allDocuments = "documents";

/** Shows how spreadsheets and records are read as tables, and lets editors correct that. */
export default function Tables({ kb, base }: { kb: string; base: KnowledgeBase }): ReactNode {
  const [address, change] = useUrlParams();
  const table = address.get("table") ?? "";
  const mayEdit = useHasRole("editor", base);
  const read = useCallQuery(SearchService.method.listTables, { knowledgeBase: kb, table });
  const declared = useCallQuery(
    DocumentService.method.listTableDeclarations,
    { knowledgeBase: kb },
    { enabled: mayEdit },
  );
  const [edited, setEdited] = useState<Table>();
  const [outcome, setOutcome] = useState("");

  // A file and its records share a declaration, although the later of them has a number in its name.
  const declarationOf = ({ name }: Table) =>
    declared.data?.declarations.findLast((d) => [name, name.replace(/ \(\d+\)$/, "")].includes(d.table));

  return (
    <>
      <Group justify="space-between">
        <TextInput
          key={table}
          aria-label="Find a table by name"
          placeholder="Find a table by name"
          defaultValue={table}
          onKeyDown={(event) => event.key === "Enter" && change({ table: event.currentTarget.value })}
        />
        <Button variant="default" component={Link} to={`/kbs/${kb}/documents`}>
          Back to documents
        </Button>
      </Group>
      <ErrorAlert error={declared.error} />
      {outcome && (
        <Text size="sm" role="status">
          {outcome}
        </Text>
      )}

      <QueryResult of={read}>
        {({ tables, otherTables, notes, warnings }) => (
          <>
            {notes.map((note) =>
              warnings.includes(note) ? (
                <Alert key={note} color="yellow" className="written">
                  {note}
                </Alert>
              ) : (
                <Text key={note} size="sm" c="dimmed" className="written">
                  {note}
                </Text>
              ),
            )}
            {tables.map((t) => (
              <Stack key={t.name} gap="xs">
                <Group justify="space-between">
                  <Title order={2} size="h5" className="written">
                    {t.name} ({count(Number(t.rowCount), "row")})
                  </Title>
                  {declared.data && t.name !== allDocuments && (
                    <RowAction
                      verb={declarationOf(t) ? "Edit declaration" : "Declare"}
                      of={t.name}
                      onClick={() => setEdited(t)}
                    />
                  )}
                </Group>
                <DataTable
                  label={`Columns of ${t.name}`}
                  rows={t.columns}
                  keyOf={(c) => c.name}
                  columns={{ Column: (c) => c.name, Type: (c) => `${c.type} ${c.unit}`, Values: valuesOf }}
                />
              </Stack>
            ))}
            {!tables.length && (
              <EmptyState title="No tables">Add a CSV file or a workbook, or import records.</EmptyState>
            )}
            <Group gap="xs">
              {otherTables
                .filter((name) => name !== allDocuments)
                .map((name) => (
                  <Button key={name} size="xs" variant="default" onClick={() => change({ table: name })}>
                    {name}
                  </Button>
                ))}
            </Group>
          </>
        )}
      </QueryResult>

      {edited && (
        <DeclareDialog
          kb={kb}
          table={edited}
          declaration={declarationOf(edited)}
          onSaved={setOutcome}
          onClose={() => setEdited(undefined)}
        />
      )}
    </>
  );
}

function valuesOf({ min, max, sum, values }: TableColumn): string {
  return [min && `${min} to ${max}`, sum && `sum ${sum}`, ...values.map(({ value }) => value)]
    .filter(Boolean)
    .join(", ");
}
