"""Bounded concurrency with threads."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

T = TypeVar("T")


def each(things: Iterable[T], do: Callable[[T], bool], concurrency: int) -> None:
    """Calls ``do`` for each item, ``concurrency`` at a time, and stops when it returns False."""
    left = deque(things)

    def work() -> None:
        while True:
            try:
                thing = left.popleft()
            except IndexError:
                return
            if not do(thing):
                left.clear()

    with ThreadPoolExecutor(max(1, min(concurrency, len(left)))) as pool:
        try:
            for done in [pool.submit(work) for _ in range(concurrency)]:
                done.result()
        finally:
            left.clear()  # so that ^C waits for what is under way only
