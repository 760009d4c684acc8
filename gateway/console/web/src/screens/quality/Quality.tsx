import type { ReactNode } from "react";
import { Page } from "../../ui/Page";

export default function Quality(_: { kb: string; tab?: string }): ReactNode {
  return <Page title="Quality" />;
}
