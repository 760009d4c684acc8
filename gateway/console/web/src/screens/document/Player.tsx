import { Button, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import type { Document } from "@v1/document_pb";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { clockTime } from "../../text/time";
import { bytes } from "../../ui/format";
import { ErrorAlert } from "../../ui/QueryResult";
import { canStream, openRecording, PART_BYTES } from "./recording";

/** Plays a recording from a position. Nothing is downloaded, and nothing sounds, until the user asks for it. */
export function Player({ document, seconds }: { document: Document; seconds: number }): ReactNode {
  const { name, searchableVersion: version, mediaType, sizeBytes } = document;
  const media = useRef<HTMLVideoElement>(null);
  const opened = useRef<AbortController>(undefined);
  const [failed, setFailed] = useState(false);
  const source = useMutation({
    mutationFn() {
      opened.current?.abort();
      opened.current = new AbortController();
      return openRecording({ name, version, mediaType }, opened.current.signal);
    },
  });
  const url = failed ? undefined : source.data;

  useEffect(() => () => opened.current?.abort(), []);

  // Follow the selected passage. Before the file's metadata has loaded, this sets where playback starts.
  useEffect(() => {
    if (url && media.current) media.current.currentTime = seconds;
  }, [url, seconds]);

  function play(): void {
    if (!media.current) {
      setFailed(false);
      source.mutate();
      return;
    }
    media.current.currentTime = seconds;
    // A pause rejects this too, and the element's error event reports a real failure.
    media.current.play().catch(() => undefined);
  }

  const Media = mediaType.startsWith("video/") ? "video" : "audio";
  const isLargeDownload = !url && !canStream() && sizeBytes > PART_BYTES;
  return (
    <div className="player">
      <Button size="xs" loading={source.isPending} onClick={play}>
        Play from {clockTime(seconds)}
      </Button>
      {isLargeDownload && (
        <Text size="sm" c="dimmed">
          Downloads {bytes(sizeBytes)} first.
        </Text>
      )}
      {url && (
        <Media
          ref={media}
          src={url}
          aria-label="Recording"
          controls
          autoPlay
          playsInline
          onError={() => setFailed(true)}
        />
      )}
      {failed && (
        <Text size="sm" role="alert">
          The recording could not be loaded, or this browser cannot play its format.
        </Text>
      )}
      <ErrorAlert error={source.error} />
    </div>
  );
}
