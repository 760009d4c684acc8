import { Button, Group, Text, useComputedColorScheme, useMantineColorScheme } from "@mantine/core";
import { type ReactNode, useRef } from "react";
import { Link } from "wouter";
import { nameOf, useCaller, useHasRole, useIsReader } from "../api/caller";
import { offline } from "../api/connection";
import { session, signOut } from "../api/session";
import { useValue } from "../api/value";
import { warnings } from "../api/warnings";
import { idOf } from "../ui/format";
import { TabLinks } from "../ui/TabLinks";
import logo from "./logo.svg";
import { MemberNotices } from "./MemberNotices";

const sections = [
  { to: "/home", label: "Home" },
  { to: "/kbs", label: "Knowledge bases" },
  { to: "/access", label: "Access" },
  { to: "/llm", label: "LLM", adminOnly: true },
  { to: "/cluster", label: "Cluster" },
  { to: "/start", label: "Get started" },
];

/** The header, navigation and banners around every screen. */
export function Layout({ children }: { children: ReactNode }): ReactNode {
  const credentials = useValue(session);
  const signedIn = Boolean(credentials.tenant || credentials.operator);
  const isAway = useValue(offline);
  const caller = useCaller();
  const admin = useHasRole("admin");
  // Readers get no navigation: the logo leads to their home page.
  const administers = useIsReader() === false || Boolean(credentials.operator);
  const main = useRef<HTMLElement>(null);
  return (
    <>
      <header className="top">
        <button type="button" className="skip" onClick={() => main.current?.focus()}>
          Skip to content
        </button>
        <div className="width">
          <Link to="/" className="brand">
            <img src={logo} alt="" width={28} height={28} />
            Granary
          </Link>
          {administers && <TabLinks label="Sections" tabs={sections.filter(({ adminOnly }) => admin || !adminOnly)} />}
          <Group gap="xs" ml="auto">
            {caller && (
              <Text size="sm" c="dimmed" visibleFrom="md" maw={280} truncate>
                {nameOf(caller)} · {idOf(caller.tenant)}
              </Text>
            )}
            {caller?.member && (
              <Button component={Link} to="/account" variant="default" size="xs">
                Account
              </Button>
            )}
            <ColourSwitch />
            {signedIn && (
              <Button variant="default" size="xs" onClick={() => signOut()}>
                Sign out
              </Button>
            )}
          </Group>
        </div>
      </header>
      {isAway && (
        <div role="alert" className="away">
          The server is unavailable. This page will reconnect automatically.
        </div>
      )}
      <WarningBanner />
      <MemberNotices />
      <main className="width" ref={main} tabIndex={-1}>
        {children}
      </main>
    </>
  );
}

function WarningBanner(): ReactNode {
  const texts = useValue(warnings);
  if (texts.length === 0) {
    return null;
  }
  return (
    <div role="status" aria-label="Warnings" className="warnings">
      <Group className="width" justify="space-between" align="start" gap="xs">
        <Text size="sm" flex="1 1 240px" className="written">
          {texts.join("\n")}
        </Text>
        <Button variant="default" size="compact-sm" onClick={() => warnings.set([])}>
          Dismiss
        </Button>
      </Group>
    </div>
  );
}

function ColourSwitch(): ReactNode {
  const { toggleColorScheme } = useMantineColorScheme({ keepTransitions: true });
  const other = useComputedColorScheme() === "dark" ? "Light" : "Dark";
  return (
    <Button variant="default" size="xs" aria-label={`${other} theme`} onClick={toggleColorScheme}>
      {other}
    </Button>
  );
}
