import { Anchor, Paper, Stack } from "@mantine/core";
import type { Document } from "@v1/document_pb";
import { Fragment, type ReactNode } from "react";
import { Section } from "../../ui/Page";
import { RelativeTime } from "../../ui/RelativeTime";

/** A definition list that omits empty values. */
export function DefinitionList({ of }: { of: Record<string, ReactNode> }): ReactNode {
  return (
    <dl className="document-facts written">
      {Object.entries(of).map(
        ([name, value]) =>
          value && (
            <Fragment key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </Fragment>
          ),
      )}
    </dl>
  );
}

export function Details({ document, children }: { document: Document; children?: ReactNode }): ReactNode {
  const origin = document.sourceUrl || document.origin;
  const metadata = Object.keys(document.metadata)
    .sort()
    .map((key) => [key, document.metadata[key] || "(empty)"]);
  const facts = {
    Name: document.name,
    Title: document.title,
    Folder: document.folder,
    Origin: /^https?:\/\//.test(origin) ? (
      <Anchor inherit href={origin} target="_blank" rel="noreferrer">
        {origin}
      </Anchor>
    ) : (
      origin
    ),
    Type: document.mediaType,
    Language: document.language,
    "SHA-256": document.sha256,
    Added: <RelativeTime time={document.createTime} />,
    Updated: <RelativeTime time={document.updateTime} />,
    Expires: <RelativeTime time={document.expireTime} />,
    Connector: document.connector,
    File: document.file,
    Batch: document.batch,
  };
  return (
    <Stack>
      <Paper p="md">
        <DefinitionList of={facts} />
      </Paper>
      {metadata.length > 0 && (
        <Paper p="md">
          <Section title="Metadata">
            <DefinitionList of={Object.fromEntries(metadata)} />
          </Section>
        </Paper>
      )}
      {children}
    </Stack>
  );
}
