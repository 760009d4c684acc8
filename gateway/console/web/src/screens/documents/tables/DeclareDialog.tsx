import { Checkbox, Fieldset, Group, NativeSelect, SimpleGrid, Text, Textarea, TextInput } from "@mantine/core";
import { DocumentService } from "@v1/document_pb";
import { SearchService } from "@v1/search_pb";
import type { Table, TableDeclaration } from "@v1/table_pb";
import type { ReactNode } from "react";
import { useCallMutation } from "../../../api/calls";
import { Dialog } from "../../../ui/Dialog";

const { declareTable, listTableDeclarations } = DocumentService.method;

const types = [
  { value: "", label: "Automatic" },
  { value: "text", label: "Text" },
  { value: "number", label: "Number" },
  { value: "number:point", label: "Number (1,234.5)" },
  { value: "number:comma", label: "Number (1.234,5)" },
  { value: "fraction", label: "Fraction (15% is 0.15)" },
  { value: "date", label: "Date" },
  { value: "date:dmy", label: "Date (day first)" },
  { value: "date:mdy", label: "Date (month first)" },
  { value: "date:ymd", label: "Date (year first)" },
];

/** The columns that are not in the file. */
const derivedColumns = ["_id", "_title", "_date", "_section"];

interface Props {
  kb: string;
  table: Table;
  declaration?: TableDeclaration;
  onSaved(outcome: string): void;
  onClose(): void;
}

export function DeclareDialog({ kb, table, declaration: was, onSaved, onClose }: Props): ReactNode {
  const declare = useCallMutation(declareTable, listTableDeclarations, SearchService.method.listTables);

  // A declaration may spell a column in another case, or name one that the file no longer has.
  const typed = Object.keys(was?.columnTypes ?? {});
  const asDeclared = (name: string) => typed.find((other) => other.toLowerCase() === name.toLowerCase()) ?? name;
  const own = table.columns.map(({ name }) => asDeclared(name)).filter((name) => !derivedColumns.includes(name));
  const columns = [...new Set([...own, ...typed])];

  function save(form: FormData): void {
    const chosen = form.getAll("type").map((type, i) => [columns[i], type]);
    const declaration = {
      table: table.name,
      headerRow: Number(form.get("headerRow")),
      headerRowCount: Number(form.get("headerRowCount")),
      noHeader: form.has("noHeader"),
      columnTypes: Object.fromEntries(chosen.filter(([, type]) => type)),
      totals: String(form.get("totals"))
        .split("\n")
        .map((line) => line.trim())
        .filter(Boolean),
      footerRowCount: Number(form.get("footerRowCount")),
      noTotals: form.has("noTotals"),
    };
    declare.mutate(
      { knowledgeBase: kb, declaration },
      {
        onSuccess({ notes }) {
          onSaved(["Saved.", ...notes].join(" "));
          onClose();
        },
      },
    );
  }

  const numberField = (name: "headerRow" | "headerRowCount" | "footerRowCount", label: string) => (
    <TextInput type="number" min={0} name={name} label={label} defaultValue={was?.[name] || ""} />
  );
  return (
    <Dialog title={`Declare ${table.name}`} action="Save" change={declare} onSubmit={save} onClose={onClose}>
      <Text size="sm">Queries and imports obey this, also for later versions. What you leave empty is guessed.</Text>
      <Group grow align="end">
        {numberField("headerRow", "Header begins in row")}
        {numberField("headerRowCount", "Rows of the header")}
      </Group>
      <Checkbox name="noHeader" label="There is no header" defaultChecked={was?.noHeader} />

      <Textarea
        name="totals"
        label="Texts of the total rows"
        description="One on each line, such as World, Total* or Region=All."
        defaultValue={was?.totals.join("\n")}
      />
      {numberField("footerRowCount", "Total rows at the end")}
      <Checkbox name="noTotals" label="No row is a total" defaultChecked={was?.noTotals} />

      <Fieldset legend="Types of columns" p="sm">
        <SimpleGrid cols={2} spacing="xs">
          {columns.map((name) => (
            <NativeSelect key={name} name="type" label={name} data={types} defaultValue={was?.columnTypes[name]} />
          ))}
        </SimpleGrid>
      </Fieldset>
    </Dialog>
  );
}
