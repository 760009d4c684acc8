import { Combobox, Group, Text, TextInput, useCombobox } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { GroupService, type Group as Listed } from "@v1/group_pb";
import { MemberService } from "@v1/member_pb";
import type { ReactNode } from "react";
import { useHasRole } from "../../api/caller";
import { api, useCallQuery } from "../../api/calls";
import { count } from "../../ui/format";
import { Avatar } from "./Avatar";
import { nameOf } from "./names";

/** The number of people, and of groups, that the list offers. */
const maxMatches = 5;

interface Option {
  principal: string;
  about: string;
  /** The text may just as well be the name of a person, so Enter alone does not choose it. */
  isGuess?: boolean;
}

interface Props {
  label: string;
  /** The text in the field. */
  value: string;
  onChange(text: string): void;
  onPick(principal: string): void;
  /** Offers no groups. Text that is no address is then the ID of a user. */
  peopleOnly?: boolean;
  error?: string;
  autofocus?: boolean;
}

/** Finds people and groups by name. Those who may not list them type an address, or the exact name of a group. */
export function PrincipalPicker({ label, value, onChange, onPick, peopleOnly, error, autofocus }: Props): ReactNode {
  const combobox = useCombobox({ onDropdownClose: () => combobox.resetSelectedOption() });
  const mayList = useHasRole("admin");
  const { options, isCurrent } = useOptions(value.trim(), mayList, peopleOnly);

  function pick(principal: string): void {
    onPick(principal);
    onChange("");
    combobox.closeDropdown();
  }

  return (
    <Combobox store={combobox} onOptionSubmit={pick} withinPortal={false} shadow="md">
      <Combobox.Target withExpandedAttribute>
        <TextInput
          label={label}
          placeholder={mayList ? "Name or email address" : "Email address"}
          role="combobox"
          autoComplete="off"
          value={value}
          error={error}
          data-autofocus={autofocus || undefined}
          onClick={() => combobox.openDropdown()}
          onBlur={() => combobox.closeDropdown()}
          onChange={(event) => {
            onChange(event.target.value);
            combobox.resetSelectedOption();
            combobox.openDropdown();
          }}
          onKeyDown={(event) => {
            if (event.key !== "Enter") {
              return;
            }
            event.preventDefault(); // it would save the dialog
            const first = options[0];
            if (combobox.getSelectedOptionIndex() < 0 && value.trim() && isCurrent && first && !first.isGuess) {
              pick(first.principal);
            }
          }}
        />
      </Combobox.Target>
      <Combobox.Dropdown hidden={options.length === 0}>
        <Combobox.Options aria-label="Matches">
          {options.map(({ principal, about }) => (
            <Combobox.Option key={principal} value={principal}>
              <Group gap="sm" wrap="nowrap">
                <Avatar principal={principal} />
                <div className="written">
                  <Text size="sm">{nameOf(principal)}</Text>
                  <Text size="xs" className="sharing-about">
                    {about}
                  </Text>
                </div>
              </Group>
            </Combobox.Option>
          ))}
        </Combobox.Options>
      </Combobox.Dropdown>
    </Combobox>
  );
}

/** Returns the groups of the directory, if the user may list them. */
export function useGroups(enabled: boolean): Listed[] | undefined {
  const queryFn = async () => {
    const all: Listed[] = [];
    let pageToken = "";
    do {
      const page = await api(GroupService).listGroups({ pageSize: 1000, pageToken });
      all.push(...page.groups);
      pageToken = page.nextPageToken;
    } while (pageToken);
    return all;
  };
  return useQuery({ queryKey: [GroupService.method.listGroups.name, "all"], queryFn, enabled, staleTime: 30_000 }).data;
}

function useOptions(text: string, mayList: boolean, peopleOnly = false): { options: Option[]; isCurrent: boolean } {
  const [query] = useDebouncedValue(text, 150);
  const request = { query: query.slice(0, 256), pageSize: 50 };
  const members = useCallQuery(MemberService.method.listMembers, request, { enabled: mayList });
  const groups = useGroups(mayList && !peopleOnly);

  // The server also finds the members of a group by its name, but here the group itself is meant.
  const words = text.toLowerCase().split(/\s+/);
  const matches = (name: string) => words.every((word) => name.toLowerCase().includes(word));
  const exactFirst = (a: Option, b: Option) =>
    Number(nameOf(b.principal) === text) - Number(nameOf(a.principal) === text);

  const people = (members.data?.members ?? [])
    .filter(({ email }) => matches(email))
    .map(({ email, groups }) => ({ principal: `user:${email}`, about: ["Member", ...groups.slice(0, 3)].join(" · ") }));
  const teams = (peopleOnly ? [] : (groups ?? []))
    .filter(({ id }) => matches(id))
    .map(({ id, memberCount }) => ({ principal: `group:${id}`, about: `Group · ${count(memberCount, "member")}` }));
  const options = [teams, people].flatMap((list) => list.sort(exactFirst).slice(0, maxMatches)).sort(exactFirst);

  // A whole address comes before the longer ones that contain it.
  const typed = typedOption(text, mayList, peopleOnly);
  if (typed && !options.some(({ principal }) => principal === typed.principal)) {
    options.splice(text.includes("@") ? 0 : options.length, 0, typed);
  }

  const isLoading = members.isPending || (!peopleOnly && !groups);
  return { options, isCurrent: !mayList || (query === text && !isLoading) };
}

/** Takes the text itself, because rules can also name those whom only tokens know. It never takes a list for one name. */
function typedOption(text: string, mayList: boolean, peopleOnly: boolean): Option | undefined {
  const address = /^(?:[^<>@]*<([^\s<>@,;]+@[^\s<>@,;]+)>|(?:user:)?([^\s<>@,;:]+@[^\s<>@,;]+))$/.exec(text);
  if (address) {
    return { principal: `user:${(address[1] ?? address[2] ?? "").toLowerCase()}`, about: "Use this address" };
  }
  if (text === "" || /[,;@]/.test(text)) {
    return undefined;
  }
  if (peopleOnly) {
    return { principal: `user:${text.replace(/^user:/, "")}`, about: "Use this user ID" };
  }
  if (/^(user|group|key):\S/.test(text)) {
    return { principal: text, about: "Use this ID" };
  }
  const about = mayList ? "A group that is not in the directory" : "Use this group";
  return { principal: `group:${text}`, about: `${about}. For a person, type their email address`, isGuess: true };
}
