import { type ReactNode, useEffect } from "react";
import type { PickedFile } from "../documents/filePicker";
import { topLevel } from "../documents/folders/paths";
import { usePlacement } from "../documents/placement/usePlacement";

interface Props {
  kb: string;
  files: PickedFile[];
  /** It must keep its identity between renders. */
  send(files: PickedFile[]): void;
}

/** Asks about each pick whose names exist. It is loaded on demand, to keep the first screen within its budget. */
export default function Placement({ kb, files, send }: Props): ReactNode {
  const { place, prompt } = usePlacement(kb);
  useEffect(() => place({ folder: topLevel, files, send }), [place, files, send]);
  return prompt;
}
