import { Anchor, Badge, Button, Group, NativeSelect, Text } from "@mantine/core";
import { type ListTestQuestionsResponse, QualityService, type TestRun } from "@v1/quality_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useCallQuery } from "../../api/calls";
import { Section } from "../../ui/Page";
import { maxSeries, Plot, type Series } from "../../ui/Plot";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { useUrlParams } from "../../ui/urlParams";
import { Numbers, percent, TextLink } from "./parts";
import { meanRank, Run, titleOf } from "./Run";
import { RunForm } from "./RunForm";
import { settingOf } from "./setting";

type NamedRun = TestRun & { setting: string };

export function Runs({ kb }: { kb: string }): ReactNode {
  const read = useCallQuery(QualityService.method.listTestRuns, { knowledgeBase: kb });
  const set = useCallQuery(QualityService.method.listTestQuestions, { knowledgeBase: kb });
  const [address, change] = useUrlParams();
  const number = Number(/^\d{1,9}$/.exec(address.get("run") ?? ""));
  return (
    <>
      <QueryResult of={read}>
        {({ runs }) => (
          <QueryResult of={set}>
            {(now) =>
              number ? (
                <Run kb={kb} number={number} runs={runs} questions={now.questions} />
              ) : (
                <AllRuns kb={kb} runs={runs} set={now} />
              )
            }
          </QueryResult>
        )}
      </QueryResult>
      {address.has("new") && <RunForm kb={kb} onClose={(run) => change({ new: "", run }, { replace: true })} />}
    </>
  );
}

function AllRuns({ kb, runs, set }: { kb: string; runs: TestRun[]; set: ListTestQuestionsResponse }): ReactNode {
  const [address, change] = useUrlParams();
  const named = runs.map((run) => ({ ...run, setting: settingOf(run, runs) }));
  const filters = (["revision", "setting"] as const).map((name) => {
    const values = [...new Set(named.map((run) => String(run[name])))];
    return { name, values, value: values.find((value) => value === address.get(name)) ?? "" };
  });
  const shown = named.filter((run) => filters.every(({ name, value }) => !value || String(run[name]) === value));
  return (
    <Section
      title="Test runs"
      about={`How often the expected result is retrieved, and at which rank. Current revision: ${set.revision}.`}
      actions={set.questions.length > 0 && <Button onClick={() => change({ new: "run" })}>New run</Button>}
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
        <EmptyState title={runs.length ? "No runs match these filters" : "No runs yet"}>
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
      <Anchor component={Link} to={`/kbs/${kb}/quality/runs?run=${run.number}`} size="sm" fw={600}>
        {titleOf(run)}
      </Anchor>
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
