import { Alert, Badge, Button, NativeSelect } from "@mantine/core";
import { QualityService, type TestQuestion, type TestRun } from "@v1/quality_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../api/calls";
import { count } from "../../ui/format";
import { Section } from "../../ui/Page";
import { ErrorAlert, QueryResult } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { AnswerResults } from "./AnswerResults";
import { AskLink, Figures, Numbers, percent } from "./parts";
import { settingOf } from "./setting";

export function titleOf({ number, label }: TestRun): string {
  return label ? `Run ${number}: ${label}` : `Run ${number}`;
}

export function meanRank(run: TestRun): string {
  return run.meanRank ? run.meanRank.toFixed(2) : "–";
}

interface QuestionProps {
  kb: string;
  questions: TestQuestion[];
}

/** Compares a run, question by question, with the previous run of its kind or the one in the URL. */
export function Run({ kb, number, runs, questions }: QuestionProps & { number: number; runs: TestRun[] }): ReactNode {
  const [address, change] = useUrlParams();
  const testsAnswers = runs.some((run) => run.number === number && run.answers);
  const others = runs.filter((run) => run.number !== number && Boolean(run.answers) === testsAnswers);
  const previous = others.find((run) => run.number < number)?.number;
  const other = others.find((run) => run.number === Number(address.get("with") ?? previous))?.number;
  const read = useCallQuery(QualityService.method.getTestRun, { knowledgeBase: kb, number });
  const beside = useCallQuery(
    QualityService.method.getTestRun,
    { knowledgeBase: kb, number: other },
    { enabled: Boolean(other) },
  );
  const choices = [
    { value: "0", label: "No comparison" },
    ...others.map((run) => ({ value: String(run.number), label: `Compared with ${titleOf(run)}` })),
  ];
  const actions = (
    <>
      {others.length > 0 && (
        <NativeSelect
          aria-label="Compare with"
          w={220}
          data={choices}
          value={other ?? 0}
          onChange={(event) => change({ with: event.target.value })}
        />
      )}
      <Button variant="default" onClick={() => change({ run: "", with: "" })}>
        All runs
      </Button>
    </>
  );
  return (
    <QueryResult of={read}>
      {({ run }) =>
        run && (
          <Section title={titleOf(run)} about={`Revision ${run.revision} · ${settingOf(run)}`} actions={actions}>
            <ComparisonWarnings run={run} other={beside.data?.run} />
            <ErrorAlert error={beside.error} />
            {run.answers ? (
              <AnswerResults kb={kb} questions={questions} run={run} other={beside.data?.run} />
            ) : (
              <>
                <Figures
                  of={{
                    "Hit rate": percent(run.hitRate),
                    "Hit rate at rank 1": percent(run.firstHitRate),
                    "Mean rank": meanRank(run),
                    "Mean reciprocal rank": run.meanReciprocalRank.toFixed(2),
                  }}
                />
                <Ranks kb={kb} questions={questions} run={run} other={beside.data?.run} />
              </>
            )}
          </Section>
        )
      }
    </QueryResult>
  );
}

function ComparisonWarnings({ run, other }: { run: TestRun; other?: TestRun }): ReactNode {
  const cautions = [
    run.fallbackCount &&
      `A fallback search method was used for ${count(run.fallbackCount, "question")}: the rate limit for vector operations was reached, or a dependency was unavailable.`,
    run.unsettled && "The ranking was not final: documents were changing or still being embedded.",
    other && other.questionsHash !== run.questionsHash && "The test questions changed between these runs.",
  ].filter(Boolean);
  return cautions.length > 0 && <Alert color="yellow">{cautions.join(" ")}</Alert>;
}

/** Rank 0 means not found, which sorts after all others. */
const sortRank = (rank: number): number => rank || Number.MAX_SAFE_INTEGER;

/** Lists each question's rank, worst first. */
function Ranks({ kb, questions, run, other }: QuestionProps & { run: TestRun; other?: TestRun }): ReactNode {
  const body = [...run.results]
    .sort((a, b) => sortRank(b.rank) - sortRank(a.rank))
    .map(({ questionId, rank }) => {
      const query = questions.find(({ id }) => id === questionId)?.query;
      const was = other?.results.find((result) => result.questionId === questionId)?.rank;
      const gain = sortRank(was ?? rank) - sortRank(rank);
      return [
        query ? <AskLink key="question" kb={kb} query={query} /> : "Deleted question",
        ...(other ? [was === undefined ? "not in run" : was || "not found"] : []),
        <div key="rank">
          {gain !== 0 && (
            <Badge miw="max-content" color={gain > 0 ? "teal" : "red"}>
              {gain > 0 ? "better" : "worse"}
            </Badge>
          )}{" "}
          {rank || "not found"}
        </div>,
      ];
    });
  return <Numbers head={["Question", ...(other ? [`Rank in run ${other.number}`] : []), "Rank"]} body={body} />;
}
