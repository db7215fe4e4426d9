"""What is set in place of a spec's own constants, faults, network and bound."""

from __future__ import annotations

from dsmc.base.frozen import Frozen
from dsmc.frontend.syntax import ast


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
