import { Button, Paper, Stack } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { ArchiveService } from "@v1/archive_pb";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import type { ReactNode } from "react";
import { useHasRole } from "../../api/caller";
import { api } from "../../api/calls";
import { KbPage } from "../../ui/KbPage";
import { Section } from "../../ui/Page";
import { ErrorAlert } from "../../ui/QueryResult";
import { saveFile } from "../../ui/saveFile";
import { Assistant, Chunking, Fields, Figures, General, Retrieval, Vision } from "./forms";
import { Rules } from "./Rules";

export default function Settings({ kb }: { kb: string }): ReactNode {
  return <KbPage kb={kb}>{(base) => <Sections kb={kb} base={base} />}</KbPage>;
}

function Sections({ kb, base }: { kb: string; base: KnowledgeBase }): ReactNode {
  const admin = useHasRole("admin", base);
  return (
    <Stack maw={860}>
      <General base={base} />
      <Retrieval base={base} />
      <Assistant base={base} />
      <Fields base={base} />
      <Chunking base={base} />
      <Figures base={base} />
      <Vision base={base} />
      {admin && <Rules kb={kb} />}
      <Export kb={kb} />
    </Stack>
  );
}

function Export({ kb }: { kb: string }): ReactNode {
  const saving = useMutation({
    async mutationFn() {
      const parts: Blob[] = [];
      for await (const { data } of api(ArchiveService).exportKnowledgeBase({ name: kb }, { timeoutMs: 0 })) {
        parts.push(new Blob([data as BlobPart]));
      }
      saveFile(`${kb}.tar.zst`, new Blob(parts));
    },
  });
  return (
    <Paper p="md">
      <Section
        title="Export"
        about="Downloads an archive of the documents and settings, for granary kb import."
        actions={
          <Button variant="default" loading={saving.isPending} onClick={() => saving.mutate()}>
            Export
          </Button>
        }
      >
        <ErrorAlert error={saving.error} />
      </Section>
    </Paper>
  );
}
