import type { ReactNode } from "react";
import { fileType } from "../text/icons";

export function FileIcon({ mediaType }: { mediaType: string }): ReactNode {
  const { name, colour, outline } = fileType(mediaType);
  return (
    <svg className="file-icon" viewBox="0 0 24 24" role="img" aria-label={name} stroke={colour}>
      <path d={outline} />
    </svg>
  );
}
