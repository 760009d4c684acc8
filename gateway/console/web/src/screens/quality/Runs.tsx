import { Anchor, Badge, Button, Group, NativeSelect, Text } from "@mantine/core";
import { type ListTestQuestionsResponse, QualityService, type TestRun } from "@v1/quality_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useCaller } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { Section } from "../../ui/Page";
import { maxSeries, Plot, type Series } from "../../ui/Plot";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { useUrlParams } from "../../ui/urlParams";
import { Verdict } from "./AnswerResults";
import { AnswerRunForm } from "./AnswerRunForm";
import { isLocked, Locked } from "./locked";
import { Numbers, percent, TextLink } from "./parts";
import { meanRank, Run, titleOf } from "./Run";
import { RunForm } from "./RunForm";
import { settingOf } from "./setting";

type NamedRun = TestRun & { setting: string };

export function Runs({ kb }: { kb: string }): ReactNode {
  const read = useCallQuery(QualityService.method.listTestRuns, { knowledgeBase: kb });
  const set = useCallQuery(QualityService.method.listTestQuestions, { knowledgeBase: kb });
  const [address, change] = useUrlParams();
  if (isLocked(read.error)) return <Locked what="test runs" />;

  const number = Number(/^\d{1,9}$/.exec(address.get("run") ?? ""));
  const close = (run?: number): void => change({ new: "", run }, { replace: true });
  return (
    <>
      <QueryResult of={read}>
        {({ runs }) => (
          <QueryResult of={set}>
            {(now) =>
              number ? (
                <Run kb={kb} number={number} runs={runs} questions={now.questions} />
              ) : (
                <>
                  <AnswerRuns kb={kb} runs={runs.filter((run) => run.answers)} set={now} />
                  <SearchRuns kb={kb} runs={runs.filter((run) => !run.answers)} set={now} />
                </>
              )
            }
          </QueryResult>
        )}
      </QueryResult>
      {address.get("new") === "run" && <RunForm kb={kb} onClose={close} />}
      {address.get("new") === "answers" && set.data && (
        <AnswerRunForm kb={kb} questionCount={set.data.questions.length} onClose={close} />
      )}
    </>
  );
}

interface ListProps {
  kb: string;
  runs: TestRun[];
  set: ListTestQuestionsResponse;
}

/** These runs show no hit rate, which can be perfect while every answer is wrong. */
function AnswerRuns({ kb, runs, set }: ListProps): ReactNode {
  const [, change] = useUrlParams();
  const canRun = useCaller()?.answersConfigured && set.questions.length > 0;
  if (!canRun && runs.length === 0) return null;

  const share = (met = 0, expected = 0): string => (expected ? `${met} of ${expected}` : "–");
  const body = runs.map((run) => [
    <div key="run" className="written">
      <RunLink kb={kb} run={run} />
      <Text size="sm" c="dimmed">
        {run.retrieval?.research && "Research mode · "}
        <RelativeTime time={run.createTime} />
      </Text>
    </div>,
    share(run.answers?.phrasesPresent, run.answers?.phrasesExpected),
    share(run.answers?.documentsCited, run.answers?.documentsExpected),
    <Verdict key="verdict" score={run.answers} />,
  ]);
  return (
    <Section
      title="Answer tests"
      about="Whether the LLM's answers have the expected phrase, and cite the expected document."
      actions={canRun && <Button onClick={() => change({ new: "answers" })}>Test the answers</Button>}
    >
      {runs.length > 0 && <Numbers head={["Run", "Phrase", "Document", "Result"]} body={body} />}
    </Section>
  );
}

function SearchRuns({ kb, runs, set }: ListProps): ReactNode {
  const [address, change] = useUrlParams();
  const named = runs.map((run) => ({ ...run, setting: settingOf(run, runs) }));
  const filters = (["revision", "setting"] as const).map((name) => {
    const values = [...new Set(named.map((run) => String(run[name])))];
    return { name, values, value: values.find((value) => value === address.get(name)) ?? "" };
  });
  const shown = named.filter((run) => filters.every(({ name, value }) => !value || String(run[name]) === value));
  return (
    <Section
      title="Search tests"
      about={`How often the expected result is retrieved, and at which rank. Current revision: ${set.revision}.`}
      actions={set.questions.length > 0 && <Button onClick={() => change({ new: "run" })}>Test the search</Button>}
    >
      {runs.length > 1 && (
        <Group gap="xs">
          {filters.map(({ name, values, value }) => (
            <NativeSelect
              key={name}
              aria-label={`Filter by ${name}`}
              maw="100%"
              data={[{ value: "", label: `All ${name}s` }, ...values]}
              value={value}
              onChange={(event) => change({ [name]: event.target.value })}
            />
          ))}
        </Group>
      )}
      {shown.length ? (
        <>
          <Trends runs={shown} />
          <RunTable kb={kb} runs={shown} />
        </>
      ) : (
        <EmptyState title={runs.length ? "No runs match these filters" : "No search tests yet"}>
          Run the <TextLink to={`/kbs/${kb}/quality/questions`}>test questions</TextLink> before and after a change.
        </EmptyState>
      )}
    </Section>
  );
}

/** Plots the runs that are comparable with the newest, with one line for each setting. */
function Trends({ runs }: { runs: NamedRun[] }): ReactNode {
  const alike = runs.filter((run) => run.questionsHash === runs[0]?.questionsHash && !run.fallbackCount);
  const revisions = [...new Set(alike.map((run) => run.revision))].sort((a, b) => Number(a - b));
  const settings = [...new Set(alike.map((run) => run.setting))].slice(0, maxSeries).sort();
  const lines = (figure: (run: TestRun) => number | null): Series[] =>
    settings.map((label) => ({
      label,
      values: revisions.map((revision) => {
        const newest = alike.find((run) => run.revision === revision && run.setting === label);
        return newest ? figure(newest) : null;
      }),
    }));
  const axis = { over: "Revision", steps: revisions.map(String) };
  return (
    alike.length > 1 && (
      <div className="quality-pair">
        <Plot title="Hit rate by revision" {...axis} most={1} format={percent} series={lines((run) => run.hitRate)} />
        <Plot
          title="Mean rank by revision (lower is better)"
          {...axis}
          format={(rank) => rank.toFixed(2)}
          series={lines((run) => run.meanRank || null)}
        />
      </div>
    )
  );
}

function RunTable({ kb, runs }: { kb: string; runs: NamedRun[] }): ReactNode {
  const body = runs.map((run) => [
    <div key={run.number} className="written">
      <RunLink kb={kb} run={run} />
      <Text size="sm" c="dimmed">
        {run.setting} · <RelativeTime time={run.createTime} />
      </Text>
      <Group gap={4}>
        {run.questionsHash !== runs[0]?.questionsHash && <Badge color="gray">different questions</Badge>}
        {run.fallbackCount > 0 && <Badge color="yellow">fallback used</Badge>}
        {run.unsettled && <Badge color="yellow">not final</Badge>}
      </Group>
    </div>,
    String(run.revision),
    percent(run.hitRate),
    meanRank(run),
  ]);
  return <Numbers head={["Run", "Revision", "Hit rate", "Mean rank"]} body={body} />;
}

function RunLink({ kb, run }: { kb: string; run: TestRun }): ReactNode {
  return (
    <Anchor component={Link} to={`/kbs/${kb}/quality/runs?run=${run.number}`} size="sm" fw={600}>
      {titleOf(run)}
    </Anchor>
  );
}
