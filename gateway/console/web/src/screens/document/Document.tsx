import { errorOf } from "@granary/errors";
import { Group, Stack, Tabs } from "@mantine/core";
import { DocumentService, DocumentState, type Document as Stored } from "@v1/document_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../api/calls";
import { bytes, count, idOf } from "../../ui/format";
import { Page } from "../../ui/Page";
import { QueryResult } from "../../ui/QueryResult";
import { Restricted } from "../../ui/Restricted";
import { StateBadge } from "../../ui/StateBadge";
import { useUrlParams } from "../../ui/urlParams";
import { FolderLink } from "../documents/folders/FolderLink";
import { topLevel } from "../documents/folders/paths";
import { isRestricted } from "../documents/placement/namesakes";
import { Actions } from "./Actions";
import { Content, opensAsPages } from "./Content";
import { Details } from "./Details";
import { History } from "./History";
import { MissingDocument } from "./MissingDocument";
import { Permissions } from "./Permissions";
import { StatusAlert } from "./StatusAlert";
import { useWatchDocument } from "./watch";
import "./document.css";

export default function Document({ kb, doc }: { kb: string; doc: string }): ReactNode {
  const name = `knowledgeBases/${kb}/documents/${doc}`;
  const read = useCallQuery(DocumentService.method.getDocument, { name });
  const document = read.data?.document;
  const gone = read.error && errorOf(read.error).reason === "DOCUMENT_NOT_FOUND";
  useWatchDocument(kb, name);
  return (
    <Stack gap="xs">
      <Group gap={6} fz="sm" className="written">
        <FolderLink kb={kb} path={topLevel}>
          ← Documents in {kb}
        </FolderLink>
        {document?.folder && (
          <>
            <span aria-hidden="true">›</span>
            <FolderLink kb={kb} path={document.folder} />
          </>
        )}
      </Group>
      {gone ? (
        <Page title={doc}>
          <MissingDocument name={name} />
        </Page>
      ) : (
        <Page
          title={document?.displayName || document?.title || idOf(name)}
          about={document && <Summary document={document} />}
          actions={document && <Actions kb={kb} document={document} />}
        >
          <QueryResult of={read}>{() => document && <Views document={document} />}</QueryResult>
        </Page>
      )}
    </Stack>
  );
}

function Summary({ document }: { document: Stored }): ReactNode {
  const { version, sizeBytes, pages, chunkCount } = document;
  const facts = [
    `Version ${version}`,
    sizeBytes && bytes(sizeBytes),
    pages && count(pages, "page"),
    chunkCount && count(chunkCount, "chunk"),
  ];
  return (
    <Group gap="xs" mt={4} aria-live="polite">
      <StateBadge state={DocumentState[document.state]} />
      <span>{facts.filter(Boolean).join(" · ")}</span>
      {isRestricted(document) && <Restricted />}
    </Group>
  );
}

function Views({ document }: { document: Stored }): ReactNode {
  const [address, change] = useUrlParams();
  const isPdf = document.mediaType === "application/pdf";
  const content = opensAsPages(document) ? "pages" : "text";
  const tabs = [...(isPdf ? ["pages"] : []), "text", "history", "details"];
  const tab = tabs.find((tab) => tab === address.get("tab")) ?? (document.searchableVersion ? content : "history");
  return (
    <>
      <StatusAlert document={document} />
      <Tabs
        color="var(--mantine-color-anchor)"
        value={tab}
        onChange={(tab) => change({ tab: tab ?? undefined })}
        keepMounted={false}
      >
        <Tabs.List mb="md" aria-label="Document">
          {tabs.map((tab) => (
            <Tabs.Tab key={tab} value={tab} tt="capitalize" fw={600}>
              {tab}
            </Tabs.Tab>
          ))}
        </Tabs.List>
        {["pages", "text"].map((tab) => (
          <Tabs.Panel key={tab} value={tab}>
            <Content key={document.searchableVersion} document={document} asPages={tab === "pages"} />
          </Tabs.Panel>
        ))}
        <Tabs.Panel value="history">
          <History document={document} />
        </Tabs.Panel>
        <Tabs.Panel value="details">
          <Details document={document}>
            <Permissions document={document} />
          </Details>
        </Tabs.Panel>
      </Tabs>
    </>
  );
}
