"""The saved searches and results of format 3 in the folder of one check."""

from __future__ import annotations

import functools
import re
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path

from dsmc.backends.c.codegen.generate import generate
from dsmc.checker.checkpoints.format3.actions import restore_kinds
from dsmc.checker.checkpoints.format3.corrections import Scope, list_corrections
from dsmc.checker.checkpoints.format3.results import (
    describe_as_released,
    list_ordered_requests,
    upgrade_entry,
    write_as,
)
from dsmc.checker.checkpoints.format3.states import has_states_of
from dsmc.checker.checkpoints.format3.writers import WRITERS
from dsmc.checker.checkpoints.journal import Summary, summarise_entry
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Attempt, Hunt
from dsmc.ir import system as y
from dsmc.reduce.interface import Reduced
from dsmc.reduce.plan import Generation
from dsmc.search.native.checkpoint.folder import Folder
from dsmc.search.native.checkpoint.identity import hash_text
from dsmc.search.native.checkpoint.manifest import JsonObject, Manifest
from dsmc.search.native.checkpoint.matching import Searched

#: The reductions of release 246d402c that cannot be rebuilt, as it described them.
_LOST_REDUCTIONS = r"partial order|requests saturated| removed"


class Format3Work:
    """Tells which of the work belongs to a check, and which of it a release got wrong."""

    def __init__(self, manifests: Collection[Manifest], entries: Mapping[Path, JsonObject]) -> None:
        self._entries = entries
        self._write = functools.cache(write_as)
        self.results = {path: summarise_entry(path, self.read(path, [0])) for path in entries}
        results = self.results.values()

        generations = [find_generation(manifest) for manifest in manifests]
        generations += [Generation.read(result.generation) for result in results]
        self._oldest = min(generations)

        #: The generations of the saved searches whose reductions can be rebuilt.
        self.generations: set[Generation] = set()
        for manifest in manifests:
            generation = find_generation(manifest)
            if not self.is_lost(manifest.identity["reductions"], generation):
                # Later generations came with format 4.
                self.generations.add(min(generation, Generation.RELEASE_C78C0539))

        writers = [
            WRITERS.get(manifest.identity.get("writer", ""), find_generation(manifest))
            for manifest in manifests
        ]
        if not writers:
            writers = [
                WRITERS.get(result.writer, Generation.read(result.generation)) for result in results
            ]
        #: The release whose library matters most: saved states count for more than results.
        self.release = max(writers)

        has_decisions = any(manifest.decisions for manifest in manifests)
        self._has_runs = has_decisions or any(result.has_run for result in results)

    def read(self, path: Path, asked: Collection[int]) -> JsonObject:
        """Return the data of a result in the present format. Raises `Mistakes`."""
        return upgrade_entry(path, self._entries[path], asked)

    def is_lost(self, reductions: str, generation: Generation | None = None) -> bool:
        """Return whether some reductions, as a manifest describes them, cannot be rebuilt."""
        is_first = (generation or self._oldest).is_narrow
        return is_first and bool(re.search(_LOST_REDUCTIONS, reductions))

    def list_corrections(self, system: y.System, switches: Collection[str]) -> list[str]:
        """Return the errors of the releases that may explain why work on a system was not used."""
        return list_corrections(self._oldest, Scope.ANY, system, switches)

    def list_library_errors(self, system: y.System) -> list[str]:
        """Return the errors in the library of `release` that affect a system."""
        return list_corrections(self.release, Scope.LIBRARY, system)

    def list_errors(self, result: Summary, *systems: y.System) -> list[str]:
        """Return the errors that invalidate a result for a system and its reduced form."""
        scopes = Scope.RESULTS | self._doubt_observers(systems[0], result.proved)
        release = Generation.read(result.generation)
        each = (list_corrections(release, scopes, system, result.switches) for system in systems)
        return [text for texts in each for text in texts]

    def _doubt_observers(self, system: y.System, unhit: Collection[int]) -> Scope:
        """Return `FALSE_VIOLATION` if an observer may have stopped early, and else the empty scope.

        An observer stops after a false violation. That did not happen if the check found no run at
        all, or if a search evaluated both that observer's verdict and its probe, and hit neither.
        """

        def has_continued(observer: y.Observer) -> bool:
            names = (observer.properties[0], f"{observer.variable}?")
            numbers = [n for n, prop in enumerate(system.properties) if prop.name in names]
            return len(numbers) == len(names) and all(n in unhit for n in numbers)

        is_suspect = self._has_runs and not all(map(has_continued, system.observers))
        return Scope.FALSE_VIOLATION if is_suspect else Scope(0)

    def recognise(
        self, system: y.System, folder: Folder, manifest: Manifest, searched: Searched
    ) -> bool:
        """Return whether a checkpoint holds valid states of a search in the check of a system."""
        own = searched.machine.system
        observers = [""]
        if own.observers:
            unhit = searched.properties - manifest.decisions.keys()
            scopes = Scope.OBSERVER | self._doubt_observers(own, unhit)
            observers = [
                hash_text(write_as(system.observers, release) + writer)
                for writer, release in WRITERS.items()
                if not list_corrections(release, scopes, system)
            ]

        code = searched.code
        if (released := restore_kinds(own)) is not own:
            code = generate(released, searched.layout, searched.symmetric, for_format3=True)
        return has_states_of(folder, manifest, code, observers)

    def locate(
        self, system: y.System, query: Query, request: Attempt | Hunt, part: Reduced | None
    ) -> Iterator[Path]:
        """Yield the results that a release has stored for a request."""
        question = (
            query.question.exhaustive,
            query.question.fair,
            query.policy.minimises,
            query.question.stop_at_any,
            query.question.probes,
        )
        claims = part and (describe_as_released(part), part.names, part.proves, part.shortest)
        released = restore_kinds(system)
        by_key = {path.stem: path for path in self.results}
        is_ordered = any("partial_order" in one.switches for one in self.results.values())
        for writer, release in WRITERS.items():
            if not by_key or release < self._oldest:  # a later release may have resumed
                continue
            requests = [(request, claims)]
            if release.is_narrow and is_ordered and isinstance(request, Attempt):
                requests += list_ordered_requests(request, part, system)
            for asked, claim in requests:
                rest = write_as((asked, question, claim), release)
                key = hash_text(f"{writer} {self._write(released, release)} {rest}")
                if key in by_key:
                    yield by_key[key]


def find_generation(manifest: Manifest) -> Generation:
    """Return the generation of the reductions of a saved search."""
    if number := manifest.identity.get("generation"):
        return Generation.read(int(number))
    return WRITERS.get(manifest.identity.get("writer", ""), Generation.RELEASE_CF67BFBE)
