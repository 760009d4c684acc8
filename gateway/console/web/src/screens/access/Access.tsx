import type { ReactNode } from "react";
import { Page } from "../../ui/Page";

export default function Access(_: { tab?: string }): ReactNode {
  return <Page title="Access" />;
}
