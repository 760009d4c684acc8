import type { ReactNode } from "react";
import { Page } from "../../ui/Page";

export default function Start(): ReactNode {
  return <Page title="Start" />;
}
