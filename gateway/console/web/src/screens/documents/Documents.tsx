import { Button } from "@mantine/core";
import { DocumentService } from "@v1/document_pb";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import { lazy, type ReactNode, Suspense } from "react";
import { Link } from "wouter";
import { useHasRole } from "../../api/caller";
import { usePageToken } from "../../ui/DataTable";
import { KbPage } from "../../ui/KbPage";
import { EmptyState, ErrorAlert, QueryResult, Spinner } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { AddDocuments } from "./AddDocuments";
import { BulkActions } from "./BulkActions";
import { DocumentTable } from "./DocumentTable";
import { FilterExpression } from "./FilterExpression";
import "./documents.css";
import { Filters } from "./Filters";
import { firstRow, useFilter } from "./filter";
import { Folders } from "./folders/Folders";
import { acceptsFiles, listFolders, useListing } from "./folders/listing";
import { topLevel } from "./folders/paths";
import { OutdatedNotice } from "./OutdatedNotice";
import { useRows } from "./rows";
import { useSelection } from "./selection";
import { UploadRule, useUploadRule } from "./UploadRule";
import { upload, uploadBatch } from "./upload";
import type { Outcome, Target } from "./uploadQueue";

const Drafts = lazy(() => import("./drafts/Drafts"));
const Tables = lazy(() => import("./tables/Tables"));

export default function Documents({ kb }: { kb: string }): ReactNode {
  const [address] = useUrlParams();
  const drafts = address.has("drafts") || address.has("draft");
  return (
    <KbPage kb={kb}>
      {(base) => (
        <Suspense fallback={<Spinner />}>
          {drafts ? (
            <Drafts kb={kb} uid={base.uid} />
          ) : address.has("tables") ? (
            <Tables kb={kb} base={base} />
          ) : (
            <List kb={kb} base={base} />
          )}
        </Suspense>
      )}
    </KbPage>
  );
}

function targetOf(kb: string, base: KnowledgeBase): Target {
  return {
    key: base.uid,
    outdates: [DocumentService.method.listDocuments, listFolders],
    async send(source, sending) {
      return outcomeOf(await upload(kb, source, sending));
    },
    async sendBatch(batch, signal) {
      const accepted = await uploadBatch(kb, batch, signal);
      return new Map([...accepted].map(([source, result]) => [source, outcomeOf(result)]));
    },
  };
}

function outcomeOf({ duplicate, document }: { duplicate: boolean; document?: { version: bigint } }): Outcome {
  return duplicate ? "unchanged" : document?.version === 1n ? "added" : "updated";
}

function List({ kb, base }: { kb: string; base: KnowledgeBase }): ReactNode {
  const [address] = useUrlParams();
  const filter = useFilter();
  const { read, lost } = useRows(kb, filter, firstRow(address));
  const selection = useSelection(read.data?.total ?? 0);
  const mayEdit = useHasRole("editor", base);
  const access = useUploadRule(base.uid);
  const shown = read.data?.filter;
  const narrowed = shown?.nameContains || shown?.expression || shown?.withWarnings || shown?.readerState;
  const empty = read.data && !narrowed && !Object.keys(read.data.counts).length;

  const path = filter.folder || topLevel;
  const listing = useListing(kb, path, usePageToken());
  const folder = listing.data?.folder;
  const mayAdd = mayEdit && (!folder || acceptsFiles(folder));
  return (
    <>
      {mayEdit && <OutdatedNotice base={base} />}
      <Folders kb={kb} base={base} path={path} listing={listing.data} />
      <ErrorAlert error={!read.error && listing.error} />
      {mayAdd && (
        <AddDocuments
          kb={kb}
          folder={filter.folder || undefined}
          target={targetOf(kb, base)}
          slim={!empty}
          access={access}
          importsTables
        >
          {!filter.folder && (
            <Button variant="default" component={Link} to={`/kbs/${kb}/documents?drafts=1`}>
              Drafts
            </Button>
          )}
          {!empty && !filter.folder && (
            <Button variant="default" component={Link} to={`/kbs/${kb}/documents?tables=1`}>
              Tables
            </Button>
          )}
        </AddDocuments>
      )}
      {mayAdd && <UploadRule uid={base.uid} folder={folder} />}
      {!empty && <Filters filter={filter} counts={read.data?.counts} readers={base.readers} />}
      {!empty && <FilterExpression kb={kb} expression={filter.expression} />}
      <ErrorAlert error={!read.error && lost} />
      <QueryResult of={read}>
        {(rows) => (
          <>
            {mayEdit && <BulkActions kb={kb} rows={rows} selection={selection} />}
            {rows.total > 0 ? (
              <DocumentTable key={rows.filter.key} rows={rows} selection={mayEdit ? selection : undefined} />
            ) : empty ? (
              <EmptyState title="No documents yet">
                {filter.folder ? "This folder is empty." : "Upload files or add URLs to get started."}
              </EmptyState>
            ) : (
              <EmptyState title="No matching documents">Change or remove a filter.</EmptyState>
            )}
          </>
        )}
      </QueryResult>
    </>
  );
}
