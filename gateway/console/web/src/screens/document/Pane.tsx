import { ActionIcon, Group, NativeSelect, Paper, Title } from "@mantine/core";
import { type ReactNode, useMemo } from "react";
import { count } from "../../ui/format";

interface PaneProps {
  title: string;
  tools?: ReactNode;
  /** Stays in place above the part that scrolls. */
  pinned?: ReactNode;
  children: ReactNode;
}

/** One of the two side-by-side panes, which scroll independently. */
export function Pane({ title, tools, pinned, children }: PaneProps): ReactNode {
  return (
    <Paper className="pane">
      <Group className="pane-head" gap="xs">
        <Title order={2} size="h3" mr="auto">
          {title}
        </Title>
        {tools}
      </Group>
      {pinned}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard has to reach what scrolls */}
      <section className="pane-body" aria-label={title} tabIndex={0}>
        {children}
      </section>
    </Paper>
  );
}

/** Scrolls an element into view within its pane, without scrolling the page. */
export function reveal(element: Element | null | undefined): void {
  const pane = element?.closest(".pane-body");
  if (!element || !pane) return;
  const frame = pane.getBoundingClientRect();
  const { top, height, left, right } = element.getBoundingClientRect();
  if (top < frame.top || top + Math.max(height, frame.height / 5) > frame.bottom)
    pane.scrollTop += top - frame.top - frame.height / 8;
  // Only a zoomed page scrolls sideways.
  if (left < frame.left || right > frame.right) pane.scrollLeft += left - frame.left - 8;
}

interface PagerProps {
  noun: string;
  at: number;
  of: number;
  onChange(to: number): void;
}

export function Pager({ noun, at, of, onChange }: PagerProps): ReactNode {
  const options = useMemo(
    () =>
      Array.from({ length: of }, (_, i) => i + 1).map((n) => (
        <option key={n} value={n}>{`${count(n)} of ${count(of)}`}</option>
      )),
    [of],
  );
  // Use aria-disabled: a disabled button would lose the focus on the last page.
  const step = (label: string, sign: string, to: number): ReactNode => {
    const beyond = to < 1 || to > of;
    return (
      <ActionIcon
        variant="default"
        size={30}
        aria-label={`${label} ${noun}`}
        aria-disabled={beyond}
        data-disabled={beyond || undefined}
        onClick={() => beyond || onChange(to)}
      >
        {sign}
      </ActionIcon>
    );
  };
  return (
    of > 1 && (
      <Group gap={4} wrap="nowrap">
        {step("Previous", "‹", at - 1)}
        <NativeSelect
          size="xs"
          aria-label={`Go to ${noun}`}
          value={at}
          onChange={(event) => onChange(Number(event.target.value))}
        >
          {options}
        </NativeSelect>
        {step("Next", "›", at + 1)}
      </Group>
    )
  );
}
