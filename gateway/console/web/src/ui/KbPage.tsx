import { type KnowledgeBase, KnowledgeBaseService } from "@v1/knowledge_base_pb";
import type { ReactNode } from "react";
import { useRead } from "../api/calls";
import { Loaded } from "./Loaded";
import { Page } from "./Page";
import { TabLinks } from "./TabLinks";

const tabs = { documents: "Documents", ask: "Search", quality: "Quality" };

interface Props {
  kb: string;
  actions?: ReactNode;
  children: (base: KnowledgeBase) => ReactNode;
}

/** A screen of one knowledge base, below its name and tabs. */
export function KbPage({ kb, actions, children }: Props): ReactNode {
  const read = useRead(KnowledgeBaseService.method.getKnowledgeBase, { name: kb });
  const base = read.data?.knowledgeBase;
  return (
    <Page title={base?.displayName || kb} about={base?.description} actions={actions}>
      <TabLinks
        label="Knowledge base"
        tabs={Object.entries(tabs).map(([path, label]) => ({ label, to: `/kbs/${kb}/${path}` }))}
      />
      <Loaded of={read}>{() => base && children(base)}</Loaded>
    </Page>
  );
}
