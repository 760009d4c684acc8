"""Expands sources into documents, named as ``granary doc add`` names them."""

from __future__ import annotations

import datetime
import hashlib
import io
import json
import os
import re
import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from numbers import Integral
from pathlib import Path
from typing import IO, Any, Union

from ._message import MAX_SAFE_INTEGER, as_datetime
from .v1 import Document, DocumentSpec, MetadataList, MetadataValue

Source = Union[str, "os.PathLike[str]", bytes]
"""A file path, a folder path, an http(s) URL, or the content of a document."""

_Scalar = Union[str, int, float, Decimal, bool]

Metadata = Mapping[str, Union[_Scalar, datetime.date, Sequence[Union[_Scalar, "Metadata"]], "Metadata", None]]
"""Document metadata, for use in search filters. 64-bit integers keep all their digits.

The values of a nested mapping get keys such as ``author.name``. A list of mappings is stored as JSON text, and
``None`` is left out.
"""

PART = 4 << 20
"""The maximum number of content bytes in one request."""

# Small files are uploaded in batches, because each call counts toward the tenant's limit of API calls.
_MAX_BATCHED_FILE = 256 << 10
_MIN_BATCHED_FILES = 8
_MAX_BATCH_FILES = 250
_MAX_BATCH_BYTES = 2 << 20


@dataclass(frozen=True)
class Added:
    """The result of adding one source."""

    source: str
    """The file path, the URL, or the name given to the content."""
    document: Document
    duplicate: bool
    """The document already existed with identical content."""
    updated: bool
    """With duplicate: its display name, metadata or expiry was updated."""


@dataclass(frozen=True)
class Item:
    """A document to add."""

    name: str
    id: str = ""
    origin: str = ""
    url: str = ""
    file: Path | None = None
    data: bytes = b""

    @property
    def source(self) -> str:
        """The key that identifies the item in results and failures."""
        return str(self.file) if self.file else self.url or self.name

    def open(self) -> IO[bytes]:
        """Opens the content for reading. Can be called repeatedly."""
        return self.file.open("rb") if self.file else io.BytesIO(self.data)

    def sha256(self) -> str:
        """Hashes the content. Returns "" if it cannot be read, which its upload reports."""
        digest = hashlib.sha256()
        try:
            with self.open() as file:
                while block := file.read(PART):
                    digest.update(block)
        except OSError:
            return ""
        return digest.hexdigest()


def batches(all_items: Sequence[Item]) -> list[list[Item]]:
    """Groups the small files among some items for ``BatchUploadDocuments``."""
    groups: list[list[Item]] = []
    total = 0
    for item in all_items:
        try:
            size = item.file.stat().st_size if item.file else None
        except OSError:
            continue  # its own upload reports that
        if size is None or size > _MAX_BATCHED_FILE:
            continue

        if not groups or len(groups[-1]) == _MAX_BATCH_FILES or total + size > _MAX_BATCH_BYTES:
            groups.append([])
            total = 0
        groups[-1].append(item)
        total += size
    return groups if sum(map(len, groups)) >= _MIN_BATCHED_FILES else []


def items(source: Source, name: str = "") -> Iterator[Item]:
    """Expands a source into the documents to add."""
    if isinstance(source, bytes):
        yield Item(name=name, data=source)
        return
    if isinstance(source, str) and re.match("https?://", source):
        yield Item(name=name or source, id=stable_id(source), url=source)
        return
    path = Path(source)
    if path.is_dir():
        yield from _folder(path.resolve())
        return
    path.stat()  # raises if the path is missing or inaccessible
    place, shown = path.parent.resolve(), _display_path(path)
    yield Item(name=name or normalize(shown), id=stable_id(shown), origin=_origin(place / path.name), file=path)


def _folder(root: Path) -> Iterator[Item]:
    """Walks a folder, skipping hidden and system files, symbolic links and non-text file extensions."""
    for folder, folders, files in os.walk(root):
        folders[:] = sorted(name for name in folders if not is_skipped(name) and name != "node_modules")
        for name in sorted(files):
            path = Path(folder, name)
            if is_skipped(name) or path.suffix.lower() in NO_TEXT or path.is_symlink() or not path.is_file():
                continue
            below = path.relative_to(root).as_posix()
            yield Item(name=normalize(below), id=stable_id(below), origin=_origin(path), file=path)


_SYSTEM = re.compile(
    r".+~|#.+#|.+\.(bak|wbk)|"
    r"~\$.*|~.*\.tmp|desktop\.ini|(eh)?thumbs\.db|icon\r|__macosx|lost\+found|"
    r"\$recycle\.bin|recycler|system volume information|network trash folder|temporary items|"
    r"[#@]recycle|[#~]snapshot|@eadir|@recently-snapshot|@sharebin|@tmp|.*@syno(resource|eastream)",
    re.IGNORECASE,
)


def is_skipped(name: str) -> bool:
    """Reports whether a folder entry is hidden, or belongs to the system, a NAS or an office program."""
    return name.startswith(".") or _SYSTEM.fullmatch(name) is not None


def normalize(name: str) -> str:
    """Converts a file name to NFC. A path segment that is not UTF-8 is read as Windows-1252."""

    def decode(segment: bytes) -> str:
        try:
            return segment.decode()
        except UnicodeDecodeError:
            return segment.decode("cp1252", "replace")

    return unicodedata.normalize("NFC", "/".join(map(decode, name.encode("utf-8", "surrogateescape").split(b"/"))))


