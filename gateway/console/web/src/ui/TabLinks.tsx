import type { ReactNode } from "react";
import { Link, useLocation } from "wouter";

export interface Tab {
  to: string;
  label: string;
}

/** Tabs that are links. The current one is the longest prefix of the page's path. */
export function TabLinks({ label, tabs }: { label: string; tabs: Tab[] }): ReactNode {
  const [path] = useLocation();
  const [current] = tabs.filter(({ to }) => `${path}/`.startsWith(`${to}/`)).sort((a, b) => b.to.length - a.to.length);
  return (
    <nav className="tabs" aria-label={label}>
      {tabs.map((tab) => (
        <Link key={tab.to} to={tab.to} aria-current={tab === current ? "page" : undefined}>
          {tab.label}
        </Link>
      ))}
    </nav>
  );
}
