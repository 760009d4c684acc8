import { Button, Group, Text, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import type { UsageFigures } from "@v1/cluster_pb";
import type { ReactNode } from "react";
import { type Columns, DataTable, Subtext } from "./DataTable";
import { bytes, count } from "./format";
import { ErrorAlert } from "./QueryResult";
import { saveFile } from "./saveFile";
import { UrlForm } from "./UrlForm";
import { useUrlParams } from "./urlParams";

export interface Period {
  startDate: string;
  endDate: string;
}

/** Returns the period in the URL. By default it is the current month so far, in UTC. */
export function usePeriod(): Period {
  const [address] = useUrlParams();
  const endDate = address.get("to") ?? new Date().toISOString().slice(0, 10);
  return { startDate: address.get("from") ?? `${endDate.slice(0, 7)}-01`, endDate };
}

/** Chooses the period, and downloads its report. */
export function PeriodForm({ name, fetchCsv }: { name: string; fetchCsv(period: Period): Promise<string> }): ReactNode {
  const [, change] = useUrlParams();
  const { startDate, endDate } = usePeriod();
  const download = useMutation({
    mutationFn: async (period: Period) =>
      saveFile(`${name}-${period.startDate}-${period.endDate}.csv`, await fetchCsv(period)),
  });

  function show(form: FormData): Period {
    const period = { startDate: String(form.get("from")), endDate: String(form.get("to")) };
    change({ from: period.startDate, to: period.endDate, page: "" });
    return period;
  }

  return (
    <>
      <UrlForm onSubmit={show}>
        <Group gap="xs" align="end">
          <TextInput type="date" name="from" label="First day" defaultValue={startDate} required withAsterisk={false} />
          <TextInput type="date" name="to" label="Last day" defaultValue={endDate} required withAsterisk={false} />
          <Button type="submit" variant="default">
            Show
          </Button>
          {/* It submits the form too, so that the file has the dates that were just typed. */}
          <Button
            type="submit"
            variant="default"
            loading={download.isPending}
            formAction={(form) => download.mutate(show(form))}
          >
            Download CSV
          </Button>
        </Group>
      </UrlForm>
      <ErrorAlert error={download.error} />
    </>
  );
}

function tokens(input: bigint, output: bigint, estimated: bigint): ReactNode {
  return (
    <>
      {count(input + output)}
      {input + output > 0 && (
        <Subtext>
          {count(input)} in, {count(output)} out
        </Subtext>
      )}
      {estimated > 0 && <Subtext>and about {count(estimated)} unreported</Subtext>}
    </>
  );
}

const figures: Columns<UsageFigures> = {
  "Served calls": (row) => (
    <>
      {count(row.servedCalls)}
      {row.refusedCalls > 0 && <Subtext>and {count(row.refusedCalls)} refused</Subtext>}
    </>
  ),
  Answers: (row) => count(row.answers),
  "LLM tokens": (row) => tokens(row.llmInputTokens, row.llmOutputTokens, row.llmEstimatedTokens),
  "Own LLM tokens": (row) => tokens(row.ownLlmInputTokens, row.ownLlmOutputTokens, row.ownLlmEstimatedTokens),
  "Embedded chunks": (row) => count(row.embeddedChunks),
  Transcribed: (row) => `${row.transcribedMinutes.toFixed(1)} min`,
  Storage: (row) => bytes(row.storageBytes),
};

interface TableProps {
  label: string;
  /** The heading of the first column, and its cell. */
  heading: string;
  nameOf(row: UsageFigures): ReactNode;
  rows: UsageFigures[];
  children?: ReactNode;
}

export function UsageTable({ heading, nameOf, ...table }: TableProps): ReactNode {
  return (
    <DataTable {...table} keyOf={(row) => `${table.rows.indexOf(row)}`} columns={{ [heading]: nameOf, ...figures }} />
  );
}

/** The total of a period, and then its days, newest first. Days on which nothing happened are left out. */
export function UsageByDay({ days, total }: { days: UsageFigures[]; total?: UsageFigures }): ReactNode {
  const active = days.filter((day, i) => hasActivity(day) || day.storageBytes !== (days[i - 1]?.storageBytes ?? 0n));
  return (
    <>
      <UsageTable
        label="Usage by day"
        heading="Day"
        nameOf={(row) => (row === total ? <b>Total</b> : row.date)}
        rows={[...(total ? [total] : []), ...active.reverse()]}
      />
      {active.length < days.length && (
        <Text size="xs" c="dimmed">
          Days without activity are not listed. The CSV file has all days, with their storage.
        </Text>
      )}
    </>
  );
}

function hasActivity(day: UsageFigures): boolean {
  const llm = day.llmInputTokens + day.llmEstimatedTokens + day.ownLlmInputTokens + day.ownLlmEstimatedTokens;
  return day.calls + day.answers + day.embeddedChunks + llm > 0 || day.transcribedMinutes > 0;
}
