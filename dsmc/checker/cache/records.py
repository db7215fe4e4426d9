"""Caches finished results, which are found by the text of a model's files without compiling it.

Other entries survive an edit of a comment, but their keys need the compiled spec, and compiling is most of
the work for a small model. These entries quote lines of the source, so any edit invalidates them.
"""

from __future__ import annotations

import base64
import enum
import io
import os
import pickle
import zlib
from pathlib import PurePath
from typing import Any

from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import NOWHERE, Source
from dsmc.checker.cache.store import Store, miss_on_error
from dsmc.checker.options import Options
from dsmc.engine.outcome import Limits
from dsmc.frontend.project import Job

#: Creating an instance of these has no effect.
_DATA_TYPES = (Frozen, enum.Enum, tuple, str, PurePath, Source)


def identify_check(job: Job, options: Options) -> tuple[object, ...]:
    """Return everything on which the result of a finished check depends, for use in a cache key.

    Limits on time and memory, threads and the cluster are left out: they affect only whether it finishes.
    """
    sources = (job.span.source, *(parsed.source for parsed in job.all_files))
    texts = tuple((source.name, source.text) for source in sources)
    limits = Limits(options.limits.states)
    options = replace(options, limits=limits, threads=0, workers=0, cluster="")
    model = job.name, job.instance, job.expectations, job.disabled_shortcuts
    return os.fspath(job.path), texts, model, options


def store_record(store: Store, key: str, record: object) -> None:
    """Store a value that consists of dsmc's records and plain data."""
    buffer = io.BytesIO()
    _RecordPickler(buffer).dump(record)
    store.put(key, base64.b64encode(zlib.compress(buffer.getvalue())).decode())


def load_record(store: Store, key: str) -> object:
    """Return a stored value, or None if it is missing or damaged."""
    text = store.get(key)
    if not isinstance(text, str):
        return None
    with miss_on_error():
        return _RecordUnpickler(io.BytesIO(zlib.decompress(base64.b64decode(text)))).load()
    return None


class _RecordPickler(pickle.Pickler):
    """Stores a member of an enum by its value. Some versions of Python would call `getattr` to load it."""

    def reducer_override(self, value: object) -> Any:
        return (type(value), (value.value,)) if isinstance(value, enum.Enum) else NotImplemented


class _RecordUnpickler(pickle.Unpickler):
    """Loads only data, because the cache directory may be shared."""

    def find_class(self, module: str, name: str) -> Any:
        """Let a pickle refer only to dsmc's data classes and to paths, so that loading runs no other code."""
        is_ours = module.partition(".")[0] in ("dsmc", "pathlib")
        # A dotted name could lead into any module that this one imports.
        if is_ours and not module.endswith("__main__") and "." not in name:
            found = super().find_class(module, name)
            is_data = isinstance(found, type) and issubclass(found, _DATA_TYPES)
            if is_data or found is NOWHERE or found is NOWHERE.source:
                return found
        raise pickle.UnpicklingError(f"{module}.{name}")
