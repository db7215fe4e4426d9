"""The versions that wrote format 3, and the library that each had."""

from __future__ import annotations

from importlib import resources

from dsmc.checker.checkpoints.saved_library import list_texts
from dsmc.frontend.project import Job
from dsmc.reduce.plan import Generation

_FIRST = Generation.RELEASE_246D402C
_SECOND = Generation.RELEASE_CF67BFBE
_THIRD = Generation.RELEASE_C78C0539
#: The `hash_package` of each release, as a checkout and as a wheel, and of the last commit with format 3.
#: That commit came after the three releases, and has none of their errors.
WRITERS = {
    "7a0ef44259127b914453b2e8fada7331843ba780acf157f11d2def5c4f14bf08": _FIRST,
    "8eecfbd1a479f7d5aea4bee4224c6483abf8a864f64991176205309afdcc4e5b": _FIRST,
    "6d4c6ec773d56117064ac41be9e22a598ce5c43dfb58bdbfe1073a191b88b0fb": _SECOND,
    "33d78461d4a849edcd0b0ebc8ee2890f984685d822c8bed3976abbd5ccba0305": _SECOND,
    "f44ed13c699368cc57181d2ec2730a42173c9d8dc060c38439bacdabef33a18b": _THIRD,
    "90bad54d1531cb7c9e2913c1bbc9276e3f0e4396c388f80cd309ef2ef496bcdd": _THIRD,
    "d74d29d37040951c1de29df89d80a683e47f1f2db1c7b8ba9f38558bb3e21834": Generation.CURRENT,
}


def read_format3_library(release: Generation, job: Job) -> dict[str, str]:
    """Return a release's text of the library files of a job.

    The files that a correction affects for every spec were not kept: the components of release 246d402c
    and the database of cf67bfbe. Those of c78c0539 stand in for them, and match no saved hash.
    """
    root = resources.files("dsmc.checker.checkpoints.format3") / "library"
    folders = ("c78c0539", "cf67bfbe") if release is _SECOND else ("c78c0539",)
    return {
        name: file.read_text(encoding="utf-8")
        for folder in folders
        for name in list_texts(job)
        if (file := root / folder / name.removeprefix("prelude/")).is_file()
    }
