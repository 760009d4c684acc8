import { Anchor, Paper, Stack, Text } from "@mantine/core";
import type { Hit } from "@v1/search_pb";
import type { ReactNode } from "react";
import { webAddress } from "../../text/dom";
import { nameOf, openingOf, titleOf, trailOf } from "../../text/passage";
import type { TimeRange } from "../../text/time";
import { FileIcon } from "../../ui/FileIcon";
import { formatDate } from "../../ui/format";
import { useUrlParams } from "../../ui/urlParams";
import { Verified } from "../../ui/Verified";
import { HitFigure, Passage, placeOf } from "../ask/HitList";
import { citationOf, citedDocument } from "./CitationPane";

type SomeHits = [Hit, ...Hit[]];

/** Groups hits by document, in the order of each document's first hit. A count or a list is a group of its own. */
export function byDocument(hits: Hit[]): SomeHits[] {
  const groups = new Map<string | Hit, SomeHits>();
  for (const hit of hits) {
    const key = hit.document || hit.attachment || hit;
    const earlier = groups.get(key);
    groups.set(key, earlier ? [...earlier, hit] : [hit]);
  }
  return [...groups.values()];
}

/** The line below a document's title: where it is, its file name, its date, and a link to its page. */
export function DocumentFacts({ hit, place }: { hit: Hit; place?: string }): ReactNode {
  const address = webAddress(hit.sourceUrl);
  const facts = [place, nameOf(hit) !== titleOf(hit) && nameOf(hit), formatDate(hit.documentTime)].filter(Boolean);
  return (
    <Text size="xs" c="dimmed" className="written">
      {facts.join(" · ")}
      {address && facts.length > 0 && " · "}
      {address && (
        <Anchor href={address} target="_blank" rel="noreferrer" inherit underline="always">
          Open original
        </Anchor>
      )}
    </Text>
  );
}

/** Says where in its document a hit is, or returns "". */
export function locationOf(hit: Hit, time?: TimeRange): string {
  return [trailOf(hit, titleOf(hit)), placeOf(hit, time).replace(/^, /, "")].filter(Boolean).join(", ");
}

interface Props {
  hits: Hit[];
  title: string;
  /** Returns the time at which the answer cites a hit. */
  timeOf(hit: Hit): TimeRange | undefined;
}

/** The sources of an answer. Their numbers are their positions in `hits`. */
export function Sources({ hits, title, timeOf }: Props): ReactNode {
  return (
    <Stack gap={4} role="group" aria-label={title}>
      <Text size="xs" fw={600} c="dimmed">
        {title}
      </Text>
      {byDocument(hits).map((group) => {
        const [first] = group;
        const number = hits.indexOf(first) + 1;
        if (!first.document && !first.attachment) return <Calculation key={number} hit={first} number={number} />;

        const Item = first.attachment ? AttachedPassage : CitedPassage;
        return (
          <Paper key={number} px="sm" py={6} bg="transparent">
            <Text size="sm" fw={600} className="written">
              <FileIcon mediaType={first.mediaType} />
              {titleOf(first)}
              {first.verified && <Verified />}
            </Text>
            <DocumentFacts hit={first} place={first.attachment && "Your attachment"} />
            {group.map((hit) => (
              <Item key={hits.indexOf(hit)} hit={hit} number={hits.indexOf(hit) + 1} time={timeOf(hit)} />
            ))}
          </Paper>
        );
      })}
    </Stack>
  );
}

/** Only its tables and lists are Markdown. An asterisk or an underscore belongs to the SQL, or to a value. */
function escapeCalculation(text: string): string {
  return text.replace(/[*_`~[<]/g, "\\$&");
}

/** A count or a list that the server made for the answer. */
function Calculation({ hit, number }: { hit: Hit; number: number }): ReactNode {
  return (
    <details>
      <summary>
        <span className="citation">{number}</span>
        {hit.displayName}
      </summary>
      <Passage hit={{ ...hit, text: escapeCalculation(hit.text) }} />
    </details>
  );
}

/** An attachment is no document, so its passages open in place. A calculation over it has no range in its text. */
function AttachedPassage({ hit, number }: { hit: Hit; number: number }): ReactNode {
  const text = hit.end ? hit.text : escapeCalculation(hit.text);
  return (
    <details data-citation={number}>
      <summary className="chat-source">
        <span className="citation">{number}</span>
        <span>{locationOf(hit) || openingOf(hit) || "Show the passage"}</span>
      </summary>
      <Passage hit={{ ...hit, text: text || "This passage is not available." }} />
    </details>
  );
}

/** Opens the passage of an attachment that has this number in the turn around an element. */
export function revealAttached(within: Element | null, number: number): void {
  const passage = within?.closest("article")?.querySelector<HTMLDetailsElement>(`[data-citation="${number}"]`);
  if (!passage) return;

  passage.open = true;
  passage.querySelector("summary")?.focus();
  passage.scrollIntoView({ block: "nearest" });
}

function CitedPassage({ hit, number, time }: { hit: Hit; number: number; time?: TimeRange }): ReactNode {
  const [address, go] = useUrlParams();
  const place = citationOf(hit, time);
  const isOpen =
    citedDocument(address, String(place.kb)) === hit.document && address.get("from") === String(place.from);

  return (
    <>
      <button type="button" className="chat-source" aria-current={isOpen} onClick={() => go(place)}>
        <span className="citation">{number}</span>
        <span>{locationOf(hit, time) || openingOf(hit) || "Show the passage"}</span>
      </button>
      {!!hit.figure?.descriptionStart && (
        <Text size="xs" c="dimmed">
          This source includes an AI-generated description of the figure.
        </Text>
      )}
      <HitFigure hit={hit} />
    </>
  );
}
