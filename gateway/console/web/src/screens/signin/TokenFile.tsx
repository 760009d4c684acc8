import { Button, FileButton, Paper, Text } from "@mantine/core";
import { useWindowEvent } from "@mantine/hooks";
import { type ReactNode, useRef } from "react";

/**
 * Accepts token files. The whole page is a drop target, since after a missed drop the browser would show
 * the token.
 */
export function TokenFile({ onFiles, children }: { onFiles: (files: File[]) => void; children: ReactNode }): ReactNode {
  const reset = useRef<() => void>(null);
  function take(files: File[]): void {
    if (files.length > 0) {
      onFiles(files);
    }
    reset.current?.();
  }
  useWindowEvent("dragover", (event) => event.preventDefault());
  useWindowEvent("drop", (event) => {
    if (event.dataTransfer?.files.length) {
      event.preventDefault();
      take([...event.dataTransfer.files]);
    }
  });
  return (
    <Paper p="md" ta="center" style={{ borderStyle: "dashed" }}>
      <Text size="sm" mb="xs">
        {children}
      </Text>
      <FileButton multiple resetRef={reset} onChange={take}>
        {(props) => (
          <Button variant="default" {...props}>
            Choose a file
          </Button>
        )}
      </FileButton>
    </Paper>
  );
}
