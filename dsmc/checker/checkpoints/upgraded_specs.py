"""Recognises the saved work of a spec that has since been edited to keep its meaning.

Releases up to 0.13.0 took a thread to be punctual if the constants let it reach a wait with a duration,
and let no disk tear. To keep that meaning, a spec now says `punctual` and `without torn writes`. Those
releases saved its work under the hash of the text without these words. That hash is only ever read: the
same text now means something else.

On any other thread, `punctual` removes runs. That can make a proof wrong, for example of `never stuck` or
of a refinement, so such a spec inherits nothing.

Other upgrade steps cannot be undone in this way. After them, states are loaded if the system is the same.
"""

from __future__ import annotations

import re
from collections.abc import Collection

from dsmc.checker.checkpoints.inputs import prepare_identifier
from dsmc.checker.options import Options
from dsmc.frontend.compile import unchosen
from dsmc.frontend.conditions import Known, bind, decide, evaluate_constant, fold_constant
from dsmc.frontend.lower.flow.waits import is_timed
from dsmc.frontend.lower.procs import procs
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.layout import PUNCTUAL
from dsmc.frontend.syntax.parser import list_files
from dsmc.frontend.syntax.trees import inside
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.evaluate import members
from dsmc.ir.flow import Flow
from dsmc.ir.names import SELF
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.system import Purpose
from dsmc.ir.total import Functions

_ADDED_WORDS = re.compile(rf"(?<!\bnot ){PUNCTUAL} | without torn writes\b")
#: The corrections that came with the new defaults.
_NEW_DEFAULTS = frozenset({"inferred-punctuality", "untorn-disk"})


def identify_former_inputs(job: Job, options: Options) -> str:
    """Return the hash of the inputs as they were before the upgrade steps, or "" if there is none."""
    if _refines_punctual_spec(job) or not _was_punctuality_inferred(unchosen(job)):
        return ""
    identify = prepare_identifier(job, options, undo_upgrade_steps)
    return identify(())


def undo_upgrade_steps(text: str) -> str:
    """Return normalised source text without the words that keep its former meaning."""
    return _ADDED_WORDS.sub("", text)


def has_former_defaults(corrections: Collection[str]) -> bool:
    """Return whether the writer that had these corrections gave a spec its former meaning."""
    return _NEW_DEFAULTS.isdisjoint(corrections)


def _refines_punctual_spec(job: Job) -> bool:
    """Return whether an abstract spec says `punctual`. Its threads are not among those of the program."""
    refined = tuple(file for parsed in job.files for _, files in parsed.refined for file in files)
    nodes = (node for parsed in list_files(refined) for node in inside(parsed.file))
    return any(isinstance(node, ast.Punctuality) and node.is_punctual for node in nodes)


def _was_punctuality_inferred(program: Program) -> bool:
    """Return whether each punctual thread was certainly punctual without that word, too."""
    if not any(thread.is_punctual for code in program.codes for thread in code.processes):
        return True
    if Purpose.SETTING.select(program.variables):
        return False  # only the declared value of a misconfigured constant counted

    functions = program.functions_by_name
    for code in procs(program).codes:
        first_node = next(iter(t.values(code.role)), None)
        for thread in code.processes:
            if not thread.is_punctual:
                continue
            search = _WaitSearch(functions, {SELF: first_node, thread.thread: 0})
            search.run(thread.body, {None})
            if not search.has_found_wait:
                return False
    return True


class _WaitSearch(Flow[None]):
    """Looks for a wait with a duration on the paths that the constants allow.

    The releases tried every value of a `for` or a `pick` among constants. This tries only the last, so
    it may miss a wait, but finds none that they did not.
    """

    def __init__(self, functions: Functions, known: Known) -> None:
        super().__init__()
        self.has_found_wait = False
        self._functions = functions
        #: The constant locals that are in scope.
        self._known = known

    def follow(self, block: s.Block, facts: set[None]) -> set[None]:
        """Follow a block, and then forget the names that it binds."""
        outer = self._known
        facts = super().follow(block, facts)
        self._known = outer
        return facts

    def visit(self, statement: s.Statement, facts: set[None]) -> set[None]:
        """Follow one statement, and note whether it is a wait with a duration."""
        match statement:
            case s.Let(name, value):
                self._known = {**self._known, **bind(name, value, self._functions, self._known)}
            case s.Pick():
                if not self._bind_last_value(statement):
                    return set()
                return self.assume(statement.where, facts, holds=True)
            case s.For():
                outer = self._known
                if self._bind_last_value(statement):
                    super().visit(statement, facts)
                self._known = outer
                return facts
            case s.Receive(arms):
                timed = filter(is_timed, arms)
                if any(self.assume(arm.when, facts, holds=True) for arm in timed):
                    self.has_found_wait = True
        return super().visit(statement, facts)

    def assume(self, condition: x.Expr, facts: set[None], *, holds: bool) -> set[None]:
        """Drop the paths on which the constants decide a condition the other way."""
        value = decide(condition, self._functions, self._known)
        return facts if value in (None, holds) else set()

    def _bind_last_value(self, binder: s.For | s.Pick) -> bool:
        """Give a name the last value of its domain, if that is constant. Return False if it is empty."""
        domain = binder.domain
        if isinstance(domain, x.Apply) and domain.op is Op.RANGE:  # it may be too large to list
            match [evaluate_constant(end, self._functions, self._known) for end in domain.args]:
                case [x.Lit(int(low)), x.Lit(int(high))]:
                    self._known = {**self._known, binder.name: high}
                    return low <= high
        elif constant := fold_constant(domain, self._functions, self._known):
            values = list(members(domain.type, constant.value))
            if not values:
                return False
            self._known = {**self._known, binder.name: values[-1]}
        return True
