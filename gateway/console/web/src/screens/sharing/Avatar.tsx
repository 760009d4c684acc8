import type { ReactNode } from "react";
import { kindOf, nameOf } from "./names";

const outlines = {
  Group: "M5.5 8.5a3 3 0 1 0 6 0a3 3 0 1 0-6 0M3 19a5.5 5 0 0 1 11 0M15 5.7a3 3 0 0 1 0 5.6M17 14.5a5 5 0 0 1 4 4.5",
  "API key": "M3 12a4 4 0 1 0 8 0a4 4 0 1 0-8 0M11 12h10v3M17 12v3",
  folder: "M3 5h6l2 3h10v11H3z",
  open: "M3 12a9 9 0 1 0 18 0a9 9 0 1 0-18 0h18M12 3c-5 5-5 13 0 18c5-5 5-13 0-18",
  locked: "M5 11h14v9H5zM8 11V8a4 4 0 0 1 8 0v3",
};

type Picture = keyof typeof outlines;

/** The round picture beside a name: a person's initial, or an outline. */
export function Avatar({ principal = "", picture }: { principal?: string; picture?: Picture }): ReactNode {
  const outline: string | undefined = outlines[picture ?? (kindOf(principal) as Picture)];
  return (
    <span className="sharing-avatar" data-kind={picture ?? kindOf(principal)} aria-hidden="true">
      {outline ? (
        <svg viewBox="0 0 24 24" aria-hidden="true">
          <path d={outline} />
        </svg>
      ) : (
        [...nameOf(principal)][0]?.toUpperCase()
      )}
    </span>
  );
}
