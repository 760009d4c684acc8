import { Text } from "@mantine/core";
import { AnswerLog } from "@v1/config_pb";
import { QualityService, type ReviewSettings } from "@v1/quality_pb";
import { type ReactNode, useEffect } from "react";
import { useCaller } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { Value } from "../../api/value";
import { count } from "../../ui/format";

/** What the page says about the answer log now. Each question sends it along, and the server logs no more than that. */
export const announcedLog = new Value(AnswerLog.OFF);

export function useReviewSettings(): ReviewSettings | undefined {
  const options = { staleTime: 60_000, refetchOnWindowFocus: true };
  return useCallQuery(QualityService.method.getReviewSettings, {}, options).data?.settings;
}

/** Tells users, before they ask, what others can see of their questions. Only `answers` can be logged. */
export function LogNotice({ answers }: { answers: boolean }): ReactNode {
  const settings = useReviewSettings();
  const isMember = Boolean(useCaller()?.member);
  const { answerLog = AnswerLog.OFF, retentionDays = 0 } = settings ?? {};
  useEffect(() => {
    announcedLog.set(answerLog);
    return () => announcedLog.set(AnswerLog.OFF);
  }, [answerLog]);

  return (
    <Text size="xs" c="dimmed" w="100%" role="note">
      {settings && describe(answers ? answerLog : AnswerLog.OFF, retentionDays, isMember)}
    </Text>
  );
}

function describe(log: AnswerLog, days: number, isMember: boolean): string {
  if (log === AnswerLog.OFF) {
    return isMember
      ? "Editors see a question, without your name, if it finds no full answer or several people ask it."
      : "Editors can see your questions, without your name.";
  }
  const name = log === AnswerLog.NAMED ? "with" : "without";
  return `Editors can read your questions and the answers for ${count(days, "day")}, ${name} your name.`;
}
