"""Tells the server which files are about to come, so that the rules of their folders can follow them."""

from __future__ import annotations

from collections.abc import Sequence

from .. import v1
from .._sources import Item
from ..errors import GranaryError, Unimplemented
from .body_limit import in_halves
from .services import Services

_MAX_ANNOUNCED_FILES = 1000


async def announce(api: Services, knowledge_base: str, all_items: Sequence[Item]) -> None:
    """Announces the files among some items. A file that is added alone is no tree, and needs no call."""
    files = [item for item in all_items if item.origin]
    if len(files) < 2:
        return

    async def send(part: list[v1.AnnouncedFile]) -> list[v1.AnnounceFilesResponse]:
        return [await api.document.announce_files(v1.AnnounceFilesRequest(parent=knowledge_base, files=part))]

    for at in range(0, len(files), _MAX_ANNOUNCED_FILES):
        part = [v1.AnnouncedFile(origin=item.origin, sha256=item.sha256()) for item in files[at : at + _MAX_ANNOUNCED_FILES]]
        try:
            responses = await in_halves(part, send)
        except GranaryError as error:
            if isinstance(error, Unimplemented) or error.reason == "UPGRADE_UNFINISHED":  # an earlier release
                return
            raise
        if responses[0].no_rules:
            return
