"""Translates actions, properties and functions to Python functions that follow one path each time.

A state is a tuple with the value of each variable, and last the values reported to observers (`tokens`).
The function for an action returns the next state and the assertions that failed, or None if the path is no
step. Choices are calls of the `Explorer`, which runs the function again for each alternative.

Example: `require x > 0; x -= 1` unpacks the state into local names, and returns None unless `variable_0 > 0`.
No value is ever changed in place, so each run of the function starts from the same state.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import chain
from typing import Any, TypeAlias

from dsmc.backends.acting import make_block
from dsmc.backends.assertions import instrument_init, list_assertions
from dsmc.backends.python.nesting import compile_source
from dsmc.backends.python.runtime import nested
from dsmc.backends.symbolic import operations as run
from dsmc.backends.symbolic.choosing import Chooser
from dsmc.backends.symbolic.combinations import find_most_listed
from dsmc.backends.symbolic.expressions import Expressions
from dsmc.backends.symbolic.tokens import Reported
from dsmc.base.interpreter import refusing_deep_nesting
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.evaluate import field
from dsmc.ir.joining import ends_of
from dsmc.ir.system import Action, System
from dsmc.ir.width import is_wide_domain, summarise_wide_choices

Code: TypeAlias = Callable[..., Any]


class Compiler:
    """Compiles the parts of one system on demand. Its methods raise `Mistakes` for too deep a nesting."""

    def __init__(
        self, system: System, expressions: Expressions, chooser: Chooser, reported: Reported
    ) -> None:
        self._system = system
        self._e = expressions
        self._chooser = chooser
        self._assertions = list_assertions(system)
        self._variables = "".join(f"variable_{n}, " for n in range(len(system.variables)))
        self._reported = expressions.refer(reported)
        for function in system.functions:
            parameters = (self._e.name("local", name) for name, _ in function.parameters)
            code = self._define(", ".join(parameters), self._return(function.body))
            self._e.namespace[self._e.name("function", function.name)] = nested(code)

    def compile_init(self) -> Code:
        """Return the step from the state in which each variable has its default to an initial state."""
        return self._compile_step(instrument_init(self._system))

    def compile_action(self, action: Action) -> Code:
        """Return the function for the steps of an action."""
        return self._compile_step(make_block(action))

    def compile_condition(self, condition: x.Expr) -> Code:
        """Return a function of a state, and optionally of the one before it, that evaluates a condition."""
        old = self._variables.replace("variable", "old")
        head = [self._unpack(), f"[{old}_] = before or state"]
        # A stored state may have 0 for False, because equal values are stored once.
        body = self._return(condition, "bool")
        return self._define("state, before=None", chain(head, body))

    def _unpack(self) -> str:
        return f"[{self._variables}{self._reported}.values] = state"

    def _return(self, value: x.Expr, conversion: str = "") -> Iterator[str]:
        yield f"return {conversion}({self._e.write(value)})"

    def _compile_step(self, block: s.Block) -> Code:
        most_listed = min(self._e.narrow, find_most_listed(summarise_wide_choices((), block)))
        head = [self._unpack(), "failed = ()", f"most_listed = {most_listed}"]
        return self._define("state", chain(head, self._block((*block, s.Leave()))))

    def _define(self, parameters: str, body: Iterator[str]) -> Code:
        defined: dict[str, Code] = {}
        with refusing_deep_nesting():
            source = "\n    ".join((f"def code({parameters}):", *body))
            exec(compile_source(source, "<symbolic>"), self._e.namespace, defined)  # noqa: S102
        return defined["code"]

    # ------------------------------------------------------------ statements

    def _block(self, block: s.Block) -> Iterator[str]:
        for statement in block:
            yield from self._statement(statement)

    def _nest(self, head: str, block: s.Block) -> Iterator[str]:
        yield head
        yield from (f"    {line}" for line in list(self._block(block)) or ["pass"])

    def _statement(self, statement: s.Statement) -> Iterator[str]:
        e = self._e
        match statement:
            case s.Assign(place, value):
                yield from self._assign(place, value)
            case s.Let(name, value):
                yield f"{e.name('local', name)} = {e.write(value)}"
            case s.Require(condition):
                yield f"if not {e.write(condition)}: return None"
            case s.Pick():
                yield from self._pick(statement)
            case s.Choose(branches):
                yield f"branch = {e.call(self._chooser.pick, e.refer(range(len(branches))))}"
                for number, branch in enumerate(branches):
                    keyword = "elif" if number else "if"
                    yield from self._nest(f"{keyword} branch == {number}:", branch)
            case s.If():
                yield from self._branch(statement, "if")
            case s.For(name, _, domain, body):
                elements = e.list_elements(domain, is_ordered=True)
                yield from self._nest(f"for {e.name('local', name)} in {elements}:", body)
            case s.While(condition, body):
                rounds = e.name("rounds", statement)
                yield f"{rounds} = 0"
                test = f"{e.write(condition)} and ({rounds} := {e.call(run.count_round, rounds)})"
                yield from self._nest(f"while {test}:", body)
            case s.Assert(condition, number):
                yield f"if not {e.write(condition)}: failed += ({self._assertions[number]},)"
            case s.Scoped(name, body):
                yield from self._nest("try:", body)
                yield f"except {self._name_exit(name)}: pass"
            case s.Leave(name) if name:
                yield f"raise {self._name_exit(name)}"
            case s.Leave():
                yield f"return ({self._variables}{self._reported}.values,), failed"
            case s.Mark():
                pass
            case _:
                raise AssertionError(statement)

    def _name_exit(self, block: str) -> str:
        """Return the name of the exception that leaves a named block."""
        name = self._e.name("exit", block)
        self._e.namespace.setdefault(name, type(name, (Exception,), {}))
        return name

    def _branch(self, statement: s.If, keyword: str) -> Iterator[str]:
        yield from self._nest(f"{keyword} {self._e.write(statement.condition)}:", statement.then)
        match statement.orelse:
            case (s.If() as other,):  # Python nests only 100 blocks
                yield from self._branch(other, "elif")
            case (_, *_):
                yield from self._nest("else:", statement.orelse)

    def _pick(self, pick: s.Pick) -> Iterator[str]:
        """Yield the code of a choice, which forks if it is narrow and makes unknowns if it is wide."""
        e = self._e
        chooser = self._chooser
        named = (self._e.refer(pick.name), self._e.refer(pick.type))
        if not is_wide_domain(pick.domain, chooser.narrow):
            yield f"elements = {e.list_elements(pick.domain, is_ordered=False)}"
            yield "if not elements: return None"
            value = e.call(chooser.pick, "elements")
        elif ends := ends_of(pick.domain):
            value = e.call(chooser.choose_integer, *named, "most_listed", *map(e.write, ends))
        else:
            value = e.call(chooser.choose_value, *named)
        yield f"{e.name('local', pick.name)} = {value}"
        yield from self._statement(s.Require(pick.where))

    def _assign(self, place: s.Place, value: x.Expr) -> Iterator[str]:
        """Take the variable apart along the path of the place, and put it together around the value."""
        e = self._e
        yield f"new = {e.write(value)}"

        whole = e.write(place.base)
        of = place.base.type
        rebuild = []
        for depth, step in enumerate(place.path):
            if isinstance(step, s.Key):
                assert isinstance(of, t.Map)
                yield f"index_{depth} = {e.rank(step.key, of.key)}"
                index = f"index_{depth}"
                part = f"{whole}[{index}]"
                of = of.value
            else:
                assert isinstance(of, t.VARIANTS)
                index = str(step.index + 1)  # the case comes first
                of = t.field_types(of, step.case)[step.index]
                part = e.call(field, whole, str(step.case), str(step.index))
            yield f"part_{depth} = {part}"
            rebuild.append(f"new = {e.call(run.replace_item, whole, index, 'new')}")
            whole = f"part_{depth}"
        yield from reversed(rebuild)
        yield f"{e.write(place.base)} = new"
