import { Stack } from "@mantine/core";
import { useQueries } from "@tanstack/react-query";
import { type Document, DocumentService, DocumentState } from "@v1/document_pb";
import { type KnowledgeBase, KnowledgeBaseService } from "@v1/knowledge_base_pb";
import { ListOrder } from "@v1/order_pb";
import type { ReactNode } from "react";
import { api } from "../../api/calls";

const maxStarters = 4;

/** Each knowledge base costs up to two calls, so only the first few are asked. */
const maxKbs = 4;

/** How many of the newest documents are searched for good titles. */
const maxDocuments = 20;
const maxTitleLength = 100;

/** What programs write when the author has set no title, such as "Microsoft Word - draft3.doc". */
const placeholderTitle = /^(untitled|microsoft \w+ - )|\.(docx?|pptx?|xlsx?|pdf|indd|dvi|md|txt|html?)$/i;

interface Offer {
  /** The starter questions that editors have set. */
  written: string[];
  /** Made from the titles of documents, for a knowledge base without any. */
  derived: string[];
}

/** Reads only the assistant's settings and the documents that the user may read, and never what others have asked. */
async function readOffer(name: string, signal: AbortSignal): Promise<Offer> {
  const { starterQuestions } = await api(KnowledgeBaseService).getAssistant({ knowledgeBase: name }, { signal });
  if (starterQuestions.length > 0) return { written: starterQuestions, derived: [] };

  const newest = { parent: name, states: [DocumentState.READY], order: ListOrder.NEWEST_FIRST, pageSize: maxDocuments };
  const { documents } = await api(DocumentService).listDocuments(newest, { signal });

  // The title of a verified answer is a question, often in the words of the colleague who asked it.
  const files = documents.filter(({ verification }) => !verification);
  return { written: [], derived: subjectsOf(files).map((subject) => `Summarize “${subject}”`) };
}

/** Returns the titles that each name one document. Names stand in only if there is no such title. */
function subjectsOf(documents: Document[]): string[] {
  const titles = documents
    .map(({ title }) => title)
    .filter((title) => title && title.length <= maxTitleLength && !placeholderTitle.test(title))
    .filter((title, _, all) => all.indexOf(title) === all.lastIndexOf(title));
  return titles.length > 0 ? titles : documents.flatMap(({ displayName }) => displayName || []);
}

/** Takes the first of each list, then the second of each, and so on. */
function interleave(lists: string[][]): string[] {
  return Array.from({ length: maxStarters }, (_, i) => lists.flatMap((list) => list[i] ?? [])).flat();
}

/** Questions to start a conversation with. A knowledge base that cannot be read now offers none. */
export function Starters({ kbs, onAsk }: { kbs: KnowledgeBase[]; onAsk(question: string): void }): ReactNode {
  const reads = useQueries({
    queries: kbs.slice(0, maxKbs).map(({ name }) => ({
      queryKey: ["starter questions", name],
      queryFn: ({ signal }: { signal: AbortSignal }) => readOffer(name, signal),
      staleTime: 60_000,
    })),
  });

  // Buttons that appear one by one would move under the pointer.
  if (reads.some(({ isPending }) => isPending)) return null;

  const offers = reads.flatMap(({ data }) => data ?? []);
  const all = [
    ...interleave(offers.map(({ written }) => written)),
    ...interleave(offers.map(({ derived }) => derived)),
  ];
  const questions = [...new Set(all)].slice(0, maxStarters);
  if (questions.length === 0) return null;

  return (
    <Stack gap="xs" mt="sm" role="group" aria-label="Starter questions">
      {questions.map((question) => (
        <button key={question} type="button" className="chat-source" dir="auto" onClick={() => onAsk(question)}>
          {question}
        </button>
      ))}
    </Stack>
  );
}
