"""What is set in place of a spec's own constants, faults, network and bound."""

from __future__ import annotations

import functools
from collections import deque
from collections.abc import Callable
from typing import TypeVar

from dsmc.base import budget
from dsmc.base.frozen import Frozen, Node
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed

_T = TypeVar("_T")


class ExpectNetwork(Node):
    """`expect Charge synchronous`: the network that the spec gives a message."""

    message: str
    kind: str

    @property
    def text(self) -> str:
        """The line, as a model has it."""
        return f"expect {self.message} {self.kind}"


class Instance(Frozen):
    """What a model (or the command line) sets in place of the spec's own.

    `constants` are the values of constants; `faults` and `network` replace what the spec declares, and
    `explore` are further bounds.
    """

    constants: tuple[tuple[ast.Ident, ast.Expr], ...] = ()
    faults: ast.Faults | None = None
    network: ast.Network | None = None
    explore: tuple[ast.Explore, ...] = ()
    detector: ast.Detector | None = None
    #: The lines that set a constant and also give it a type.
    typed: tuple[ast.Const, ...] = ()
    expected_networks: tuple[ExpectNetwork, ...] = ()
    #: Whether a message needs one of those lines to have more order than `network`.
    pins_network: bool = True


def cache_per_instance(
    function: Callable[[tuple[Parsed, ...], Instance], _T],
) -> Callable[[tuple[Parsed, ...], Instance], _T]:
    """Keep the results for the latest arguments, by identity. One check asks for them many times."""
    latest: deque[tuple[tuple[Parsed, ...], Instance, int, _T]] = deque(maxlen=8)

    @functools.wraps(function)
    def call(files: tuple[Parsed, ...], instance: Instance) -> _T:
        if budget.is_counting():  # the count must not depend on earlier calls
            return function(files, instance)
        allowed = budget.find_budget(0)
        for known_files, known_instance, steps, result in tuple(latest):
            if known_files is files and known_instance is instance and steps == allowed:
                return result
        result = function(files, instance)
        latest.append((files, instance, allowed, result))
        return result

    return call
