"""Images of figures and pages, and the boxes of passages."""

from __future__ import annotations

from collections.abc import Sequence

from .. import v1
from .._access import end_user
from .services import Services


class Images:
    """The methods of a knowledge base that show where a passage is."""

    _api: Services
    id: str

    def image(
        self, passage: v1.Hit | v1.Citation, *, max_size: int = 0, as_user: str | None = None, as_groups: Sequence[str] = ()
    ) -> v1.GetImageResponse:
        """Returns the figure of a hit or, if it has none, its page. The response's ``data`` is a PNG or JPEG file.

        ``max_size`` limits the width and height in pixels. The default is 1568.
        """
        request = v1.GetImageRequest(
            name=passage.document, version=passage.version, max_size=max_size, as_user=end_user(as_user, as_groups)
        )
        if passage.figure:
            request.figure_id = passage.figure.id
        elif passage.page:
            request.page = passage.page
        else:
            raise ValueError("the passage has neither a figure nor a page")
        return self._api.document.get_image(request)

    def page_image(
        self,
        id: str,
        page: int,
        *,
        region: v1.Box | None = None,
        version: int = 0,
        max_size: int = 0,
        as_user: str | None = None,
        as_groups: Sequence[str] = (),
    ) -> v1.GetImageResponse:
        """Returns a page of a PDF or image file, or a region of it. Pages count from 1."""
        name = id if id.startswith("knowledgeBases/") else f"knowledgeBases/{self.id}/documents/{id}"
        request = v1.GetImageRequest(
            name=name, version=version, page=page, region=region, max_size=max_size, as_user=end_user(as_user, as_groups)
        )
        return self._api.document.get_image(request)

    def boxes(
        self, passage: v1.Hit | v1.Citation, *, as_user: str | None = None, as_groups: Sequence[str] = ()
    ) -> list[v1.PageBox]:
        """Returns where a hit in a PDF or image file is on its page: a box for each line, and one for its figure."""
        request = v1.LocatePassageRequest(
            name=passage.document,
            version=passage.version,
            start=passage.start,
            end=passage.end,
            as_user=end_user(as_user, as_groups),
        )
        return (self._api.document.locate_passage(request)).boxes
