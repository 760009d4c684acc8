import { timestampDate } from "@bufbuild/protobuf/wkt";
import { Button, Paper } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type ErasureReceipt, ErasureService } from "@v1/erasure_pb";
import type { ReactNode } from "react";
import { useCaller, useHasRole } from "../../api/caller";
import { api, useCallQuery } from "../../api/calls";
import { Copyable } from "../../ui/Copyable";
import { count, idOf } from "../../ui/format";
import { Section } from "../../ui/Page";
import { EmptyState, ErrorAlert, QueryResult, Spinner } from "../../ui/QueryResult";
import { saveFile } from "../../ui/saveFile";
import { DefinitionList } from "./Details";

/** The page of a missing document. It shows the latest erasure receipt, if there is one. */
export function MissingDocument({ name }: { name: string }): ReactNode {
  const caller = useCaller();
  const enabled = useHasRole("viewer");
  const read = useCallQuery(ErasureService.method.listErasureReceipts, { document: name, pageSize: 1000 }, { enabled });
  if (!caller) return <Spinner />;
  if (!enabled)
    return (
      <EmptyState title="Document not found">
        If it was deleted, users with a tenant-wide role can view its erasure receipt on this page.
      </EmptyState>
    );
  return (
    <QueryResult of={read}>
      {({ receipts }) => {
        const receipt = receipts.at(-1);
        return receipt ? (
          <Receipt receipt={receipt} />
        ) : (
          <EmptyState title="Document not found">
            If it was just deleted, its erasure receipt appears here when the erasure completes.
          </EmptyState>
        );
      }}
    </QueryResult>
  );
}

function Receipt({ receipt }: { receipt: ErasureReceipt }): ReactNode {
  const { counts, requestTime, completeTime } = receipt;
  const file = `receipt-${idOf(receipt.name)}.json`;
  const key = useMutation({
    mutationFn: async () => saveFile("receipts.pem", (await api(ErasureService).getReceiptKey({})).publicKey),
  });
  const facts = {
    Receipt: idOf(receipt.name),
    Document: receipt.target,
    Reason: receipt.reason === "EXPIRED" ? "Expired" : `Requested by ${receipt.requestedBy}`,
    Started: requestTime && timestampDate(requestTime).toLocaleString(),
    Completed: completeTime && timestampDate(completeTime).toLocaleString(),
    Erased:
      counts &&
      [count(counts.blobs, "source"), count(counts.chunks, "chunk"), count(counts.vectors, "vector")].join(", "),
  };
  const actions = (
    <>
      <Button onClick={() => saveFile(file, receipt.envelope as BlobPart)}>Download receipt</Button>
      <Button variant="default" onClick={() => key.mutate()}>
        Download public key
      </Button>
    </>
  );
  return (
    <Paper p="md">
      <Section
        title="This document was erased"
        about="The server signed an erasure receipt, which you can verify offline."
        actions={actions}
      >
        <ErrorAlert error={key.error} />
        <DefinitionList of={facts} />
        <Copyable label="Verification command" text={`granary receipt verify ${file} --public-key receipts.pem`} />
      </Section>
    </Paper>
  );
}
