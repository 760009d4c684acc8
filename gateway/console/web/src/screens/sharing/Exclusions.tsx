import { AlreadyExists } from "@granary/errors";
import { escapePath } from "@granary/names";
import { Alert, Button, Group, Stack, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import type { AccessExclusion } from "@v1/access_effect_pb";
import { type Document, DocumentService } from "@v1/document_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { api } from "../../api/calls";
import { acceptingWidening } from "../../api/widening";
import { ErrorAlert } from "../../ui/QueryResult";
import type { Rule } from "../../ui/RuleFields";
import { folderUrl } from "../documents/folders/FolderLink";
import { baseName, describeFolder, topLevel, uploadPrefix } from "../documents/folders/paths";
import { isUploadedFile } from "../documents/placement/namesakes";
import { ruleWithGuests } from "./draft";
import { capitalized, listOf, mention } from "./names";

interface Props {
  kb: string;
  exclusions: AccessExclusion[];
  isAdmin: boolean;
  /** Undefined for a folder. */
  document?: Document;
  /** The rules that the document would leave behind or have, which its present readers pass. */
  rules: Rule[];
  /** The exclusions are those of an earlier draft. */
  isStale: boolean;
  onMoved(): void;
}

/** Points out those whom the rule allows in vain, and offers the ways to admit them. */
export function Exclusions({ kb, exclusions, isAdmin, document, rules, isStale, onMoved }: Props): ReactNode {
  const certain = exclusions.filter(({ uncertain }) => !uncertain);
  const shown = certain.length > 0 ? certain : exclusions;
  const folder = shown[0]?.folder ?? "";
  const guests = shown.filter((each) => each.folder === folder).map(({ principal }) => principal);
  const who = listOf(guests.map(mention));

  const above = folder ? describeFolder(folder) : "a source of this answer";
  const title =
    certain.length > 0 ? `${capitalized(who)} cannot read it` : `${capitalized(who)} may be unable to read it`;

  // The moved file would keep the deny lists, which may have a guest's group.
  const isDenied = exclusions.some(({ denied }) => denied);
  const canLeave = !isDenied && exclusions.every(({ folder }) => folder !== "" && folder !== topLevel);
  const isMovable = isAdmin && canLeave && document && isUploadedFile(document);

  // One call moves the file and sets its rule, so that it is never open.
  const move = useMutation({
    async mutationFn({ name, displayName }: Document) {
      const fileName = baseName(displayName);
      const access = ruleWithGuests(
        rules,
        exclusions.map(({ principal }) => principal),
      );
      const request = {
        document: { name, displayName: fileName, origin: uploadPrefix + escapePath(fileName), access },
        updateMask: { paths: ["display_name", "origin", "access"] },
      };
      await api(DocumentService).updateDocument(request, { headers: acceptingWidening });
    },
    onSuccess: onMoved,
  });
  const isTaken = move.error instanceof AlreadyExists;

  const folderDialog = new URLSearchParams({ dialog: "folder-access", about: guests.join("\n") });
  const folderAddress = folderUrl(kb, folder);
  return (
    <Alert color="yellow" title={title} className="written" role="status">
      <Stack gap="xs">
        <Text size="sm">
          Readers must also pass the rule of {above}
          {certain.length > 0
            ? `, which ${isDenied ? "blocks" : "does not include"} them.`
            : ". That depends on the members of groups."}
          {!isAdmin && " An admin can change that rule."}
          {isMovable &&
            " To share only this file, move it to the top level. Its present readers keep it, and nobody else gets it."}
          {isAdmin &&
            canLeave &&
            !isMovable &&
            " To share only this, move it out of there, or upload a copy to another folder."}
        </Text>
        {isMovable && document.origin.startsWith("file:") && (
          <Text size="sm">
            This file comes from a disk. The next sync adds it to its folder again, and the shared one then stays as it
            is now.
          </Text>
        )}
        {isAdmin && folder !== "" && (
          <Group gap="xs">
            {isMovable && (
              <Button size="xs" disabled={isStale} loading={move.isPending} onClick={() => move.mutate(document)}>
                Move the file and share it
              </Button>
            )}
            <Button
              size="xs"
              variant="default"
              component={Link}
              href={`${folderAddress}${folderAddress.includes("?") ? "&" : "?"}${folderDialog}`}
            >
              {folder === topLevel ? "Share the knowledge base" : "Share the whole folder"}
            </Button>
          </Group>
        )}
        <ErrorAlert
          error={isTaken ? new Error("The top level has a file with this name. Rename one first.") : move.error}
        />
      </Stack>
    </Alert>
  );
}
