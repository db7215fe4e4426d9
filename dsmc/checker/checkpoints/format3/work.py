"""The saved searches and results of format 3 in the folder of one check."""

from __future__ import annotations

import functools
import json
import re
from collections.abc import Collection, Iterator, Mapping
from importlib import resources
from pathlib import Path

from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.headers import read_header
from dsmc.base.frozen import replace
from dsmc.checker.checkpoints.format3.corrections import Scope, list_corrections
from dsmc.checker.checkpoints.format3.results import (
    describe_as_released,
    list_ordered_requests,
    upgrade_entry,
    write_as,
)
from dsmc.checker.checkpoints.format3.writers import WRITERS
from dsmc.checker.checkpoints.journal import Summary, summarise_entry
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Attempt, Hunt
from dsmc.ir import system as y
from dsmc.reduce.interface import Reduced
from dsmc.reduce.plan import Generation
from dsmc.search.native.checkpoint.folder import Folder
from dsmc.search.native.checkpoint.identity import ENCODING, hash_text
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


# ---------------------------------------------------------------- actions
# Format 3 identifies a system in which a plain top-level `action` is work, as it was for those releases.


def restore_kinds(system: y.System) -> y.System:
    """Return the system with such actions as work, and therefore among the first.

    That changes no state, and no verdict but those at rest. A system with one of those is returned as it is.
    """
    if any(isinstance(prop, y.Quiescent) for prop in system.properties):
        return system

    restored = []
    others = []
    for action in system.actions:
        origin = action.origin
        if origin.kind is y.Kind.REQUEST and not origin.role:
            restored.append(replace(action, origin=replace(origin, kind=y.Kind.ACTION)))
        else:
            others.append(action)
    return replace(system, actions=(*restored, *others)) if restored else system


# ---------------------------------------------------------------- states
# Recognises saved states by the hash of the generated C, which is all that format 3 says of them.
#
# Each hash that is tried is that of the present code, so it matches no other system. If the generator
# changes, none matches, and the search starts again. So `generate` omits its later optimisations if it is
# asked for the code `for_format3`.
#
# The code contains headers of the runtime. They are hashed with the text that those versions had, which is
# in `hashed_headers.json`. So they may be reworded, but a change of their results needs a correction.

#: The hashes of the runtimes that compressed states as the encoding `1 little` does.
_ENCODINGS = (
    "3227fa95efa21915260452def0d8c4dc54399db4f5a638a2cda3c9a9d865773a",
    "0c8778e3ddde80a5198f3f089b099c429b5b134c1baa567f29c8b3c91eabd842",
)
#: A `shortcut` changes no result, and the `ranking` only chooses other canonical forms. Where a
#: `reset` could change a result, the correction `failed-calls` discards the saved work.
_UNHASHED = r"(?ms)^\t*/\*begin (shortcut|ranking)\*/$.*?^\t*/\*end \1\*/$|^[^\n]* /\*reset\*/\n"
_ONES = (1 << 64) - 1


def has_states_of(
    folder: Folder, manifest: Manifest, code: str, observers: Collection[str]
) -> bool:
    """Return whether a checkpoint holds the states of some C, with one of the hashes of `observers`."""
    identity = manifest.identity
    if ENCODING != "1 little" or identity.get("encoding") not in _ENCODINGS:
        return False
    code = re.sub(_UNHASHED, "", _restore_headers(code))
    code = code.replace("(address)", "(unsigned long)")  # the same type where those versions ran
    code = code.replace("c->settings->keeps_self_loops", "c->self_loops")

    def matches(header: str) -> bool:
        hashes = (_hash_code(header + code + observer) for observer in observers)
        return identity.get("model", "") in hashes

    if matches(""):
        return True
    return any(map(matches, FORMER_HEADERS)) and not _has_word_of_ones(folder, manifest)


def _restore_headers(code: str) -> str:
    """Return generated C without `model.h`, and with the former text of its other headers."""
    code = code.removeprefix(read_header("model/model.h"))
    former = (resources.files(__package__) / "hashed_headers.json").read_text("utf-8")
    for name, lines in json.loads(former).items():
        code = code.replace(read_header(name), "\n".join(lines))
    return code


