import { Anchor, Group, Paper, Table, Text } from "@mantine/core";
import { type ReactNode, useLayoutEffect, useRef } from "react";
import { Link } from "wouter";
import { renderExcerpt } from "../../text/excerpt";
import { buildQuery } from "../../ui/urlParams";
import "../../text/prose.css";

export function percent(share: number): string {
  return share.toLocaleString("en", { style: "percent", maximumFractionDigits: 1 });
}

/** Cards with labelled key figures. */
export function Figures({ of }: { of: Record<string, string> }): ReactNode {
  return (
    <dl className="quality-figures">
      {Object.entries(of).map(([name, value]) => (
        <Paper key={name} p="md">
          <Text component="dt" size="sm" c="dimmed">
            {name}
          </Text>
          <Text component="dd" fz={24} fw={650}>
            {value}
          </Text>
        </Paper>
      ))}
    </dl>
  );
}

/** A table of numbers, with labels in the first column. */
export function Numbers({ head, body }: { head: string[]; body: ReactNode[][] }): ReactNode {
  return (
    <Paper p="xs">
      <Table className="quality-numbers" horizontalSpacing={6} data={{ head, body }} />
    </Paper>
  );
}

export function Rows({ children }: { children: ReactNode }): ReactNode {
  return (
    <Paper component="ul" m={0} p={0}>
      {children}
    </Paper>
  );
}

/** A list row. On a narrow screen, `aside` wraps below the content. */
export function Row({
  children,
  about,
  aside,
}: {
  children: ReactNode;
  about: ReactNode;
  aside: ReactNode;
}): ReactNode {
  return (
    <Group component="li" className="quality-row" px="md" py="sm" gap="xs">
      <div className="written" style={{ flex: "1 1 280px" }}>
        {children}
        <Text size="sm" c="dimmed">
          {about}
        </Text>
      </div>
      <Group gap="xs">{aside}</Group>
    </Group>
  );
}

/** Links a query to the search screen. */
export function AskLink({ kb, query }: { kb: string; query: string }): ReactNode {
  const search = `/kbs/${kb}/search${buildQuery({ q: query })}`;
  return (
    <Anchor component={Link} to={search} size="sm" fw={600} lineClamp={4} className="written">
      {query}
    </Anchor>
  );
}

/** A link inside a sentence. */
export function TextLink({ to, children }: { to: string; children: ReactNode }): ReactNode {
  return (
    <Anchor component={Link} to={to} inherit underline="always">
      {children}
    </Anchor>
  );
}

/** Quotes an answer or a passage. Its headings become bold text, because they are not those of the page. */
export function Prose({ text, mediaType = "text/markdown" }: { text: string; mediaType?: string }): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const prose = renderExcerpt(text, "", "", mediaType);
    for (const heading of prose.querySelectorAll("h1, h2, h3, h4, h5, h6")) heading.role = "presentation";
    box.current?.replaceChildren(prose);
  }, [text, mediaType]);
  return <div ref={box} className="quality-quote" />;
}
