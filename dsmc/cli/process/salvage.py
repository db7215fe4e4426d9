"""The supervisor's report on a worker that died, from the facts that the worker kept.

| Fact | Meaning |
|---|---|
| `is_json` | A JSON list is still to be printed |
| `entries` | Its entries so far, by position |
| `lines` | Lines about finished models that are still to be printed |
| `codes` | The exit codes of the finished models, as values |
| `file`, `head` | The file being checked, and the JSON keys that name its model |
| `verdicts` | That model's properties as JSON data, by name |
| `traces` | The text of their counterexamples, until it is printed |
| `is_surprising` | One of those verdicts is not as expected |
| `rules` | The rules file of a log check, whose patterns cannot be cancelled |
| `cluster` | The address of the Ray cluster that the command uses |
| `exit_code` | The command has ended with this code, so nothing is left to report |
"""

from __future__ import annotations

import signal
from contextlib import suppress
from typing import Any

import click

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.diagnostics.render import render
from dsmc.base.files import format_json
from dsmc.base.source import NOWHERE
from dsmc.cli.options import BUG, LIMIT, SURPRISE, worst
from dsmc.engine.stop import Cause, Stop, stop_of

_CRASHES = (signal.SIGSEGV, signal.SIGBUS, signal.SIGILL, signal.SIGFPE, signal.SIGABRT)
_NO_LATER_MODEL = "no later model or file was checked"
_REPORT_BUG = "this is a bug in dsmc or a library; please report it with the spec"


def report_death(number: int, killed_for: KeyboardInterrupt | None, facts: dict[str, Any]) -> int:
    """Print what is known and why the worker died of this signal. Return the exit code."""
    error, stop = _explain(number, killed_for, facts.get("rules"))
    return _report(error, stop, facts)


def report_sudden_exit(code: int, facts: dict[str, Any]) -> int:
    """Print what is known after a library has ended the worker with this code. Return the exit code."""
    if cluster := facts.get("cluster"):
        message = (
            f"Ray ended the process, probably because the head of the cluster `{cluster}` was lost"
        )
        help = "look at the cluster with `ray status`, and check again"
        error = Diagnostic("D751", message, NOWHERE, _NO_LATER_MODEL, help)
        return _report(error, Stop(Cause.PARTITION_LOST), facts)
    message = f"a library ended the process, with exit code {code}"
    error = Diagnostic("D750", message, NOWHERE, _NO_LATER_MODEL, _REPORT_BUG)
    return _report(error, "crashed", facts)


def _report(error: Diagnostic, stop: str, facts: dict[str, Any]) -> int:
    """Print the facts, with `stop` as the reason for each unknown verdict. Return the exit code."""
    for verdict in _list_values(facts, "verdicts"):
        if verdict["verdict"] == "unknown" and not verdict["note"]:
            verdict["note"] = stop

    with suppress(OSError):
        if facts.get("is_json"):
            _print_json(facts, error, stop)
        else:
            _print_text(facts)
    with suppress(OSError):
        click.echo(render(error), err=True, nl=False)

    if error.code == "D750":
        code = BUG
    elif facts.get("is_surprising"):
        code = SURPRISE
    else:
        code = LIMIT
    return worst([code, *_list_values(facts, "codes")])


def _list_values(facts: dict[str, Any], name: str) -> list[Any]:
    """Return the values of a fact that is a dictionary, unless it is absent or withdrawn."""
    return list((facts.get(name) or {}).values())


def _print_json(facts: dict[str, Any], error: Diagnostic, stop: str) -> None:
    from dsmc.reports.json import FORMAT

    unfinished = {
        "format": FORMAT,
        "file": facts.get("file"),
        **(facts.get("head") or {}),
        "as_expected": False,
        "stopped": stop,
        "code": error.code,
        "properties": _list_values(facts, "verdicts"),
    }
    click.echo(format_json([*_list_values(facts, "entries"), unfinished]), nl=False)


def _print_text(facts: dict[str, Any]) -> None:
    verdicts = _list_values(facts, "verdicts")
    lines = _list_values(facts, "lines")
    if not (verdicts or lines):
        return
    title = ": ".join(filter(None, _list_values(facts, "head")))
    lines += filter(None, [*_list_values(facts, "traces"), title])
    width = max((len(verdict["name"]) for verdict in verdicts), default=0)
    lines += [f"  {verdict['name']:<{width}}  {_describe(verdict)}" for verdict in verdicts]
    click.echo("\n".join(lines) + "\n")


def _describe(verdict: dict[str, Any]) -> str:
    text: str = verdict["word"]
    if verdict["note"]:
        text += f" ({verdict['note']})"
    return text


def _explain(
    number: int, killed_for: KeyboardInterrupt | None, rules: str | None
) -> tuple[Diagnostic, str]:
    """Return the message, and the stop reason for unknown verdicts."""
    stop: str
    if killed_for is not None:
        stop = stop_of(killed_for)
        code = "D752"
        message = f"the work did not stop by itself and was killed ({stop})"
        help = "please report the spec: dsmc should be able to stop every phase"
        if rules:
            slow = (
                f"a pattern in {rules} may backtrack; remove nested repetitions such as `(\\w+ ?)+`"
            )
            help = f"{slow}. If it has none, {help}"
    elif number in _CRASHES:
        stop = "crashed"
        code = "D750"
        message = f"dsmc crashed in native code ({signal.Signals(number).name})"
        help = _REPORT_BUG
    elif number == signal.SIGKILL:
        stop = "killed"
        code = "D751"
        message = "the system killed dsmc, probably for lack of memory or at a limit on CPU time"
        help = "set `--max-memory` below the free memory"
    else:
        stop = "killed"
        code = "D751"
        message = f"the system killed dsmc ({signal.strsignal(number)})"
        help = ""
    return Diagnostic(code, message, NOWHERE, _NO_LATER_MODEL, help), stop
