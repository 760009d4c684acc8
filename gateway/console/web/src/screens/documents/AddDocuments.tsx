import { Button, Group, Paper, Progress, Text, Textarea } from "@mantine/core";
import { lazy, type ReactNode, Suspense, useState } from "react";
import { useValue } from "../../api/value";
import { Dialog } from "../../ui/Dialog";
import { count } from "../../ui/format";
import type { Rule } from "../../ui/RuleFields";
import { useUrlParams } from "../../ui/urlParams";
import { DropZone } from "./DropZone";
import type { PickResult } from "./filePicker";
import { topLevel } from "./folders/paths";
import type { PlacedFile } from "./placement/namesakes";
import { usePlacement } from "./placement/usePlacement";
import { nameOf, type Source } from "./upload";
import { getUploadQueue, outcomes, type Target, type UploadQueue, type UploadStats } from "./uploadQueue";

const ImportDialog = lazy(() => import("./import/ImportDialog"));

interface Props {
  kb: string;
  /** The path of the open folder, unless that is the top level. It takes no URLs, whose address is their folder. */
  folder?: string;
  target: Target;
  slim: boolean;
  /** A source keeps the rule that it was added with, even if it is sent or retried later. */
  access?: Rule;
  /** Offers to import a table that is picked alone as records. */
  importsTables?: boolean;
  children?: ReactNode;
}

/** Accepts files, folders and URLs, and reports the result of their upload. */
export function AddDocuments({ kb, folder, target, slim, access, importsTables, children }: Props): ReactNode {
  const [address, change] = useUrlParams();
  const queue = getUploadQueue(target);
  function add(sources: Source[], leftOut = 0): void {
    const rule = access && { ...access }; // a copy, so that confirmWidening asks again for these files
    queue.add(
      sources.map((source) => ({ ...source, access: rule })),
      leftOut,
    );
  }

  const [table, setTable] = useState<PlacedFile>();
  const { place, prompt } = usePlacement(kb, Boolean(access));
  function pick({ files, leftOut, folder = topLevel }: PickResult): void {
    function send(placed: PlacedFile[]): void {
      const [first] = placed;
      if (importsTables && first && placed.length === 1 && isImportable(first)) {
        setTable((open) => open ?? first);
      } else {
        add(placed, leftOut);
      }
    }

    place({ folder, files, send });
  }

  return (
    <>
      <DropZone slim={slim} folder={folder} onPick={pick}>
        {!folder && (
          <Button variant="default" onClick={() => change({ do: "urls" }, { replace: true })}>
            Add URLs
          </Button>
        )}
        {children}
      </DropZone>
      {prompt}
      <UploadReport queue={queue} />
      {table && (
        <Suspense>
          <ImportDialog
            kb={kb}
            file={table.file}
            access={access}
            onWhole={() => {
              add([table]);
              setTable(undefined);
            }}
            onClose={() => setTable(undefined)}
          />
        </Suspense>
      )}
      {!folder && address.get("do") === "urls" && (
        <AddUrlsDialog onAdd={add} onClose={() => change({ do: "" }, { replace: true })} />
      )}
    </>
  );
}

/** Records are in no folder and replace no file, so they would escape the rule of either. */
function isImportable({ path, folder, replaces, isUnchanged }: PlacedFile): boolean {
  const isTable = /^[^/]+\.([ct]sv|xlsx|jsonl?|ndjson)$/i.test(path);
  const mustStayWhole = replaces && (!isUnchanged || replaces.access);
  return isTable && folder === topLevel && !mustStayWhole;
}

function AddUrlsDialog({ onAdd, onClose }: { onAdd(sources: Source[]): void; onClose(): void }): ReactNode {
  const [wrong, setWrong] = useState<string>();
  function add(form: FormData): void {
    const urls = [...new Set(String(form.get("urls")).split(/\s+/).filter(Boolean))];
    const other = urls.find((url) => !/^https?:\/\/./i.test(url));
    setWrong(other);
    if (!other) {
      onAdd(urls.map((url) => ({ url })));
      onClose();
    }
  }
  return (
    <Dialog title="Add URLs" action="Add" change={{ isPending: false, error: null }} onSubmit={add} onClose={onClose}>
      <Textarea
        name="urls"
        label="URLs"
        description="One URL per line. The server fetches each page but does not follow its links."
        placeholder="https://example.com/handbook"
        rows={5}
        required
        data-autofocus
        error={wrong && `${wrong} must start with https:// or http://`}
      />
    </Dialog>
  );
}

const refusalsShown = 20;

function UploadReport({ queue }: { queue: UploadQueue }): ReactNode {
  const tally = useValue(queue.shown);
  const { busy, refused, waiting, sent, total } = tally;
  if (!total && !tally.leftOut) {
    return null;
  }
  return (
    <Paper px="md" py="xs" component="section" aria-label="Uploads">
      <Group gap="xs">
        <Text size="sm" flex={1} role="status" aria-busy={busy}>
          {busy ? `Uploading ${count(Math.min(total, Math.floor(sent) + 1))} of ${count(total)}` : summary(tally)}
        </Text>
        {!busy && refused.length + waiting.length > 0 && (
          <Button size="xs" variant="light" onClick={() => queue.retry()}>
            Retry remaining
          </Button>
        )}
        <Button size="xs" variant="default" onClick={() => (busy ? queue.stop() : queue.dismiss())}>
          {busy ? "Stop" : "Dismiss"}
        </Button>
      </Group>
      {busy && <Progress size="sm" mt={6} aria-label="Upload progress" value={Math.round((100 * sent) / total)} />}
      <Text size="xs" c="red" className="written">
        {refused
          .slice(0, refusalsShown)
          .map(({ source, error }) => `${nameOf(source)}: ${error.message.replace(`${error.reason}: `, "")}\n`)}
        {refused.length > refusalsShown && `and ${count(refused.length - refusalsShown)} more`}
      </Text>
    </Paper>
  );
}

function summary(tally: UploadStats): string {
  const parts: [number, string][] = [
    ...outcomes.map((outcome): [number, string] => [tally[outcome], outcome]),
    [tally.refused.length, "rejected"],
    [tally.waiting.length, "not uploaded"],
    [tally.leftOut, "skipped (hidden or unsupported file type)"],
  ];
  return parts.flatMap(([n, what]) => (n ? `${count(n)} ${what}` : [])).join(", ");
}
