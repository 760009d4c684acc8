import type { ReactNode } from "react";
import { Page } from "../../ui/Page";

export default function Documents(_: { kb: string }): ReactNode {
  return <Page title="Documents" />;
}
