import { Group, Paper, Table, Text, useComputedColorScheme } from "@mantine/core";
import { type ReactNode, useEffect, useRef, useState } from "react";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";

export interface Series {
  label: string;
  /** One for each step; null where there is none. */
  values: (number | null)[];
}

interface Props {
  title: string;
  /** The label of the x axis, such as "Day". */
  over: string;
  steps: string[];
  /** At most `maxSeries`. Bars of later series are drawn in front, as a part of the earlier ones. */
  series: Series[];
  format(value: number): string;
  bars?: boolean;
  /** The maximum of the y axis. By default, it fits the largest value. */
  most?: number;
}

// A canvas cannot use CSS variables. These colours work on light and dark backgrounds.
const colours = ["#12a085", "#e0701a", "#4489e0", "#a56de2", "#d9558c"];
const inks = { light: { text: "#5a626a", grid: "#e9ecef" }, dark: { text: "#adb1b5", grid: "#3b3b3b" } };
const wholeSteps = Array.from({ length: 10 }, (_, power) => [1, 2, 5].map((n) => n * 10 ** power)).flat();
const height = 200;
export const maxSeries = colours.length;

/** A line or bar chart over evenly spaced steps, with a table of the values for screen readers and keyboards. */
export function Plot(props: Props): ReactNode {
  const { title, series } = props;
  return (
    <Paper component="figure" aria-label={title} p="md" m={0} miw={0}>
      <Text component="figcaption" fw={600} size="sm">
        {title}
      </Text>
      <Canvas {...props} />
      <Group gap="2px 16px" mb={4}>
        {series.map(({ label }, i) => (
          <Text key={label} size="xs" className="written">
            <svg width="14" height="9" aria-hidden="true">
              <rect width="9" height="9" rx="2" fill={colours[i]} />
            </svg>
            {label}
          </Text>
        ))}
      </Group>
      <Values {...props} />
    </Paper>
  );
}

function Canvas(props: Props): ReactNode {
  const holder = useRef<HTMLDivElement>(null);
  const scheme = useComputedColorScheme();
  const [pointed, setPointed] = useState<number | null>();
  useEffect(() => {
    const element = holder.current;
    if (!element) {
      return;
    }
    const plot = new uPlot(
      {
        ...optionsOf(props, inks[scheme]),
        width: element.clientWidth,
        hooks: { setCursor: [({ cursor }) => setPointed(cursor.idx)] },
      },
      [props.steps.map((_, i) => i), ...props.series.map(({ values }) => values)],
      element,
    );
    const sizes = new ResizeObserver(() => element.clientWidth && plot.setSize({ width: element.clientWidth, height }));
    sizes.observe(element);
    return () => {
      sizes.disconnect();
      plot.destroy();
    };
  }, [props, scheme]);
  return (
    <div role="img" aria-label={`Chart: ${props.title}. Its values are in the table below.`}>
      <Text size="xs" c="dimmed" h={18} truncate>
        {typeof pointed === "number" &&
          `${props.over} ${props.steps[pointed]}: ${valuesAt(props, pointed).join(" · ")}`}
      </Text>
      <div ref={holder} style={{ height, contain: "strict" }} />
    </div>
  );
}

function optionsOf({ steps, series, format, bars, most }: Props, ink: typeof inks.light): Omit<uPlot.Options, "width"> {
  const axis = { stroke: ink.text, ticks: { show: false } };
  return {
    height,
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, points: { show: false } },
    scales: {
      x: { time: false, range: () => [-0.5, steps.length - 0.5] },
      y: { range: (_, __, largest) => [0, most ?? Math.max(1, largest * 1.1)] },
    },
    axes: [
      {
        ...axis,
        size: 32,
        gap: 10,
        space: 70,
        incrs: wholeSteps,
        grid: { show: false },
        values: (_, at) => at.map((i) => steps[i] ?? ""),
      },
      {
        ...axis,
        size: 56,
        ...(bars && { incrs: wholeSteps }),
        grid: { stroke: ink.grid, width: 1 },
        values: (_, at) => at.map((n) => format(n)),
      },
    ],
    series: [
      {},
      ...series.map((_, i) =>
        bars
          ? { fill: colours[i], width: 0, paths: uPlot.paths.bars?.({ size: [0.7, 40] }), points: { show: false } }
          : // Later points are smaller, so that equal values do not hide each other.
            {
              stroke: colours[i],
              width: 2,
              spanGaps: true,
              points: { show: true, fill: colours[i], size: 2 + 4 * (series.length - i) },
            },
      ),
    ],
  };
}

function valuesAt({ series, format }: Props, step: number): string[] {
  return series.map(({ values }) => (typeof values[step] === "number" ? format(values[step]) : "–"));
}

function Values(props: Props): ReactNode {
  const [open, setOpen] = useState(false);
  const body = props.steps.map((step, i) => [step, ...valuesAt(props, i)]).reverse();
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>Show as table</summary>
      {open && (
        <Table
          className="written"
          layout="fixed"
          data={{ head: [props.over, ...props.series.map(({ label }) => label)], body }}
        />
      )}
    </details>
  );
}
