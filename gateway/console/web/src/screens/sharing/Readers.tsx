import { CloseButton, NativeSelect, Text } from "@mantine/core";
import type { AccessEffect } from "@v1/access_effect_pb";
import type { ReactNode } from "react";
import { useHasRole } from "../../api/caller";
import { count } from "../../ui/format";
import type { Rule } from "../../ui/RuleFields";
import { FolderLink } from "../documents/folders/FolderLink";
import { describeFolder } from "../documents/folders/paths";
import { Avatar } from "./Avatar";
import { type Choice, type Draft, entriesOf, isOpen, withEntry, withOpen } from "./draft";
import { capitalized, describeRule, kindOf, nameOf } from "./names";
import { useGroups } from "./PrincipalPicker";

/** The rule of a folder above. Only some users may read its lists. */
export interface Inherited {
  folder: string;
  access?: Rule;
}

const choices = [
  { value: "addAllow", label: "Can read" },
  { value: "addDeny", label: "Blocked" },
];
const blindChoices = [...choices, { value: "removeAllow", label: "Remove" }, { value: "removeDeny", label: "Unblock" }];

/** A rule may have thousands of principals, which are easier to edit as text. */
const maxRows = 100;

interface Props {
  draft: Draft;
  onChange(draft: Draft): void;
  effect?: AccessEffect;
  inherits: boolean;
}

/** The people and groups of the rule, and who else can read. */
export function Readers({ draft, onChange, effect, inherits }: Props): ReactNode {
  const entries = entriesOf(draft);
  const groups = useGroups(useHasRole("admin"));

  function describe(principal: string): ReactNode {
    const exclusion = effect?.exclusions.find((each) => each.principal === principal && !each.uncertain);
    const group = groups?.find(({ id }) => `group:${id}` === principal);
    if (effect?.unknownGroups.includes(principal)) {
      return <Caution>Nobody is known to be in this group. Check its spelling.</Caution>;
    }
    if (exclusion) {
      return <Caution>Cannot read it, because of an inherited rule</Caution>;
    }
    return group ? `Group · ${count(group.memberCount, "member")}` : kindOf(principal);
  }

  return (
    <section aria-labelledby="sharing-readers">
      <Heading id="sharing-readers">Who has access</Heading>
      <ul className="sharing-rows">
        {entries.slice(0, maxRows).map(({ principal, choice }) => (
          <Row
            key={principal}
            avatar={<Avatar principal={principal} />}
            name={nameOf(principal)}
            about={describe(principal)}
          >
            <NativeSelect
              size="xs"
              aria-label={`Access of ${nameOf(principal)}`}
              data={draft.blindEdits ? blindChoices : choices}
              value={choice}
              onChange={(event) => onChange(withEntry(draft, principal, event.target.value as Choice))}
            />
            <CloseButton
              aria-label={`Remove ${nameOf(principal)}`}
              onClick={() => onChange(withEntry(draft, principal))}
            />
          </Row>
        ))}
        {entries.length > maxRows && (
          <Row avatar={<Avatar picture="Group" />} name={`${entries.length - maxRows} more`} about="See Advanced" />
        )}
        <Others draft={draft} onChange={onChange} inherits={inherits} />
      </ul>
      {draft.rule && draft.rule.allow.length > 1 && (
        <Text size="sm" c="dimmed" className="written">
          They must also be among {describeRule({ id: "", allow: draft.rule.allow.slice(1), deny: [] })}.
        </Text>
      )}
      {draft.rule?.id && !draft.isTyped && (
        <Text size="sm" c="dimmed" className="written">
          These readers come from the named rule {draft.rule.id}. If you change them here, they no longer follow it.
        </Text>
      )}
    </section>
  );
}

function Others({ draft, onChange, inherits }: Omit<Props, "effect">): ReactNode {
  if (draft.blindEdits) {
    const about = "Only admins can see them. Your changes leave them as they are.";
    return <Row avatar={<Avatar picture="locked" />} name="The present readers" about={about} />;
  }

  const open = isOpen(draft);
  const all = inherits ? "Inherited readers" : "Everyone";
  const others = inherits ? "Those whom the rules below admit" : "Anyone with a role in the knowledge base";
  return (
    <Row
      avatar={<Avatar picture={open && !inherits ? "open" : "locked"} />}
      name={entriesOf(draft).length > 0 && !(open && inherits) ? "Everyone else" : all}
      about={open ? others : "Admins can always read everything"}
    >
      <NativeSelect
        size="xs"
        aria-label="Access of everyone else"
        data={[
          { value: "open", label: "Can read" },
          { value: "closed", label: "No access" },
        ]}
        value={open ? "open" : "closed"}
        onChange={(event) => onChange(withOpen(draft, event.target.value === "open"))}
      />
      <span className="sharing-spacer" />
    </Row>
  );
}

/** The rules that readers must pass too, each with a link to the folder where it can be changed. */
export function InheritedRules({ kb, rules }: { kb: string; rules: Inherited[] }): ReactNode {
  return (
    rules.length > 0 && (
      <section aria-labelledby="sharing-inherited">
        <Heading id="sharing-inherited">Inherited rules, which every reader must pass too</Heading>
        <ul className="sharing-rows">
          {rules.map(({ folder, access }) => (
            <Row
              key={folder}
              avatar={<Avatar picture="folder" />}
              name={access ? capitalized(describeRule(access)) : "Those whom an admin has allowed"}
              about={
                <>
                  From{" "}
                  <FolderLink kb={kb} path={folder}>
                    {describeFolder(folder)}
                  </FolderLink>
                </>
              }
            />
          ))}
        </ul>
      </section>
    )
  );
}

export function Heading({ id, children }: { id: string; children: ReactNode }): ReactNode {
  return (
    <Text component="h3" id={id} size="sm" fw={600}>
      {children}
    </Text>
  );
}

function Caution({ children }: { children: ReactNode }): ReactNode {
  return <span className="sharing-caution">{children}</span>;
}

interface RowProps {
  avatar: ReactNode;
  name: string;
  about: ReactNode;
  children?: ReactNode;
}

function Row({ avatar, name, about, children }: RowProps): ReactNode {
  return (
    <li>
      {avatar}
      <div className="written">
        <Text size="sm">{name}</Text>
        <Text size="xs" c="dimmed">
          {about}
        </Text>
      </div>
      {children}
    </li>
  );
}
