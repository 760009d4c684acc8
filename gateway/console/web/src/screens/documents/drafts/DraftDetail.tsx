import { Button, Flex, Text } from "@mantine/core";
import { keepPreviousData } from "@tanstack/react-query";
import { type Draft, DraftService } from "@v1/draft_pb";
import type { ReactNode } from "react";
import { useLocation } from "wouter";
import { api, useCallMutation, useCallQuery } from "../../../api/calls";
import { useValue } from "../../../api/value";
import { Dialog } from "../../../ui/Dialog";
import { idOf } from "../../../ui/format";
import { Section } from "../../../ui/Page";
import { ErrorAlert, QueryResult } from "../../../ui/QueryResult";
import { RelativeTime } from "../../../ui/RelativeTime";
import { useUrlParams } from "../../../ui/urlParams";
import { AddDocuments } from "../AddDocuments";
import { UploadRule, useUploadRule } from "../UploadRule";
import { partTimeoutMs, requestFor } from "../upload";
import { getUploadQueue, type Target } from "../uploadQueue";
import { ChunkSizes, useChunking } from "./ChunkSizes";
import { Estimate } from "./Estimate";
import { Preview } from "./Preview";
import { Sources } from "./Sources";

const { commitDraft, deleteDraft, estimateDraft, getDraft, previewDraft } = DraftService.method;

function targetOf(kb: string, draft: string): Target {
  return {
    key: draft,
    outdates: [getDraft, estimateDraft, previewDraft],
    async send(source, sending) {
      const request = { parent: draft, ...(await requestFor(kb, source, sending)) };
      const options = { signal: sending.signal, timeoutMs: partTimeoutMs };
      return (await api(DraftService).addDraftSource(request, options)).replaced ? "updated" : "added";
    },
  };
}

export function DraftDetail({ kb, uid, name }: { kb: string; uid: string; name: string }): ReactNode {
  const read = useCallQuery(getDraft, { name }, { gcTime: 0 });
  return <QueryResult of={read}>{({ draft }) => draft && <DraftEditor kb={kb} uid={uid} draft={draft} />}</QueryResult>;
}

function DraftEditor({ kb, uid, draft }: { kb: string; uid: string; draft: Draft }): ReactNode {
  const { name, sources } = draft;
  const [address, change] = useUrlParams();
  const [, navigate] = useLocation();
  const target = targetOf(kb, name);
  const { busy } = useValue(getUploadQueue(target).shown);
  const access = useUploadRule(uid);
  const chunking = useChunking();
  const commit = useCallMutation(commitDraft);
  const discard = useCallMutation(deleteDraft);
  const thenLeave = { onSuccess: () => navigate(`/kbs/${kb}/documents`, { replace: true }) };
  const actions = (
    <>
      <Button variant="default" onClick={() => change({ do: "discard" }, { replace: true })}>
        Discard
      </Button>
      <Button
        disabled={busy || !sources.length}
        loading={commit.isPending}
        onClick={() => commit.mutate({ name, chunking }, thenLeave)}
      >
        Add to knowledge base
      </Button>
    </>
  );
  const about = (
    <>
      This draft is not searchable yet. It expires <RelativeTime time={draft.expireTime} />.
    </>
  );
  return (
    <Section title={draft.displayName || "Draft"} about={about} actions={actions}>
      <ErrorAlert error={commit.error} />
      <AddDocuments kb={kb} target={target} slim={sources.length > 0} access={access} />
      <UploadRule uid={uid} />
      {sources.length > 0 && <EstimateAndPreview kb={kb} draft={draft} />}
      {address.get("do") === "discard" && (
        <Dialog
          title="Discard this draft?"
          action="Discard"
          danger
          change={discard}
          onSubmit={() => discard.mutate({ name }, thenLeave)}
          onClose={() => change({ do: "" }, { replace: true })}
        >
          <Text size="sm">The draft's sources are deleted. The knowledge base is not affected.</Text>
        </Dialog>
      )}
    </Section>
  );
}

/** The estimate and preview of a draft's sources, with the chosen chunk sizes. */
function EstimateAndPreview({ kb, draft }: { kb: string; draft: Draft }): ReactNode {
  const [address] = useUrlParams();
  const estimate = useCallQuery(
    estimateDraft,
    { name: draft.name, chunking: useChunking() },
    {
      placeholderData: keepPreviousData,
      refetchInterval: ({ state }) => (state.data?.pendingCount && !state.error ? 5000 : false),
    },
  );
  const estimated = new Map(estimate.data?.sources.map((source) => [source.name, source]));
  const sources = draft.sources.map((source) => estimated.get(source.name) ?? source);
  const shown = sources.find(({ name }) => idOf(name) === address.get("source")) ?? sources[0];
  return (
    <>
      <ChunkSizes kb={kb} />
      <QueryResult of={estimate}>{(figures) => <Estimate of={figures} />}</QueryResult>
      <Flex gap="md" direction={{ base: "column", sm: "row" }} align={{ sm: "start" }}>
        <Sources sources={sources} shown={shown} />
        {shown && !estimate.error && <Preview source={shown} />}
      </Flex>
    </>
  );
}
