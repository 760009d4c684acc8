import type { MessageInitShape } from "@bufbuild/protobuf";
import { errorOf } from "@granary/errors";
import { Text } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData } from "@tanstack/react-query";
import type { AccessEffect, ReaderEffect } from "@v1/access_effect_pb";
import { AccessRuleService, type PreviewAccessChangeRequestSchema } from "@v1/access_rule_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../api/calls";
import { count, idOf } from "../../ui/format";
import { topLevel } from "../documents/folders/paths";
import { capitalized, describeAudience, listOf } from "./names";
import "./sharing.css";

export type PreviewRequest = MessageInitShape<typeof PreviewAccessChangeRequestSchema>;

export interface Preview {
  effect?: AccessEffect;
  /** Why the server would refuse the change, or cannot preview it. */
  problem?: string;
  /** The effect is that of an earlier request. */
  isStale: boolean;
}

/** Asks the server for the effect of a change, once the user has paused. A request without a change has none. */
export function usePreview(request: PreviewRequest): Preview {
  const text = JSON.stringify(request);
  const [settledText] = useDebouncedValue(text, 200);
  const settled: PreviewRequest = JSON.parse(settledText);
  const read = useCallQuery(AccessRuleService.method.previewAccessChange, settled, {
    enabled: Boolean(settled.change),
    placeholderData: keepPreviousData,
    staleTime: 0,
    gcTime: 0,
  });

  if (!request.change) {
    return { isStale: false };
  }
  const problem = read.error ? errorOf(read.error).message.replace(/^[A-Z_]+: /, "") : undefined;
  return { effect: read.data?.effect, problem, isStale: text !== settledText || read.isFetching };
}

/** Says what saving would do. `listsFolders` is for a rule that can cover more than one document. */
export function Effect({ preview, listsFolders }: { preview: Preview; listsFolders?: boolean }): ReactNode {
  const { effect, problem, isStale } = preview;
  return (
    <section className="sharing-effect written" aria-label="Effect" aria-live="polite" aria-busy={isStale}>
      <Text size="sm" fw={600}>
        When you save
      </Text>
      {problem && (
        <Text size="sm" className="sharing-caution">
          The effect is not known: {problem}
        </Text>
      )}
      {!problem && !effect && <Text size="sm">Checking who gains and loses access…</Text>}
      {!problem && effect && <Lines effect={effect} listsFolders={listsFolders} />}
    </section>
  );
}

function Lines({ effect, listsFolders }: { effect: AccessEffect; listsFolders?: boolean }): ReactNode {
  const { gains, losses, publicKeys, listsOnly, documentCount } = effect;
  const [gain, lose] = listsOnly ? ["May gain", "May lose"] : ["Gains", "Loses"];
  const readers = (verb: string, list: ReaderEffect[]) =>
    list.map((each) => ({ verb, who: capitalized(describeAudience(each)), documents: each.documentCount }));
  const visitors = (verb: string, field: "gainedCount" | "lostCount") =>
    publicKeys.map((key) => {
      const name = key.displayName || idOf(key.name);
      return {
        verb,
        who: `Website visitors, with ${name ? `the public key ${name}` : "a public key"}`,
        documents: key[field],
      };
    });

  const lines = [
    ...readers(gain, gains),
    ...visitors("Gains", "gainedCount"),
    ...readers(lose, losses),
    ...visitors("Loses", "lostCount"),
  ].filter(({ documents }) => documents > 0n);
  return (
    <>
      {(listsFolders || documentCount > 1n) && <Text size="sm">{describeCoverage(effect)}</Text>}
      {lines.length === 0 && documentCount > 0n && <Text size="sm">Nobody gains or loses access.</Text>}
      <ul>
        {lines.map(({ verb, who, documents }) => (
          <li key={verb + who}>
            <b data-gains={/gain/i.test(verb)}>
              {verb} {count(documents, "document")}
            </b>
            <span>{who}</span>
          </li>
        ))}
      </ul>
      {effect.partial && (
        <Text size="sm">There are too many readers to check them all, so others may be affected.</Text>
      )}
    </>
  );
}

function describeCoverage({ documentCount, folders, folderCount }: AccessEffect): string {
  if (documentCount === 0n) {
    return "The rule covers no documents yet. It will apply to those that are added.";
  }

  const places = folders.slice(0, 5).map(({ folder, documentCount }) => {
    const name = folder === topLevel ? "the top level" : folder;
    return folderCount > 1n ? `${name} (${count(documentCount)})` : name;
  });
  const more = Number(folderCount) - places.length;
  return `The rule covers ${count(documentCount, "document")} in ${listOf(more > 0 ? [...places, count(more, "more folder")] : places)}.`;
}
