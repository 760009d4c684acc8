import { Anchor } from "@mantine/core";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { buildQuery } from "../../../ui/urlParams";
import { topLevel } from "./paths";

/** Returns the console's path for a folder. It has no selection, so that none carries over from another list. */
export function folderUrl(kb: string, path: string): string {
  return `/kbs/${kb}/documents${buildQuery({ folder: path === topLevel ? "" : path })}`;
}

export function FolderLink({ kb, path, children }: { kb: string; path: string; children?: ReactNode }): ReactNode {
  return (
    <Anchor component={Link} to={folderUrl(kb, path)} inherit>
      {children ?? path}
    </Anchor>
  );
}
