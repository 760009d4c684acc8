"""A double-array trie of 32-bit units, which Go reads in place from the binary.

The layout is that of darts-clone, which the model's normalisation rules use too, so one reader
in Go (trie.go) serves both. The transition from node n by byte b is:

    child = n ^ offset(unit[n]) ^ b        valid if label(unit[child]) == b

A node that ends a key has a child by byte 0 whose unit is the key's value.
"""

import numpy as np

HAS_VALUE = 1 << 8
IS_VALUE = 1 << 31  # also set on unused units, so that their label matches no byte
OFFSET_SHIFT = 10
MAX_UNITS = 1 << 21  # an offset has 21 bits
SEARCHED = 1 << 12  # how far back from the end the search for free units starts


def build(keys: dict[bytes, int]) -> np.ndarray:
    """Returns the units of a trie that maps the keys, which have no byte 0, to their values."""
    return _Builder(keys).units()


class _Builder:
    def __init__(self, keys: dict[bytes, int]) -> None:
        self._keys = sorted(keys.items())
        self._units = [IS_VALUE] * MAX_UNITS
        self._taken = bytearray(MAX_UNITS)
        # Each base is used once: two nodes with the same base would see each other's children.
        self._bases = bytearray(MAX_UNITS)
        self._first_free = 1
        self._end = 1

    def units(self) -> np.ndarray:
        self._units[0], self._taken[0] = 0, 1
        waiting = [(0, 0, len(self._keys), 0)]  # node, start and end of its keys, depth
        while waiting:
            waiting.extend(self._place_children(*waiting.pop()))
        return np.array(self._units[: -(-self._end // 256) * 256], "<u4")

    def _place_children(self, node: int, start: int, stop: int, depth: int) -> list[tuple[int, int, int, int]]:
        groups = self._group(start, stop, depth)
        base = self._find_base([label for label, _, _ in groups])
        self._units[node] |= (node ^ base) << OFFSET_SHIFT
        below = []
        for label, first, last in groups:
            child = base ^ label
            if label == 0:
                self._units[node] |= HAS_VALUE
                self._units[child] = IS_VALUE | self._keys[first][1]
            else:
                self._units[child] = label
                below.append((child, first, last, depth + 1))
        return below

    def _group(self, start: int, stop: int, depth: int) -> list[tuple[int, int, int]]:
        """Splits sorted keys by their byte at depth; a key that ends there has byte 0."""
        groups: list[tuple[int, int, int]] = []
        for i in range(start, stop):
            key = self._keys[i][0]
            label = key[depth] if len(key) > depth else 0
            if groups and groups[-1][0] == label:
                groups[-1] = (label, groups[-1][1], i + 1)
            else:
                groups.append((label, i, i + 1))
        return groups

    def _find_base(self, labels: list[int]) -> int:
        """Finds and reserves the first base at which all children of a node fit."""
        taken, bases = self._taken, self._bases
        self._first_free = taken.index(0, self._first_free)
        at = max(self._first_free, self._end - SEARCHED)
        while True:
            at = taken.index(0, at)
            base = at ^ labels[0]
            if not bases[base] and not any(taken[base ^ label] for label in labels):
                break
            at += 1
        bases[base] = 1
        for label in labels:
            taken[base ^ label] = 1
            self._end = max(self._end, (base ^ label) + 1)
        return base
