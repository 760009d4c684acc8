import type { ReactNode } from "react";
import { Page } from "../../ui/Page";

export default function Cluster(_: { tab?: string }): ReactNode {
  return <Page title="Cluster" />;
}
