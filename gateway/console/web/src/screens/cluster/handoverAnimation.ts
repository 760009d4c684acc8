import { useReducedMotion } from "@mantine/hooks";
import { type RefObject, useLayoutEffect, useRef, useState } from "react";

/** How long a grain's last position is kept. After a hand-over, it is on no node until it is called again. */
const rememberedMs = 30_000;

/** Animates each [data-grain] element from its last position, to make hand-overs easy to follow. */
export function useHandoverAnimation(): RefObject<HTMLDivElement | null> {
  const board = useRef<HTMLDivElement>(null);
  const [places] = useState(
    () => new Map<string | undefined, { chip: HTMLElement; x: number; y: number; seen: number }>(),
  );
  const still = useReducedMotion();
  useLayoutEffect(() => {
    const seen = performance.now();
    for (const chip of board.current?.querySelectorAll<HTMLElement>("[data-grain]") ?? []) {
      const { offsetLeft: x, offsetTop: y } = chip;
      const was = places.get(chip.dataset.grain);
      if (was && was.chip !== chip && !still) {
        chip.animate({ translate: [`${was.x - x}px ${was.y - y}px`, "0 0"] }, { duration: 700, easing: "ease-in-out" });
      }
      places.set(chip.dataset.grain, { chip, x, y, seen });
    }
    for (const [grain, place] of places) {
      if (seen - place.seen > rememberedMs) {
        places.delete(grain);
      }
    }
  });
  return board;
}
