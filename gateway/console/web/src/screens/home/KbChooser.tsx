import { Button, Checkbox, Popover, Stack, Text, TextInput } from "@mantine/core";
import { useLocalStorage } from "@mantine/hooks";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import { type ReactNode, useState } from "react";
import { useCaller } from "../../api/caller";
import { count, idOf } from "../../ui/format";
import { titleOf } from "./scope";

/** A longer list gets a filter. */
const maxUnfiltered = 8;

/** Which of the user's knowledge bases the home page searches. */
export interface KbChoice {
  all: KnowledgeBase[];
  /** Empty stands for all, including those that are shared later. */
  chosen: KnowledgeBase[];
  choose(kbs: KnowledgeBase[]): void;
}

/** Keeps each user's choice in the browser, so that it also applies to their next visit. */
export function useKbChoice(all: KnowledgeBase[]): KbChoice {
  const caller = useCaller();
  const [stored, store] = useLocalStorage<unknown>({
    key: `granary.home.${caller?.tenant}.${caller?.subject}`,
    getInitialValueInEffect: false,
  });
  const names = Array.isArray(stored) ? stored : [];

  return {
    all,
    chosen: all.filter(({ name }) => names.includes(name)),
    choose: (kbs) => store(kbs.map(({ name }) => name)),
  };
}

function describe([first, ...others]: KnowledgeBase[]): string {
  if (!first) return "All knowledge bases";
  return others.length > 0 ? count(others.length + 1, "knowledge base") : titleOf(first);
}

export function KbChooser({ all, chosen, choose }: KbChoice): ReactNode {
  const [filter, setFilter] = useState("");
  const matches = (kb: KnowledgeBase): boolean =>
    `${kb.displayName} ${idOf(kb.name)}`.toLowerCase().includes(filter.trim().toLowerCase());
  const shown = all.filter(matches);

  function toggle(kb: KnowledgeBase): void {
    choose(chosen.includes(kb) ? chosen.filter((other) => other !== kb) : [...chosen, kb]);
  }

  return (
    <Popover position="top-start" width={280} shadow="md" trapFocus returnFocus withinPortal={false}>
      <Popover.Target>
        <Button
          className="home-chooser"
          variant="subtle"
          px={4}
          fz={13}
          fw={500}
          aria-label={`Search in: ${describe(chosen)}`}
        >
          <span className="home-chosen">{describe(chosen)}</span>
        </Button>
      </Popover.Target>
      <Popover.Dropdown p="sm">
        {all.length > maxUnfiltered && (
          <TextInput
            type="search"
            aria-label="Filter knowledge bases"
            placeholder="Filter"
            mb="xs"
            value={filter}
            onChange={(event) => setFilter(event.target.value)}
            // Enter would send the question, whose form this is in.
            onKeyDown={(event) => event.key === "Enter" && event.preventDefault()}
          />
        )}
        <Stack gap="sm" className="home-choices">
          <Checkbox label="All knowledge bases" checked={chosen.length === 0} onChange={() => choose([])} />
          {shown.map((kb) => (
            <Checkbox key={kb.name} label={titleOf(kb)} checked={chosen.includes(kb)} onChange={() => toggle(kb)} />
          ))}
          {shown.length === 0 && (
            <Text size="sm" c="dimmed">
              No knowledge base matches.
            </Text>
          )}
        </Stack>
      </Popover.Dropdown>
    </Popover>
  );
}