def _display_path(path: Path) -> str:
    """Returns the path relative to the working directory, without a leading root or "../"."""
    text = os.path.normpath(path)
    if os.path.isabs(text):
        below = os.path.relpath(text) if os.path.splitdrive(text)[0] == os.path.splitdrive(os.getcwd())[0] else ".."
        text = os.path.splitdrive(text)[1] if below.startswith("..") else below
    return re.sub(r"^(\.\./)+", "", text.replace(os.sep, "/")).lstrip("/")


def _origin(path: Path) -> str:
    return "file:///" + escape(os.fsencode(path.as_posix()).lstrip(b"/"))


def escape(path: bytes) -> str:
    """Percent-encodes a path for a URL, leaving non-ASCII letters readable."""

    def code(found: re.Match[str]) -> str:
        return "".join(f"%{byte:02X}" for byte in found[0].encode("utf-8", "surrogateescape"))

    return re.sub('[\0- \x7f%?#"<>\\\\^{|}`\udc80-\udcff]', code, path.decode("utf-8", "surrogateescape"))


def stable_id(name: str) -> str:
    """Derives a stable document id from a name. The hash separates names with the same readable part."""
    data = name.encode("utf-8", "surrogateescape")
    readable = re.sub("[^A-Za-z0-9._]+", "-", name.partition("://")[2] or name)
    return (readable[-80:].strip("-._") or "doc") + "-" + hashlib.sha256(data).hexdigest()[:8]


def describe(
    spec: DocumentSpec, metadata: Metadata, expires: datetime.date | datetime.timedelta | None, date: datetime.date | None
) -> None:
    """Sets the typed metadata, the expiry and the date of a document spec."""
    for key, value in flatten(metadata):
        if isinstance(value, str):
            spec.metadata[key] = value
        elif value is not None:
            spec.typed_metadata[key] = typed_value(value)
    if isinstance(expires, datetime.timedelta):
        spec.ttl = expires
    elif expires:
        spec.expire_time = as_datetime(expires)
    if date:
        spec.document_time = as_datetime(date)


def flatten(metadata: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    """Yields the keys and values of metadata, with keys such as ``author.name`` for nested mappings."""
    for key, value in metadata.items():
        if isinstance(value, Mapping):
            yield from flatten(value, f"{prefix}{key}.")
        elif isinstance(value, (list, tuple)) and any(isinstance(item, Mapping) for item in value):
            yield f"{prefix}{key}", json.dumps(value, ensure_ascii=False, separators=(",", ":"), default=str)
        else:
            yield f"{prefix}{key}", value


def typed_value(value: Any) -> MetadataValue:
    """Converts a metadata value."""
    if isinstance(value, str):
        return MetadataValue(text=value)
    if isinstance(value, bool):
        return MetadataValue(boolean=value)
    if isinstance(value, datetime.date):
        return MetadataValue(time=as_datetime(value))
    if isinstance(value, Sequence) and not isinstance(value, bytes):
        return MetadataValue(list=MetadataList(values=[typed_value(item) for item in value]))
    if _needs_decimal(value):
        return MetadataValue(decimal=str(value))
    return MetadataValue(number=float(value))


def _needs_decimal(value: object) -> bool:
    """Reports whether a float could lose digits of a number."""
    if isinstance(value, Decimal):
        return abs(value) > MAX_SAFE_INTEGER or Decimal(repr(float(value))) != value
    return isinstance(value, Integral) and abs(int(value)) > MAX_SAFE_INTEGER


NO_TEXT = frozenset(
    [
        ".png",
        ".jpg",
        ".jpeg",
        ".gif",
        ".bmp",
        ".ico",
        ".tif",
        ".tiff",
        ".webp",
        ".heic",
        ".avif",
        ".psd",
        ".ai",
        ".eps",
        ".raw",
        ".mp3",
        ".wav",
        ".flac",
        ".ogg",
        ".m4a",
        ".aac",
        ".mp4",
        ".m4v",
        ".mov",
        ".avi",
        ".mkv",
        ".webm",
        ".wmv",
        ".opus",
        ".oga",
        ".ogv",
        ".m4b",
        ".wma",
        ".aif",
        ".aiff",
        ".amr",
        ".caf",
        ".mka",
        ".mpg",
        ".mpeg",
        ".mpga",
        ".3gp",
        ".flv",
        ".xz",
        ".7z",
        ".rar",
        ".jar",
        ".war",
        ".whl",
        ".deb",
        ".rpm",
        ".apk",
        ".dmg",
        ".iso",
        ".img",
        ".cab",
        ".msi",
        ".exe",
        ".dll",
        ".so",
        ".dylib",
        ".a",
        ".o",
        ".obj",
        ".lib",
        ".class",
        ".pyc",
        ".pyo",
        ".wasm",
        ".bin",
        ".dat",
        ".ttf",
        ".otf",
        ".woff",
        ".woff2",
        ".eot",
        ".db",
        ".sqlite",
        ".sqlite3",
        ".mdb",
        ".parquet",
        ".arrow",
        ".npy",
        ".npz",
        ".pkl",
        ".pt",
        ".onnx",
        ".safetensors",
        ".gguf",
        ".pages",
        ".numbers",
        ".key",
        ".one",
        ".vsd",
        ".p12",
        ".pfx",
        ".jks",
        ".der",
    ]
)
"""Extensions of files without extractable text. The server decides about all other files."""
