import { type ReactNode, useEffect, useRef } from "react";
import { Link, useLocation } from "wouter";

export interface Tab {
  to: string;
  label: string;
}

/**
 * Tabs that are links. The current one is the longest prefix of the page's path. On a phone they stay in one row, which
 * scrolls sideways.
 */
export function TabLinks({ label, tabs }: { label: string; tabs: Tab[] }): ReactNode {
  const [path] = useLocation();
  const [current] = tabs.filter(({ to }) => `${path}/`.startsWith(`${to}/`)).sort((a, b) => b.to.length - a.to.length);
  const row = useRef<HTMLElement>(null);

  // biome-ignore lint/correctness/useExhaustiveDependencies: the current link moves when these change
  useEffect(() => {
    const nav = row.current;
    if (!nav) return;

    const observer = new ResizeObserver(() => revealCurrent(nav)); // it also reports the first size
    observer.observe(nav);
    return () => observer.disconnect();
  }, [current?.to, tabs.length]);

  return (
    <nav ref={row} className="tabs" aria-label={label} onScroll={(event) => markOverflow(event.currentTarget)}>
      {tabs.map((tab) => (
        <Link key={tab.to} to={tab.to} aria-current={tab === current ? "page" : undefined}>
          {tab.label}
        </Link>
      ))}
    </nav>
  );
}

/** Scrolls the current tab to the middle of its row. scrollIntoView would also scroll the page. */
function revealCurrent(nav: HTMLElement): void {
  const link = nav.querySelector<HTMLElement>("[aria-current]");
  if (link) nav.scrollLeft = link.offsetLeft - (nav.clientWidth - link.offsetWidth) / 2;
  markOverflow(nav);
}

/** Tells the style sheet on which sides there are more tabs. */
function markOverflow(nav: HTMLElement): void {
  nav.toggleAttribute("data-more-before", nav.scrollLeft > 1);
  nav.toggleAttribute("data-more-after", nav.scrollLeft + nav.clientWidth < nav.scrollWidth - 1);
}
