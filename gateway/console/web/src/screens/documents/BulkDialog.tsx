import { Alert, Progress, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { DocumentAction, DocumentService } from "@v1/document_pb";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { api, invalidate } from "../../api/calls";
import { Dialog } from "../../ui/Dialog";
import { count } from "../../ui/format";
import type { Action } from "./actions";
import { MetadataFields, metadataEdit } from "./MetadataFields";
import type { Rows } from "./rows";
import type { Selection } from "./selection";

interface Props {
  kb: string;
  action: Action;
  rows: Rows;
  selection: Selection;
  onClose(): void;
  onDone(outcome: string): void;
}

function requestFor({ kb, action, rows, selection }: Props) {
  const names = selection.marked.map((id) => `knowledgeBases/${kb}/documents/${id}`);
  const { states, folder, nameContains, expression, withWarnings, readerState } = rows.filter;
  const filter = {
    states,
    folder,
    nameContains,
    expression,
    withWarnings,
    readerState,
    revision: rows.revision,
    exceptNames: names,
  };
  return { parent: kb, action: action.value, ...(selection.all ? { filter } : { names }) };
}

/** Confirms a bulk action and applies it page by page. A retry resumes at the failed page; closing stops it. */
export function BulkDialog(props: Props): ReactNode {
  const { action, onClose, onDone } = props;
  // Freeze the request, so that documents added while the dialog is open are not affected.
  const [{ request, size }] = useState({ request: requestFor(props), size: props.selection.size });
  const [reached, setReached] = useState({ changed: 0, skipped: 0, pageToken: "" });
  const { current: closed } = useRef(new AbortController());
  useEffect(() => () => closed.abort(), [closed]);
  const edits = action.value === DocumentAction.EDIT_METADATA;
  const run = useMutation({
    async mutationFn(form: FormData) {
      // A metadata edit restarts: the user may have corrected it, and it is idempotent.
      let { changed, skipped, pageToken } = edits ? { changed: 0, skipped: 0, pageToken: "" } : reached;
      let warning = "";
      do {
        const page = await api(DocumentService).batchChangeDocuments({ ...request, ...metadataEdit(form), pageToken });
        changed += page.changedCount;
        skipped += page.skippedCount;
        warning ||= page.filterWarning;
        pageToken = page.nextPageToken;
        setReached({ changed, skipped, pageToken });
      } while (pageToken && !closed.signal.aborted);
      return `${count(changed, "document")} ${action.done}${skipped ? `, ${count(skipped)} skipped` : ""}. ${warning}`.trim();
    },
    onSettled: () => void invalidate(DocumentService.method.listDocuments),
  });
  const done = reached.changed + reached.skipped;
  return (
    <Dialog
      title={`${action.label}: ${count(size, "document")}`}
      action={edits ? "Save" : action.label}
      danger={action.danger}
      change={run}
      onSubmit={(form) => run.mutate(form, { onSuccess: onDone })}
      onClose={onClose}
    >
      <Text size="sm">{action.about}</Text>
      {action.value === DocumentAction.DELETE && props.rows.filterWarning && (
        <Alert color="yellow">{props.rows.filterWarning}</Alert>
      )}
      {edits && <MetadataFields />}
      {reached.pageToken && (
        <div>
          <Progress aria-label="Progress" value={Math.min(100, Math.round((100 * done) / size))} />
          <Text size="xs" c="dimmed" mt={4}>
            {count(done)} done. Closing this dialog leaves the remaining documents unchanged.
          </Text>
        </div>
      )}
    </Dialog>
  );
}
