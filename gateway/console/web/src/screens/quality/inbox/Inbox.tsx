import { Anchor, Button, Group, NativeSelect, Text } from "@mantine/core";
import { AnswerLog } from "@v1/config_pb";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import { QualityService, type ReviewItem, ReviewState } from "@v1/quality_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useHasRole } from "../../../api/caller";
import { useCallQuery } from "../../../api/calls";
import { Section } from "../../../ui/Page";
import { EmptyState, QueryResult } from "../../../ui/QueryResult";
import { buildQuery, useUrlParams } from "../../../ui/urlParams";
import { useReviewSettings } from "../../chat/LogNotice";
import { isLocked } from "../locked";
import { Row, Rows, TextLink } from "../parts";
import { Item } from "./Item";
import { ItemBadge, ItemFacts, titleOf } from "./ItemFacts";

const lists = [
  { value: "", label: "Open", state: ReviewState.OPEN },
  { value: "resolved", label: "Resolved", state: ReviewState.RESOLVED },
  { value: "dismissed", label: "Dismissed", state: ReviewState.DISMISSED },
  { value: "helpful", label: "Rated helpful", state: ReviewState.HELPFUL },
  { value: "log", label: "Answer log", state: ReviewState.LOGGED },
] as const;

export function Inbox({ kb, base }: { kb: string; base: KnowledgeBase }): ReactNode {
  const id = useUrlParams()[0].get("item");
  return id ? <Item key={id} kb={kb} base={base} id={id} /> : <Items kb={kb} />;
}

function Items({ kb }: { kb: string }): ReactNode {
  const [address, change] = useUrlParams();
  const { value, state } = lists.find((list) => list.value === address.get("show")) ?? lists[0];
  const pageToken = address.get("page") ?? "";
  const request = { knowledgeBase: kb, state, pageSize: 25, pageToken };
  const read = useCallQuery(QualityService.method.listReviewItems, request, { gcTime: 0 });

  if (isLocked(read.error)) {
    return (
      <EmptyState title="You may not open this inbox">
        Some documents here are restricted. Under Access, Conversations, an admin can let you see the items whose
        sources you may read.
      </EmptyState>
    );
  }

  const next = read.data?.nextPageToken;
  const filter = (
    <NativeSelect
      aria-label="Show"
      data={lists.map(({ value, label }) => ({ value, label }))}
      value={value}
      onChange={(event) => change({ show: event.target.value, page: "" })}
    />
  );
  return (
    <Section title="Inbox" about="Open a question to see what went wrong, and to repair it." actions={filter}>
      {read.data?.restricted && <Text size="sm">You see only the items whose sources you may read.</Text>}
      <QueryResult of={read}>
        {({ items }) =>
          items.length ? (
            <Rows>
              {items.map((item) => (
                <ItemRow key={item.id} kb={kb} item={item} />
              ))}
            </Rows>
          ) : (
            <Empty state={state} />
          )
        }
      </QueryResult>
      <Group gap="xs">
        {pageToken && (
          <Button variant="default" onClick={() => change({ page: "" })}>
            Newest
          </Button>
        )}
        {next && (
          <Button variant="default" onClick={() => change({ page: next })}>
            Older
          </Button>
        )}
      </Group>
      <SettingsNote />
    </Section>
  );
}

function ItemRow({ kb, item }: { kb: string; item: ReviewItem }): ReactNode {
  const to = `/kbs/${kb}/quality/inbox${buildQuery({ item: item.id }, location.search)}`;
  return (
    <Row about={<ItemFacts item={item} />} aside={<ItemBadge item={item} />}>
      <Anchor component={Link} to={to} size="sm" fw={600} lineClamp={4}>
        {titleOf(item)}
      </Anchor>
      <Text size="sm" lineClamp={2}>
        {item.feedback[0]?.comment}
      </Text>
    </Row>
  );
}

function Empty({ state }: { state: ReviewState }): ReactNode {
  if (state !== ReviewState.OPEN) return <EmptyState title="This list is empty" />;
  return (
    <EmptyState title="Nothing to review">
      A question appears here when a user rates its answer as not helpful, or when no answer is found.
    </EmptyState>
  );
}

function SettingsNote(): ReactNode {
  const settings = useReviewSettings();
  const isAdmin = useHasRole("admin");
  return (
    <Text size="sm" c="dimmed">
      {settings?.answerLog === AnswerLog.OFF && "The answer log is off, so you see only the answers that users share. "}
      {isAdmin && <TextLink to="/access/conversations">Choose what is logged, and who can review</TextLink>}
    </Text>
  );
}
