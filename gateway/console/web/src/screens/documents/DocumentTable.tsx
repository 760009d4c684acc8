import { Checkbox, Paper } from "@mantine/core";
import { useMediaQuery, useThrottledCallback } from "@mantine/hooks";
import { useVirtualizer } from "@tanstack/react-virtual";
import { type ReactNode, useEffect, useRef } from "react";
import { useUrlParams } from "../../ui/urlParams";
import { DocumentCells } from "./DocumentCells";
import { firstRow } from "./filter";
import type { Rows } from "./rows";
import type { Selection } from "./selection";

interface Props {
  rows: Rows;
  /** Undefined for read-only users. */
  selection?: Selection;
}

/**
 * A virtualized table. All rows have the same height, so the user can scroll anywhere without loading the
 * rows in between.
 */
export function DocumentTable(props: Props): ReactNode {
  const narrow = useMediaQuery("(max-width: 48em)", false, { getInitialValueInEffect: false });
  const height = narrow ? 84 : 56;
  return <VirtualTable key={height} height={height} {...props} />;
}

function VirtualTable({ rows, selection, height }: Props & { height: number }): ReactNode {
  const [address, change] = useUrlParams();
  const box = useRef<HTMLDivElement>(null);
  const list = useVirtualizer({
    count: rows.total,
    getScrollElement: () => box.current,
    estimateSize: () => height,
    initialOffset: Math.min(firstRow(address), rows.total - 1) * height,
    overscan: 8,
  });
  const items = list.getVirtualItems();
  const notePlace = useThrottledCallback(() => {
    if (box.current) {
      change({ at: Math.floor(box.current.scrollTop / height) || "" }, { replace: true });
    }
  }, 350);
  // The URL may point to a row that does not exist, or no longer does.
  const astray = Math.abs(firstRow(address) - (list.range?.startIndex ?? 0)) > 1 || firstRow(address) >= rows.total;
  useEffect(() => void (astray && notePlace()), [astray, notePlace]);
  return (
    <Paper ref={box} className="documents" component="section" aria-label="List" tabIndex={0} onScroll={notePlace}>
      <table aria-label="Documents" aria-rowcount={rows.total + 1}>
        <Head selection={selection} />
        <tbody style={{ height: list.getTotalSize(), paddingTop: items[0]?.start }}>
          {items.map(({ index }) => {
            const document = rows.documents[index - rows.skip];
            return (
              <tr key={document?.name ?? index} aria-rowindex={index + 2} style={{ height }}>
                {document ? <DocumentCells document={document} selection={selection} /> : <td className="unread" />}
              </tr>
            );
          })}
        </tbody>
      </table>
    </Paper>
  );
}

function Head({ selection }: Pick<Props, "selection">): ReactNode {
  return (
    <thead>
      <tr aria-rowindex={1}>
        {selection && (
          <td>
            <Checkbox
              radius="sm"
              aria-label="Select all matching documents"
              checked={selection.all}
              indeterminate={selection.marked.length > 0}
              onChange={() => selection.setAll(!selection.all)}
            />
          </td>
        )}
        <th className="name">Name</th>
        <th className="state">State</th>
        <th className="figure">Chunks</th>
        <th className="figure">Size</th>
        <th className="figure changed">Updated</th>
      </tr>
    </thead>
  );
}
