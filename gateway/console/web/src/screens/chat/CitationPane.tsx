import { Anchor, Button, Group, Stack, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type Document, DocumentService } from "@v1/document_pb";
import type { Hit } from "@v1/search_pb";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { Link } from "wouter";
import { useIsReader } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { isPhone, webAddress } from "../../text/dom";
import { titleOf } from "../../text/passage";
import type { TimeRange } from "../../text/time";
import { formatDate, idOf, kbOf } from "../../ui/format";
import { ErrorAlert, QueryResult } from "../../ui/QueryResult";
import { documentPath, type ParamChanges, useUrlParams } from "../../ui/urlParams";
import { Content, opensAsPages } from "../document/Content";
import "../document/document.css";
import { noLocation } from "../document/location";
import { saveSource } from "../document/source";
import { reviewReason } from "../verified/state";

export const noCitation: ParamChanges = { ...noLocation, kb: "", document: "" };

/** Returns the URL parameters that open a hit beside the chat. `time` is the cited part of a recording. */
export function citationOf({ document, version, chunk, page, start, end }: Hit, time?: TimeRange): ParamChanges {
  const place = {
    version,
    chunk,
    page: page || "",
    from: start,
    to: end,
    t: time ? String(Math.floor(time.startSeconds ?? 0)) : "",
  };
  return { ...noLocation, kb: kbOf(document), document: idOf(document), ...place };
}

/** Returns the resource name of the document that the URL opens beside the chat, or "". */
export function citedDocument(address: URLSearchParams, kb = address.get("kb")): string {
  const id = address.get("document");
  return kb && id ? `knowledgeBases/${kb}/documents/${id}` : "";
}

/** Whether the source is worth a download. A web page or a record only looks right where it comes from. */
function isFile({ sha256, mediaType, sourceUrl, record, verification }: Document): boolean {
  return sha256 !== "" && !record && !verification && !(mediaType === "text/html" && webAddress(sourceUrl));
}

/** The document of the open citation, with its passage marked. */
export function CitationPane({ name }: { name: string }): ReactNode {
  const [address, go] = useUrlParams();
  const read = useCallQuery(DocumentService.method.getDocument, { name });
  const document = read.data?.document;
  const pane = useRef<HTMLDivElement>(null);
  const from = address.get("from");
  const title = titleOf({ ...document, document: name });
  const original = webAddress(document?.sourceUrl);
  const download = useMutation({ mutationFn: (shown: Document) => saveSource(shown, shown.searchableVersion) });
  const place = Object.fromEntries([...address].filter(([key]) => key in noLocation));
  const isReader = useIsReader();
  // A phone cannot show the lines of a page at a readable size, so it starts with the text.
  const [wantsText, setWantsText] = useState(isPhone);
  const hasPages = document !== undefined && opensAsPages(document);
  // On a phone the pane is below the chat, and the focus scrolls to it.
  useEffect(() => (from === null ? undefined : pane.current?.focus()), [from]);
  return (
    <Stack ref={pane} component="aside" className="chat-cited" aria-label="Cited passage" tabIndex={-1} gap="xs">
      <Group gap="xs">
        {isReader ? (
          <Text fw={600} mr="auto" className="written">
            {title}
          </Text>
        ) : (
          <Anchor component={Link} to={documentPath(name, place)} fw={600} mr="auto" className="written">
            {title}
          </Anchor>
        )}
        {original && (
          <Button component="a" href={original} target="_blank" rel="noreferrer" size="xs" variant="default">
            Open original
          </Button>
        )}
        {document && isFile(document) && (
          <Button size="xs" variant="default" loading={download.isPending} onClick={() => download.mutate(document)}>
            Download
          </Button>
        )}
        {hasPages && (
          <Button size="xs" variant="default" flex="none" onClick={() => setWantsText(!wantsText)}>
            {wantsText ? "Show pages" : "Show as text"}
          </Button>
        )}
        <Button size="xs" variant="default" flex="none" onClick={() => go(noCitation)}>
          Close
        </Button>
      </Group>
      <ErrorAlert error={download.error} />
      {document?.verification && (
        <Text size="xs" c="dimmed" className="written">
          Verified by {document.verification.author} on {formatDate(document.verification.verifyTime)}.{" "}
          {reviewReason(document.verification)}
        </Text>
      )}
      <QueryResult of={read}>
        {() => document && <Content document={document} asPages={hasPages && !wantsText} alone />}
      </QueryResult>
    </Stack>
  );
}
