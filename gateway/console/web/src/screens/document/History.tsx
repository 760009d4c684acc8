import { Badge, Group, Paper, Stack, Table, Text } from "@mantine/core";
import { type Document, DocumentState } from "@v1/document_pb";
import { EventService } from "@v1/event_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../api/calls";
import { count, formatDuration } from "../../ui/format";
import { Section } from "../../ui/Page";
import { QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { StateBadge } from "../../ui/StateBadge";
import { describeError, msOf, type Stage, type Version, versionsOf } from "./stages";

export function History({ document }: { document: Document }): ReactNode {
  const read = useCallQuery(EventService.method.listDocumentEvents, { name: document.name });
  return (
    <QueryResult of={read}>
      {({ events, truncated }) => (
        <Stack>
          {versionsOf(events).map((version) => (
            <VersionCard key={version.number} version={version} document={document} />
          ))}
          {truncated && (
            <Text size="sm" c="dimmed">
              Older events are not shown. The knowledge base's event stream has the full history.
            </Text>
          )}
        </Stack>
      )}
    </QueryResult>
  );
}

function VersionCard({ version, document }: { version: Version; document: Document }): ReactNode {
  const { number, added, last, tries, stages } = version;
  const searched = number === document.searchableVersion;
  const facts = [
    tries && count(tries, "attempt"),
    last.details.chunks && count(Number(last.details.chunks), "chunk"),
    last.type === "document.unchanged" && "text unchanged",
  ].filter(Boolean);
  const about = (
    <>
      {added ? (
        <>
          Added <RelativeTime time={added.time} /> by {added.principal}
        </>
      ) : (
        <>
          Updated <RelativeTime time={last.time} />
        </>
      )}
      {facts.map((fact) => ` · ${fact}`).join("")}
    </>
  );
  const badges = (
    <Group gap="xs">
      {searched && <Badge color="blue">searchable</Badge>}
      {searched || number >= document.version ? (
        <StateBadge state={DocumentState[last.state]} />
      ) : (
        <Badge color="gray">replaced</Badge>
      )}
    </Group>
  );
  return (
    <Paper p="md">
      <Section title={`Version ${number}`} about={about} actions={badges}>
        {stages.length > 0 && <Stages stages={stages} />}
      </Section>
    </Paper>
  );
}

function Stages({ stages }: { stages: Stage[] }): ReactNode {
  const start = Math.min(...stages.map(({ begin }) => msOf(begin)));
  const total = stages.reduce((sum, { ms = 0 }) => sum + ms, 0) || 1;
  const share = (ms = 0): string => `${(100 * ms) / total}%`;
  return (
    <Table layout="fixed" horizontalSpacing={4}>
      <Table.Thead>
        <Table.Tr>
          <Table.Th>Stage</Table.Th>
          <Table.Th w={68}>Attempt</Table.Th>
          <Table.Th w={76}>Started</Table.Th>
          <Table.Th w={72} ta="right">
            Duration
          </Table.Th>
          <Table.Td w="35%" visibleFrom="sm" aria-hidden />
        </Table.Tr>
      </Table.Thead>
      <Table.Tbody>
        {stages.map(({ name, begin, end, ms, attempt }) => (
          <Table.Tr key={begin.revision}>
            <Table.Td>
              {name}
              {end?.error && (
                <Text size="sm" c="red" className="written">
                  {describeError(end.error)}
                </Text>
              )}
            </Table.Td>
            <Table.Td>{attempt || ""}</Table.Td>
            <Table.Td title={new Date(msOf(begin)).toLocaleString()}>
              {new Date(msOf(begin)).toLocaleTimeString(undefined, { hourCycle: "h23" })}
            </Table.Td>
            <Table.Td ta="right">{end ? formatDuration(ms) : "running"}</Table.Td>
            <Table.Td visibleFrom="sm" pl="xl" aria-hidden>
              <div
                className="stage-bar"
                data-waits={begin.state === DocumentState.QUEUED}
                data-failed={Boolean(end?.error)}
                style={{ marginLeft: share(msOf(begin) - start), width: share(ms) }}
              />
            </Table.Td>
          </Table.Tr>
        ))}
      </Table.Tbody>
    </Table>
  );
}