def _has_word_of_ones(folder: Folder, manifest: Manifest) -> bool:
    """Return whether a saved state or node is a word of all ones.

    Release 246d402c confused it with zero when a table grew, so that checkpoint may lack states.
    """
    # The search for bytes is only a fast filter: it ignores the alignment of words.
    return any(
        b"\xff" * 8 in chunk and _ONES in memoryview(chunk)[: len(chunk) // 8 * 8].cast("Q")
        for name in ("states", "nodes")
        for chunk in folder.read_chunks(name, manifest.files[name].size)
    )


def _hash_code(code: str) -> str:
    """Return a hash of C code that ignores comments and the amount of white space."""
    return hash_text(" ".join(re.sub(r"/\*.*?\*/", " ", code, flags=re.DOTALL).split()))


# ---------------------------------------------------------------- headers
# The texts of `runtime/model.h` that earlier versions hashed into the identity of a checkpoint.
#
# They are never compiled, and only their white space may change.

_RELEASE_246D402C = """
#ifndef DSMC_MODEL_H #define DSMC_MODEL_H typedef unsigned long long u64; typedef long long i64;
typedef unsigned int u32; #define DSMC_ABI 8 typedef struct box { u32 count; u32 room; u64 item[];
} box; typedef struct shape shape; typedef struct part { u32 at, bits; const shape *of; } part;
struct shape { u32 cases; u32 bits; const shape *of; const u32 *counts; const part *const *parts;
u32 keys; }; typedef struct ctx ctx; typedef struct memory memory; #define MOST_STEP_WORDS 4
typedef struct forced_step { u32 step; const u64 *makers; } forced_step; typedef struct rest_goal {
const u64 *steps, *move; u32 count; const u32 *const *alternatives; } rest_goal; typedef struct
order { u32 steps, words; const u64 *depends; const u64 *makers; const u32 *const *guards; const
u32 *const *goals; u32 goal_count, leading; const forced_step *forced; u32 forced_count,
rest_count; const rest_goal *rests; const u64 *work, *own; void (*take)(ctx *, const u64 *state,
const u64 *steps); } order; struct ctx { u64 *out, *end; void (*full)(ctx *); char *heap,
*heap_end; void *(*more)(ctx *, u64 bytes); u64 count; u64 *flags; u64 *wanted; u32 moved; u32
phase; u32 failed; u32 broken; u32 probing; u32 led; u64 *taken; u32 made, at, room; u32 *choice;
void (*longer)(ctx *); u32 *depth; void (*beyond)(ctx *, const u64 *state); u32 (*observe)(ctx *,
u32 which, u32 event, const u64 *words, u32 count); memory *memory; void (*take_enough)(ctx *,
const order *, const u64 *state, const u64 *truths); volatile u32 cancelled; void (*abandon)(ctx
*); u32 self_loops; }; #define CANCEL_POINT(c) ((c)->cancelled ? (c)->abandon(c) : (void)0) typedef
struct model { u32 abi, words, packed, bits, boxes, properties, functions, error; u32 ends; u32
decides; u32 sets; u32 expands_forms; const shape *const *shapes; void (*initial)(ctx *); void
(*expand)(ctx *, const u64 *state); void (*look)(ctx *, const u64 *state); void (*rest)(ctx *,
const u64 *state); void (*stuck)(ctx *, const u64 *state); u64 (*load)(const u64 *state); u64
(*canonical)(ctx *, const u64 *state, u64 *form); void (*owing)(ctx *, const u64 *state); u64
(*facts)(ctx *, const u64 *state); } model; #endif
"""
_COMMIT_CF3C3469 = (
    " ".join(_RELEASE_246D402C.split())
    .replace("leading;", "unused;")
    .replace("sets;", "unused;")
    .replace("u32 led; u64 *taken;", "")
)

FORMER_HEADERS = (_RELEASE_246D402C, _COMMIT_CF3C3469)
