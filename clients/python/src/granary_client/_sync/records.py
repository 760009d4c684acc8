"""Bulk calls."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from .. import v1
from .._records import as_record, calls, metadata_update
from .body_limit import in_halves
from .services import Services


class Records:
    """The methods of a knowledge base that change many documents at once."""

    _api: Services
    id: str

    def upsert(self, records: Iterable[v1.Record | Mapping[str, Any]], *, batch: str = "") -> list[v1.RecordResult]:
        """Creates or replaces small documents by id, and skips the unchanged ones.

        Pass dicts such as ``{"id": 5, "fields": {"name": "Kettle", "price": 9}}``, whose keys are the arguments of
        ``record``, or the results of that function.

        Returns a result for each record, once all are durably queued. A bad record raises nothing: its result
        has a ``reason`` and a ``message``. ``batch`` labels the documents.
        """

        def send(part: list[v1.Record]) -> list[v1.RecordResult]:
            request = v1.BatchUpsertDocumentsRequest(parent=self.id, records=part, batch=batch)
            return (self._api.document.batch_upsert_documents(request)).results

        results = []
        for part in calls(map(as_record, records)):
            results += in_halves(part, send)
        return results

    def update_metadata(self, changes: Mapping[str, Mapping[str, Any]]) -> list[v1.RecordResult]:
        """Sets metadata by document id, with results as for ``upsert``. ``None`` removes a key, and other keys stay."""

        def send(part: list[v1.MetadataUpdate]) -> list[v1.RecordResult]:
            request = v1.BatchUpdateDocumentsRequest(parent=self.id, updates=part)
            return (self._api.document.batch_update_documents(request)).results

        results = []
        for part in calls(metadata_update(*change) for change in changes.items()):
            results += in_halves(part, send)
        return results
