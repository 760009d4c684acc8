import type { AnswerScore } from "@v1/quality_pb";
import { session } from "../../api/session";

/** Reports whether an answer, or any answer of a run, lacks what its question expects. */
export function hasFailed(score?: AnswerScore): boolean {
  return !!score && (score.phrasesPresent < score.phrasesExpected || score.documentsCited < score.documentsExpected);
}

/** The server stores only scores, so the answers of a run last as long as the page that started it. */
const answers = new Map<string, Map<string, string>>();
session.subscribe(() => answers.clear());

/** Keeps the answers of a run, by the id of their question. */
export function rememberAnswers(kb: string, run: number, texts: Map<string, string>): void {
  answers.set(`${kb}/${run}`, texts);
}

export function recallAnswer(kb: string, run: number, questionId: string): string | undefined {
  return answers.get(`${kb}/${run}`)?.get(questionId);
}
