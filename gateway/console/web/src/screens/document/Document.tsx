import type { ReactNode } from "react";
import { Page } from "../../ui/Page";

export default function Document(_: { kb: string; doc: string }): ReactNode {
  return <Page title="Document" />;
}
