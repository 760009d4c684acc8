import { Anchor, Button, Group, Stack } from "@mantine/core";
import { DocumentService } from "@v1/document_pb";
import type { Hit } from "@v1/search_pb";
import { type ReactNode, useEffect, useRef } from "react";
import { Link } from "wouter";
import { useRead } from "../../api/calls";
import { type Changes, documentPath, useAddress } from "../../ui/address";
import { idOf } from "../../ui/format";
import { Loaded } from "../../ui/Loaded";
import { Content, opensAsPages } from "../document/Content";
import "../document/document.css";
import { nowhere } from "../document/place";

export const noCitation: Changes = { ...nowhere, document: "" };

/** Returns the URL parameters that open a hit beside the chat. */
export function citationOf({ document, version, chunk, page, start, end }: Hit): Changes {
  return { ...nowhere, document: idOf(document), version, chunk, page: page || "", from: start, to: end };
}

/** The document of the open citation, with its passage marked. */
export function Cited({ name }: { name: string }): ReactNode {
  const [address, go] = useAddress();
  const read = useRead(DocumentService.method.getDocument, { name });
  const document = read.data?.document;
  const pane = useRef<HTMLDivElement>(null);
  const from = address.get("from");
  // On a phone the pane is below the chat, and the focus scrolls to it.
  useEffect(() => (from === null ? undefined : pane.current?.focus()), [from]);
  return (
    <Stack ref={pane} component="aside" className="chat-cited" aria-label="Cited passage" tabIndex={-1} gap="xs">
      <Group justify="space-between" wrap="nowrap">
        <Anchor
          component={Link}
          to={documentPath(name, { ...Object.fromEntries(address), document: "" })}
          fw={600}
          className="written"
        >
          {document?.displayName || idOf(name)}
        </Anchor>
        <Button size="xs" variant="default" flex="none" onClick={() => go(noCitation)}>
          Close
        </Button>
      </Group>
      <Loaded of={read}>
        {() => document && <Content document={document} asPages={opensAsPages(document)} alone />}
      </Loaded>
    </Stack>
  );
}
