import { Button, Group, Text } from "@mantine/core";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useCaller, useHasRole } from "../../api/caller";

/** Leads to the LLM's settings, or to a first answer if there is an LLM. */
export function Answers({ kb }: { kb?: string }): ReactNode {
  const isAdmin = useHasRole("admin");
  if (useCaller()?.answersConfigured) {
    return <Next to={kb ? `/kbs/${kb}/chat` : "/home"} action="Ask a question" says="An LLM is connected." />;
  }
  if (!isAdmin) return <Text size="sm">Ask an admin to connect an LLM.</Text>;
  return <Next to={kb ? `/llm?kb=${kb}` : "/llm"} action="Connect an LLM" says="Search works without one." />;
}

export function Colleagues(): ReactNode {
  if (!useHasRole("admin")) return <Text size="sm">Ask an admin to invite them.</Text>;
  return <Next to="/access/members?dialog=invite" action="Invite colleagues" says="Each gets a link to sign in." />;
}

function Next({ to, action, says }: { to: string; action: string; says: string }): ReactNode {
  return (
    <Group gap="sm">
      <Button component={Link} to={to} variant="light">
        {action}
      </Button>
      <Text size="sm">{says}</Text>
    </Group>
  );
}
