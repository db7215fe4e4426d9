"""Which values and combinations of options are valid, for the Python API and the command line alike."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from dsmc.checker.options import Options

_CHOICES = {
    "engine": ("auto", "python", "c", "z3"),
    "strategy": ("states", "lineage"),
    "store": ("exact", "fingerprint"),
    "order": ("breadth", "depth"),
    "compiler": ("", "tcc", "cc"),
}
_DEFAULT_SEARCH = ("auto", "states")


def validate(options: Options) -> None:
    """Raise `ValueError` for options with which a check would fail or be wrong."""
    for field, choices in _CHOICES.items():
        if (value := getattr(options, field)) not in choices:
            raise ValueError(f"{field} must be one of {choices}, not {value!r}")
    # The other engines and strategies accept such a limit.
    if (options.limits.states or 0) < 0 and (options.engine, options.strategy) == _DEFAULT_SEARCH:
        raise ValueError(
            f"the limit of states must not be negative, but is {options.limits.states}"
        )


def reject_ignored(options: Options, given: Collection[str]) -> None:
    """Raise `ValueError` for an option that the others make ineffective.

    `given` names the fields that were set explicitly. Only the command line asks for this: a program
    may use one `Options` for several engines.
    """
    o = options
    of_states = {
        "--checkpoint": o.checkpoint,
        "--store": o.store != "exact",
        "--search": o.order != "breadth",
        "--all": o.to_the_end,
        "--coverage": o.coverage,
        "--max-states": o.limits.states,
        "--first": o.first,
        "--cluster": o.cluster,
        "--workers": o.workers,
    }
    flags = ", ".join(flag for flag, value in of_states.items() if value)
    is_python, is_z3, is_lineage = o.engine == "python", o.engine == "z3", o.strategy == "lineage"
    is_tuned = of_states["--store"] or of_states["--search"]
    conflicts = {
        "--workers needs --cluster; use --threads on one machine": o.workers and not o.cluster,
        "--cluster cannot be combined with --checkpoint": o.cluster and o.checkpoint,
        "--resume needs --checkpoint DIR": o.resume and not o.checkpoint,
        "--checkpoint cannot be combined with --engine python": o.checkpoint and is_python,
        "--checkpoint cannot be combined with --store fingerprint or --search depth": (
            o.checkpoint and is_tuned
        ),
        "--store and --search cannot be combined with --engine python": is_python and is_tuned,
        "--depth needs --engine z3": "depth" in given and not is_z3,
        f"--engine z3 cannot be combined with {flags}": flags and is_z3,
        "--rounds and --fault-rounds need --strategy lineage": (
            ("rounds" in given or "fault_rounds" in given) and not is_lineage
        ),
        "--strategy lineage cannot be combined with --engine": is_lineage and o.engine != "auto",
        f"--strategy lineage cannot be combined with {flags}": flags and is_lineage,
        f"--fault-rounds cannot exceed the number of rounds ({o.rounds})": o.fault_rounds
        > o.rounds,
    }
    for message, applies in conflicts.items():
        if applies:
            raise ValueError(message)
