import { Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { AccessRuleService } from "@v1/access_rule_pb";
import { type Document, DocumentService, DocumentState } from "@v1/document_pb";
import { type ReactNode, useState } from "react";
import { api } from "../../api/calls";
import { count } from "../../ui/format";
import { ErrorAlert } from "../../ui/QueryResult";
import { topLevel } from "../documents/folders/paths";
import { nameOf } from "./names";
import { PrincipalPicker } from "./PrincipalPicker";

/** The number of a folder's documents that are checked, each with a call of its own. */
const maxChecked = 20;

interface Props {
  kb: string;
  /** A document, or else the path of a folder. */
  subject: Document | string;
}

interface Verdict {
  name: string;
  label: string;
  visible: boolean;
  explanation: string;
}

/** Says what one person can read under the saved rules, and why. */
export function CheckPerson({ kb, subject }: Props): ReactNode {
  const [text, setText] = useState("");
  const [user, setUser] = useState("");
  const isFolder = typeof subject === "string";
  const { data, error } = useQuery({
    queryKey: [AccessRuleService.method.explainAccess.name, kb, isFolder ? subject : subject.name, user],
    queryFn: () => check(kb, subject, user),
    enabled: user !== "",
    gcTime: 0,
  });

  return (
    <Stack gap="xs">
      <PrincipalPicker label="Person" peopleOnly value={text} onChange={setText} onPick={(p) => setUser(nameOf(p))} />
      <div role="status" aria-label="Result of the check" className="written">
        {data && (
          <>
            <Text size="sm" fw={600}>
              {summarize(user, data.verdicts, isFolder, data.hasMore)}
            </Text>
            <ul className="sharing-verdicts">
              {data.verdicts.map(({ name, label, visible, explanation }) => (
                <li key={name}>
                  {isFolder && <b data-gains={visible}>{`${label}: ${visible ? "can" : "cannot"} read. `}</b>}
                  {explanation}
                </li>
              ))}
            </ul>
            <Text size="xs" c="dimmed">
              This checks the saved rules. A person also needs a role in the knowledge base.
            </Text>
          </>
        )}
      </div>
      <ErrorAlert error={error} />
    </Stack>
  );
}

async function check(
  kb: string,
  subject: Document | string,
  user: string,
): Promise<{ verdicts: Verdict[]; hasMore: boolean }> {
  const page =
    typeof subject === "string"
      ? await api(DocumentService).listDocuments({
          parent: kb,
          folder: subject === topLevel ? "" : subject,
          pageSize: maxChecked,
        })
      : { documents: [subject], nextPageToken: "" };

  const explain = async ({ name, displayName }: Document): Promise<Verdict> => {
    const { visible, explanation } = await api(AccessRuleService).explainAccess({ document: name, asUser: { user } });
    return { name, label: displayName, visible, explanation };
  };
  const verdicts = await Promise.all(
    page.documents.filter(({ state }) => state !== DocumentState.DELETING).map(explain),
  );
  return {
    verdicts: verdicts.sort((a, b) => Number(a.visible) - Number(b.visible)),
    hasMore: page.nextPageToken !== "",
  };
}

function summarize(user: string, verdicts: Verdict[], isFolder: boolean, hasMore: boolean): string {
  const readable = verdicts.filter(({ visible }) => visible).length;
  if (!isFolder) {
    return `${user} ${readable > 0 ? "can" : "cannot"} read this document.`;
  }
  if (verdicts.length === 0) {
    return "The folder has no documents to check.";
  }

  const all = count(verdicts.length, "document");
  return `${user} can read ${readable} of ${hasMore ? `the first ${all}. Open another one to check it` : all}.`;
}
