import { Stack } from "@mantine/core";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import type { ReactNode } from "react";
import { Redirect } from "wouter";
import { useCaller, useHasRole } from "../../api/caller";
import { KbPage } from "../../ui/KbPage";
import { Spinner } from "../../ui/QueryResult";
import { TabLinks } from "../../ui/TabLinks";
import { VerifiedAnswers } from "../verified/VerifiedAnswers";
import { FeedbackList } from "./FeedbackList";
import { Overview } from "./Overview";
import { Questions } from "./Questions";
import { Runs } from "./Runs";
import { TopQueries } from "./TopQueries";
import { Unanswered } from "./Unanswered";
import "./quality.css";

const parts = [
  { id: "", label: "Overview", Part: Overview },
  { id: "queries", label: "Top queries", Part: TopQueries },
  { id: "feedback", label: "Feedback", Part: FeedbackList },
  { id: "unanswered", label: "Unanswered", Part: Unanswered },
  { id: "questions", label: "Test questions", Part: Questions },
  { id: "runs", label: "Test runs", Part: Runs },
  { id: "verified", label: "Verified answers", Part: VerifiedAnswers },
];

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
    return caller ? <Redirect to={home} replace /> : <Spinner />;
  }
  return (
    <Stack className="quality" gap="lg">
      {editor && (
        <TabLinks label="Quality" tabs={parts.map(({ id, label }) => ({ label, to: id ? `${home}/${id}` : home }))} />
      )}
      <shown.Part kb={kb} />
    </Stack>
  );
}
