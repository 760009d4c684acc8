"""Bounded concurrency with tasks."""

from __future__ import annotations

from collections import deque
from collections.abc import Awaitable, Callable, Iterable
from typing import TypeVar

import anyio

T = TypeVar("T")


async def each(things: Iterable[T], do: Callable[[T], Awaitable[bool]], concurrency: int) -> None:
    """Calls ``do`` for each item, ``concurrency`` at a time, and stops when it returns False."""
    left = deque(things)

    async def work() -> None:
        while left:
            if not await do(left.popleft()):
                left.clear()

    async with anyio.create_task_group() as group:
        for _ in range(min(concurrency, len(left))):
            group.start_soon(work)
