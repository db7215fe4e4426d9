"""`python -m tests.planted.named`: plant each fault alone, and run the test that it names.

The tests are collected once. Each then runs in a forked process, so that nothing which was computed with
one fault, or without any, is cached for the next.
"""

# ruff: noqa: T201
from __future__ import annotations

import multiprocessing
import sys
from collections import Counter, defaultdict
from collections.abc import Sequence
from contextlib import suppress

import pytest

from bench import ROOT
from bench.machine import heading
from bench.options import page_parser
from bench.page import put, render_section, table
from dsmc.backends.c.toolchain import build, selftest
from dsmc.backends.c.toolchain.tinycc import CompileError
from dsmc.cli.watch.preload import preload
from tests.planted.conditions import collect_uncaught
from tests.planted.edits import Fault
from tests.planted.faults import FAULTS
from tests.planted.planting import plant, prepare_forks

#: The exit code of a process whose test has failed. A stale fault or a crash gives another one.
_CAUGHT = 42

_NOTES = """The faults are in `tests/planted/conditions/` and `tests/planted/faults.py`. Each is planted
alone, and is *caught* if the test that it names then fails. Many of these tests were written with
knowledge of the fault, and some only notice that a reduction accepts a spec which it should decline. So
the table shows that a condition cannot be dropped unnoticed. It does not show that no condition is
missing."""


class _Runner:
    """A pytest plugin that runs the named tests of some faults, in place of the usual loop."""

    def __init__(self, names: Sequence[str]) -> None:
        self._names = names
        self._has_failed = False
        self.caught: list[str] = []

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        preload()
        with suppress(CompileError):
            selftest.require_tinycc(build.search_text())
        prepare_forks(edit for name in self._names for edit in FAULTS[name].edits)
        items = _group_items(session.items)

        for name in self._names:
            child = multiprocessing.get_context("fork").Process(
                target=self._run_with_fault, args=(FAULTS[name], items[FAULTS[name].test])
            )
            child.start()
            child.join()
            if child.exitcode == _CAUGHT:
                self.caught.append(name)
        return True

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.when == "call" and report.failed:
            self._has_failed = True

    def _run_with_fault(self, fault: Fault, items: Sequence[pytest.Item]) -> None:
        with plant(fault.edits):
            for item in items:
                item.ihook.pytest_runtest_protocol(item=item, nextitem=None)
                if self._has_failed:
                    sys.exit(_CAUGHT)


def _group_items(items: Sequence[pytest.Item]) -> dict[str, list[pytest.Item]]:
    """Return the tests that each name stands for. A name without parameters stands for all cases."""
    groups = defaultdict(list)
    for item in items:
        for name in {item.nodeid, item.nodeid.partition("[")[0]}:
            groups[name].append(item)
    return groups


def list_caught(names: Sequence[str]) -> list[str]:
    """Return the faults whose named tests fail when they are planted."""
    files = sorted({FAULTS[name].test.partition("::")[0] for name in names})
    options = ["--tb=no", "-q", "--disable-warnings"]
    options += ["-p", "no:cacheprovider", "-p", "no:pytest-lsp"]
    runner = _Runner(names)
    pytest.main([*options, *files], plugins=[runner])
    return runner.caught


def _name_package(name: str) -> str:
    """Return the package of dsmc that a fault is planted in."""
    return FAULTS[name].edits[0].module.rpartition(".")[0]


def render_results(names: Sequence[str], caught: Sequence[str], method: Sequence[str]) -> str:
    """Render the section of the page. `method` lists the command and the machine."""
    planted_in = Counter(map(_name_package, names))
    caught_in = Counter(map(_name_package, caught))
    rows = [
        [f"`{package}`", str(planted_in[package]), str(caught_in[package])]
        for package in sorted(planted_in)
    ]
    body = [f"The named tests caught {len(caught)} of {len(names)} faults.", ""]
    body += table(("Package", "Planted", "Caught"), rows)
    body += ["", "No test needs the following conditions, so they have no fault:", ""]
    body += table(("Condition", "Reason"), list(collect_uncaught().items()), texts=2)
    return render_section("Faults that tests catch", method, body, _NOTES)


def main() -> None:
    """Plant the faults whose name or test matches the selection, and fail if one is missed."""
    parser = page_parser("tests.planted.named", "Run the named test of each planted fault.")
    parser.set_defaults(output=ROOT / "out" / "faults.md")
    args = parser.parse_args()
    names = [
        name for name in FAULTS if args.only.search(name) or args.only.search(FAULTS[name].test)
    ]
    if not names:
        sys.exit("no row matches the selection")

    caught = list_caught(names)
    put(args.output, render_results(names, caught, list(heading(None))))
    print(f"{len(caught)} of {len(names)} faults were caught.")
    missed = [name for name in names if name not in caught]
    sys.exit("\n".join(f"missed: {name}" for name in missed) or 0)


if __name__ == "__main__":
    main()
