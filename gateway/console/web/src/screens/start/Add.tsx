import { AlreadyExists, errorOf, InvalidArgument } from "@granary/errors";
import { Alert, Button, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type Document, DocumentService } from "@v1/document_pb";
import { KnowledgeBaseService } from "@v1/knowledge_base_pb";
import { lazy, type ReactNode, Suspense, useState } from "react";
import { api, invalidate } from "../../api/calls";
import { count } from "../../ui/format";
import { DropZone } from "../documents/DropZone";
import type { PickedFile, PickResult } from "../documents/filePicker";
import { isSample, sample } from "./sample";

const Placement = lazy(() => import("./Placement"));

/** The first screen does not wait for the code that uploads. */
const loadUploader = () => import("../documents/upload");

/** The onboarding knowledge base, which is created with its first document. */
export interface OnboardingKb {
  kb: string;
  workspace: string;
}

export function Add({ place, documents }: { place: OnboardingKb; documents: Document[] }): ReactNode {
  const [status, setStatus] = useState("");
  const [problems, setProblems] = useState<string[]>([]);
  const onProblem = (problem: string): void => setProblems((before) => [...before, problem]);
  const add = useMutation({
    scope: { id: "first documents" }, // a second drop waits for the first
    mutationFn: (files: PickedFile[]) => addAll(place, files, setStatus, onProblem),
    onMutate: () => setProblems([]),
    onError: (error) => onProblem(describeError(error)),
    onSettled: () => setStatus(""),
  });

  // Before the first document there are no namesakes, and perhaps no knowledge base to ask.
  const [picked, setPicked] = useState<PickedFile[]>();
  const pick = ({ files }: PickResult) => (documents.length > 0 ? setPicked(files) : add.mutate(files));

  return (
    <>
      <DropZone slim={documents.length > 0} onPick={pick}>
        {!documents.some(isSample) && (
          <Button variant="light" disabled={add.isPending} onClick={() => add.mutate([sample])}>
            Use sample document
          </Button>
        )}
      </DropZone>
      <Suspense>{picked && <Placement kb={place.kb} files={picked} send={add.mutate} />}</Suspense>
      {add.isPending && (
        <Text size="sm" role="status" className="written">
          {status || "Uploading…"}
        </Text>
      )}
      {problems.length > 0 && (
        <Alert color="red" className="written">
          {problems.join("\n")}
        </Alert>
      )}
    </>
  );
}

async function addAll(
  place: OnboardingKb,
  selection: PickedFile[],
  onStatus: (text: string) => void,
  onProblem: (text: string) => void,
): Promise<void> {
  if (selection.length === 0) {
    return onProblem("The selection contains no supported files.");
  }
  await createKb(place);

  const files = await addSmallFiles(place.kb, selection, onStatus);
  for (const [i, picked] of files.entries()) {
    const sending = `Uploading ${picked.path} (${i + 1} of ${files.length})`;
    onStatus(sending);
    try {
      const { upload } = await loadUploader();
      await upload(place.kb, picked, { onProgress: (share) => onStatus(`${sending}: ${Math.round(100 * share)}%`) });
    } catch (error) {
      onProblem(`${picked.path}: ${describeError(error)}`);
      const left = files.length - i - 1;
      if (left > 0 && !(error instanceof InvalidArgument)) {
        // The error is not specific to this file, so the others would fail too.
        onProblem(`Not uploaded: ${count(left, "more file")}.`);
        break;
      }
    }
    // Refetch after the first document. From then on, events keep the list up to date.
    if (i === 0 && files.length > 1) {
      void invalidate(DocumentService.method.listDocuments);
    }
  }
  await invalidate(DocumentService.method.listDocuments, KnowledgeBaseService.method.listKnowledgeBases);
}

/** Uploads small files in batches, and returns the files that are left to send by themselves. */
async function addSmallFiles(kb: string, files: PickedFile[], onStatus: (text: string) => void): Promise<PickedFile[]> {
  const { smallFileBatches, uploadBatch } = await loadUploader();

  let left = files;
  for (const batch of smallFileBatches(files)) {
    onStatus(`Uploading files (${files.length - left.length + batch.length} of ${files.length})`);
    try {
      const accepted = await uploadBatch(kb, batch);
      left = left.filter((file) => !accepted.has(file));
    } catch {
      break; // the first single upload reports the error, if it persists
    }
    void invalidate(DocumentService.method.listDocuments);
  }
  return left;
}

async function createKb({ kb, workspace }: OnboardingKb): Promise<void> {
  try {
    await api(KnowledgeBaseService).createKnowledgeBase({ knowledgeBaseId: kb, workspace, displayName: "First steps" });
  } catch (error) {
    if (!(error instanceof AlreadyExists)) {
      throw error;
    }
  }
}

function describeError(error: unknown): string {
  const { message, reason } = errorOf(error);
  return message.replace(`${reason}: `, "");
}
