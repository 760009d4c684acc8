import { Stack, Text } from "@mantine/core";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import { QualityService, ReviewState } from "@v1/quality_pb";
import type { ReactNode } from "react";
import { Redirect } from "wouter";
import { useCaller, useHasRole } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { count } from "../../ui/format";
import { KbPage } from "../../ui/KbPage";
import { Spinner } from "../../ui/QueryResult";
import { TabLinks } from "../../ui/TabLinks";
import { reviewReason } from "../verified/state";
import { useVerifiedAnswers, VerifiedAnswers } from "../verified/VerifiedAnswers";
import { Inbox } from "./inbox/Inbox";
import { Overview } from "./Overview";
import { TextLink } from "./parts";
import { Questions } from "./Questions";
import { Runs } from "./Runs";
import { TopQueries } from "./TopQueries";
import "./quality.css";

const parts = [
  { id: "", label: "Overview", Part: Overview },
  { id: "inbox", label: "Inbox", Part: Inbox },
  { id: "queries", label: "Top queries", Part: TopQueries },
  { id: "questions", label: "Test questions", Part: Questions },
  { id: "runs", label: "Test runs", Part: Runs },
  { id: "verified", label: "Verified answers", Part: VerifiedAnswers },
];

/** Bookmarks of the tabs that the inbox has replaced. */
const formerTabs = ["feedback", "unanswered"];

export default function Quality({ kb, tab = "" }: { kb: string; tab?: string }): ReactNode {
  return <KbPage kb={kb}>{(base) => <Parts kb={kb} base={base} tab={tab} />}</KbPage>;
}

/** All tabs except the overview show users' queries, so they require the editor role. */
function Parts({ kb, base, tab }: { kb: string; base: KnowledgeBase; tab: string }): ReactNode {
  const caller = useCaller();
  const editor = useHasRole("editor", base);
  const home = `/kbs/${kb}/quality`;
  const shown = parts.find(({ id }) => id === tab && (editor || !id));
  if (!shown) {
    return caller ? <Redirect to={editor && formerTabs.includes(tab) ? `${home}/inbox` : home} replace /> : <Spinner />;
  }
  return (
    <Stack className="quality" gap="lg">
      {editor && (
        <TabLinks label="Quality" tabs={parts.map(({ id, label }) => ({ label, to: id ? `${home}/${id}` : home }))} />
      )}
      {editor && tab === "" && <OpenItems kb={kb} />}
      {editor && tab !== "verified" && <DueAnswers kb={kb} />}
      <shown.Part kb={kb} base={base} />
    </Stack>
  );
}

function OpenItems({ kb }: { kb: string }): ReactNode {
  const request = { knowledgeBase: kb, state: ReviewState.OPEN, pageSize: 25 };
  const { data } = useCallQuery(QualityService.method.listReviewItems, request, { gcTime: 0 });
  if (!data?.items.length) return null;
  return (
    <Text size="sm">
      <TextLink to={`/kbs/${kb}/quality/inbox`}>
        {data.nextPageToken && "More than "}
        {count(data.items.length, "question")} got a complaint or no answer
      </TextLink>
    </Text>
  );
}

function DueAnswers({ kb }: { kb: string }): ReactNode {
  const due = useVerifiedAnswers(kb).data?.filter(({ verification }) => reviewReason(verification)).length;
  if (!due) return null;
  return (
    <Text size="sm">
      <TextLink to={`/kbs/${kb}/quality/verified`}>
        {count(due, "verified answer needs", "verified answers need")} a review
      </TextLink>
    </Text>
  );
}
