import { Button, Group, Text } from "@mantine/core";
import { useWindowEvent } from "@mantine/hooks";
import { type ChangeEvent, type ReactNode, useEffect, useRef, useState } from "react";
import { count } from "../../ui/format";
import { ErrorAlert } from "../../ui/QueryResult";
import "./drop-zone.css";
import { filesFromDrop, filesFromInput, type PickedFile, type PickResult } from "./filePicker";
import { baseName, topLevel } from "./folders/paths";

interface Props {
  onPick(picking: PickResult): void;
  /** Uses a single line, for display above a list. */
  slim?: boolean;
  /** The path of the open folder, unless that is the top level. */
  folder?: string;
  /** More buttons. */
  children?: ReactNode;
}

/** Accepts files and folders. The whole page is a drop target, since a missed drop would navigate away. */
export function DropZone({ onPick, slim, folder: openFolder, children }: Props): ReactNode {
  const files = useRef<HTMLInputElement>(null);
  const folderInput = useRef<HTMLInputElement>(null);
  const [skippedMedia, setSkippedMedia] = useState<PickedFile[]>([]);
  const [skippedTypes, setSkippedTypes] = useState("");
  const [lastFolder, setLastFolder] = useState(openFolder);
  const { over, error } = useDrop(pick);

  function pick(picking: PickResult): void {
    setSkippedMedia(picking.media);
    setSkippedTypes([...(picking.skippedTypes ?? [])].sort().join(", "));

    const folder = picking.folder ?? openFolder ?? topLevel;
    setLastFolder(folder);
    onPick({ ...picking, folder });
  }

  function take({ target }: ChangeEvent<HTMLInputElement>): void {
    pick(filesFromInput([...(target.files ?? [])]));
    // Reset the input, or choosing the same file again would fire no event.
    target.value = "";
  }
  return (
    <>
      <div className="drop-zone" data-over={over || undefined} data-slim={slim || undefined}>
        <div>
          <Text fw={600} className="written">
            {over ? "Drop to add" : "Drop files or folders here"}
            {openFolder && `${over ? "" : " to add them"} to ${baseName(openFolder)}`}
          </Text>
          <Text size="sm" c="dimmed">
            PDF, Office documents, email, HTML, text, pictures or recordings
          </Text>
        </div>
        <Group gap="xs" justify={slim ? "start" : "center"}>
          <Button onClick={() => files.current?.click()}>Choose files</Button>
          <Button variant="default" onClick={() => folderInput.current?.click()}>
            Choose a folder
          </Button>
          {children}
        </Group>
        <input ref={files} type="file" hidden multiple onChange={take} />
        <input ref={folderInput} type="file" hidden onChange={take} {...{ webkitdirectory: "" }} />
      </div>
      {skippedTypes && (
        <Text size="sm" c="dimmed" w="100%">
          Skipped file types: {skippedTypes}
        </Text>
      )}
      {skippedMedia.length > 0 && (
        <Group gap="xs">
          <Text size="sm">
            Pictures, scans and recordings in folders are skipped, because an LLM or a transcription service may charge
            for them.
          </Text>
          <Button
            size="xs"
            variant="default"
            onClick={() => pick({ files: skippedMedia, leftOut: 0, media: [], folder: lastFolder })}
          >
            Add {count(skippedMedia.length, "media file")}
          </Button>
        </Group>
      )}
      <ErrorAlert error={error} />
    </>
  );
}

function useDrop(onPick: Props["onPick"]): { over: boolean; error: unknown } {
  const [over, setOver] = useState(false);
  const [row, setRow] = useState<HTMLElement>();
  const [error, setError] = useState<unknown>();

  useEffect(() => {
    row?.toggleAttribute("data-over", over);
    return () => row?.removeAttribute("data-over");
  }, [row, over]);

  useWindowEvent("dragover", (event) => {
    if (event.dataTransfer?.types.includes("Files")) {
      event.preventDefault();
      setOver(true);
      setRow(folderRowOf(event));
    }
  });
  useWindowEvent("dragleave", (event) => event.relatedTarget || setOver(false));
  useWindowEvent("drop", (event) => {
    if (event.dataTransfer?.types.includes("Files")) {
      event.preventDefault();
      setOver(false);
      setError(undefined);
      const folder = folderRowOf(event)?.dataset.folder;
      filesFromDrop(event.dataTransfer).then((picking) => onPick({ ...picking, folder }), setError);
    }
  });
  return { over: over && !row, error };
}

/** Files that are dropped on a folder's row belong in that folder, as in a file manager. */
function folderRowOf({ target }: DragEvent): HTMLElement | undefined {
  return (target instanceof Element && target.closest<HTMLElement>("[data-folder]")) || undefined;
}
