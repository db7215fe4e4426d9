"""Writes the C file of a system with handles. `symbolic/handles.h` has the code that all of them share.

Example: for `action pay(c in Client) when open[c] { … }`, the choice of `c` and the guard become a loop and
an `if`. The rest becomes a function that follows one path, and is called again while a fork has an untried
outcome. Only code that calls no primitive stays outside that function, so no fork is lost.
"""

from __future__ import annotations

import enum
from collections.abc import Iterator, Sequence
from itertools import takewhile

from dsmc.backends.acting import named
from dsmc.backends.assertions import list_assertions
from dsmc.backends.c.codegen.canonical import Canonical
from dsmc.backends.c.codegen.deciders import Deciders, failed
from dsmc.backends.c.codegen.emitter import Emitter
from dsmc.backends.c.codegen.functions import Functions, write_parameter_type
from dsmc.backends.c.codegen.generate import ABI, write_load
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.c.codegen.pool import Pool
from dsmc.backends.c.codegen.statements import Statements
from dsmc.backends.c.codegen.steps import list_default_words
from dsmc.backends.c.codegen.unused import drop_variables
from dsmc.backends.c.headers import read_header
from dsmc.backends.handles import interface
from dsmc.backends.handles.interface import COMMON_OPERATIONS, STORE, Primitive, Question
from dsmc.backends.handles.rewrite import Rewritten
from dsmc.backends.symbolic.operations import FEW_QUOTIENTS
from dsmc.backends.symbolic.paths import MOST_FORKS, MOST_VALUES
from dsmc.base.escaping import escape_c
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.reduce.symmetry.permute import Symmetric

#: The result of generated code that has a range error.
_UNDEFINED = 2

_VALUE_HEADERS = ("model/model.h", "model/values.h")
_SYMMETRY_HEADER = "model/canonical.h"
#: Generated code calls these, so they come before it.
_TERM_HEADERS = (
    "symbolic/zones.h",
    "symbolic/deadlines.h",
    "symbolic/term_trees.h",
    "symbolic/paths.h",
    "symbolic/oracle.h",
    "symbolic/sums.h",
    "symbolic/terms.h",
)
#: These call the generated functions on states, so they come after those.
_STATE_HEADERS = (
    "symbolic/regions.h",
    "symbolic/unions.h",
    "symbolic/stores.h",
    "symbolic/edges.h",
    "symbolic/rest.h",
    "symbolic/handles.h",
)
#: The characters that `measure_source` counts for the headers of every file, and for that of symmetry.
_HEADERS_SIZE = 85_173
_SYMMETRY_SIZE = 9_343


class _Kind(enum.IntFlag):
    """Where a property is evaluated."""

    TRANSITION = enum.auto()
    INVARIANT = enum.auto()
    WITNESS = enum.auto()
    AT_REST = enum.auto()
    DEADLOCKED = enum.auto()


_KINDS = {
    y.Transition: _Kind.TRANSITION,
    y.Invariant: _Kind.INVARIANT,
    y.Reachable: _Kind.WITNESS,
    y.Quiescent: _Kind.AT_REST,
    y.NoDeadlock: _Kind.DEADLOCKED,
}


def generate(
    rewritten: Rewritten, layout: Layout, symmetric: tuple[Symmetric, ...], *, uses_zones: bool
) -> str:
    """Return the C file. Raises `UnrepresentableError`."""
    return _Writer(rewritten, layout).write(symmetric, uses_zones=uses_zones)


def measure_source(source: str, *, is_symmetric: bool) -> int:
    """Return the size of a result of `generate`, as a measure of the work of compiling it.

    Counted work decides which engine finishes first. The headers count with fixed sizes, so that a comment
    in the runtime cannot change a report.
    """
    size = len(source) + _HEADERS_SIZE
    for name in (*_VALUE_HEADERS, *_TERM_HEADERS, *_STATE_HEADERS):
        size -= len(read_header(name) + "\n")
    if is_symmetric:
        size += _SYMMETRY_SIZE - len(read_header(_SYMMETRY_HEADER))
    return size


class _Writer:
    def __init__(self, rewritten: Rewritten, layout: Layout) -> None:
        self._rewritten = rewritten
        self._layout = layout
        self._system = system = drop_variables(rewritten.system, layout.omitted)
        self._pool = Pool([observer.variable for observer in system.observers])
        self._deciders = Deciders(system, layout, self._pool)
        self._assertions = list_assertions(system)
        self._error = next(n for n, p in enumerate(system.properties) if isinstance(p, y.NoError))
        #: The functions that use the terms or the constraints of a path.
        self._symbolic = {primitive.function for primitive in Primitive}
        while True:
            callers = {
                function.name for function in system.functions if self._needs_path(function.body)
            }
            if callers <= self._symbolic:
                break
            self._symbolic |= callers

    def _needs_path(self, e: x.Expr) -> bool:
        return any(
            isinstance(part, x.Call) and part.function in self._symbolic for part in x.walk(e)
        )

    def _make_emitter(self, state: str = "p") -> Emitter:
        return Emitter(self._pool, self._layout, state)

    def write(self, symmetric: tuple[Symmetric, ...], *, uses_zones: bool) -> str:
        """Return the file. Its code is generated first, because that fills the pool of constants."""
        system = self._system
        functions = Functions(system, self._layout, self._pool).lines()
        channels = [name for name in self._layout.boxed if name in system.channels]
        state_code = self._write_state_code(channels)
        if symmetric:
            canonical = Canonical(system, self._layout, self._pool, symmetric)
            state_code += [
                "#define IS_SYMMETRIC",
                *canonical.lines(read_header(_SYMMETRY_HEADER)),
            ]
        actions = list(self._write_actions())
        model = self._write_model("load" if channels else "0")

        lines = [
            *map(read_header, _VALUE_HEADERS),
            *self._write_constants(uses_zones=uses_zones),
            *map(read_header, _TERM_HEADERS),
            *self._pool.lines,
            *functions,
            *(line for _, shared in self._pool.shared.values() for line in shared),
            *state_code,
            *map(read_header, _STATE_HEADERS),
            *actions,
            *model,
        ]
        return "\n".join(lines) + "\n"

    def _write_state_code(self, channels: list[str]) -> list[str]:
        """Return the functions with which the runtime creates, tests and normalises states."""
        system = self._system
        rewritten = self._rewritten
        words = list_default_words(system, self._layout, self._pool)
        defaults = [f"\ts[{index}] = {word};" for index, word in enumerate(words)]
        return [
            *self._deciders.starts(),
            *self._write_properties(),
            *self._write_condition("is_within", system.within),
            *self._write_condition("has_same_shape", rewritten.has_same_shape),
            *self._write_condition("has_same_values", rewritten.has_same_values),
            *self._write_code("list_slots", rewritten.list_slots),
            *self._write_code("list_parameters", rewritten.list_parameters),
            *self._write_code("fill_slots", rewritten.fill_slots),
            *self._write_code("rename_handles", rewritten.rename_handles),
            *self._write_code("erase_handles", rewritten.erase_handles),
            *self._write_code("erase_hidden", rewritten.erase_hidden),
            *self._write_code("initialise", system.init),
            *_write_function("void write_defaults(u64 *s)", defaults),
            *write_load(channels, self._layout, self._pool),
        ]

    def _write_actions(self) -> Iterator[str]:
        """Yield the actions, a function that takes them all, and one that takes only the delay step."""
        calls = []
        for number in range(len(self._system.actions)):
            yield from self._write_action(number)
            calls.append(f"\taction_{number}(c, s);")
        yield from _write_function("void take_actions(ctx *c, const u64 *s)", calls)

        delay = self._rewritten.delay
        delay_calls = [] if delay is None else [calls[delay]]
        yield from _write_function("void take_delay(ctx *c, const u64 *s)", delay_calls)

    def _write_constants(self, *, uses_zones: bool) -> Iterator[str]:
        """Yield the constants that the runtime needs, and the C name of each primitive."""
        system = self._system
        constants = {
            "LOW": interface.LOW,
            "SMALL": interface.SMALL,
            "MOST_TERMS": interface.MOST_TERMS,
            "NO_RESULT": interface.NO_RESULT,
            "MOST_FORKS": MOST_FORKS,
            "MOST_VALUES": MOST_VALUES,
            "MOST_ROUNDS": t.MAX_DENSE,
            "USES_ZONES": uses_zones,
            "HAS_DELAYS": self._rewritten.delay is not None,
            # The same, but a benchmark turns it off alone.
            "HAS_DEADLINES": self._rewritten.delay is not None,
            "FEW_QUOTIENTS": FEW_QUOTIENTS,
            "FLAG_WORDS": len(system.properties) // 64 + 1,
            "UNDEFINED": _UNDEFINED,
            "WORDS": self._layout.words,
            "STORE_AT": self._layout.box_at[STORE.name],
            "ORACLE": len(system.observers),
            "ERROR": self._error,
            "FUNCTIONS": len(system.functions),
            "TRANSITIONS": sum(isinstance(prop, y.Transition) for prop in system.properties),
            **_Kind.__members__,
            **{f"ASK_{question.name}": question for question in Question},
            **{f"DO_{name}": number for number, name in enumerate(COMMON_OPERATIONS)},
        }
        yield f"enum {{ {', '.join(f'{name} = {int(n)}' for name, n in constants.items())} }};"
        for primitive in Primitive:
            yield f"#define {self._make_emitter().function(primitive.function)} {primitive.name.lower()}"

    def _write_model(self, load: str) -> list[str]:
        """Return the structure through which a search calls this file. `load` names a function, or is 0."""
        system = self._system
        layout = self._layout
        shapes = ", ".join(
            "&store_shape" if name == STORE.name else self._pool.shape(of)
            for name, of in layout.boxed.items()
        )
        fields = {
            "abi": ABI,
            "words": layout.words,
            "packed": layout.packed_words,
            "bits": layout.bits,
            "boxes": len(layout.boxed),
            "properties": len(system.properties),
            "functions": len(system.functions),
            "error": self._error,
            "decides": 1,
            "load": load,
            "subsumption": "&regions",
            **{name: name for name in ("shapes", "initial", "expand", "look")},
        }
        return [
            f"static const shape *const shapes[] = {{{shapes}}};",
            f"const model dsmc_model = {{{', '.join(f'.{k} = {v}' for k, v in fields.items())}}};",
        ]

    # ------------------------------------------------------------ conditions

    def _write_condition(self, name: str, condition: x.Expr) -> list[str]:
        """Return a function of the states before and after a step. One state is passed as both."""
        e = self._make_emitter()
        return self._deciders.condition(name, e, e.test(condition), _UNDEFINED)

    def _write_properties(self) -> Iterator[str]:
        """Yield the table of the properties with a condition. Those of transitions come first."""
        rows = []
        for number, prop in enumerate(self._system.properties):
            if isinstance(
                prop, y.Transition | y.Invariant | y.Reachable | y.Quiescent | y.NoDeadlock
            ):
                condition = prop.final if isinstance(prop, y.NoDeadlock) else prop.expr
                yield escape_c(prop.name)
                yield from self._write_condition(f"property_{number}", condition)
                rows.append((int(_KINDS[type(prop)]), number))
        table = "".join(f"{{{kind}, {n}, property_{n}}}, " for kind, n in sorted(rows))
        yield f"static const property properties[] = {{{table}{{0, 0, 0}}}};"

    # ------------------------------------------------------------ steps

    def _write_code(self, name: str, block: s.Block, given: Sequence[x.Local] = ()) -> list[str]:
        """Return a function that runs one path through a block on the state `p`, which was `s`.

        Its result is 1 if the path has an end, 0 if it is blocked, and otherwise `_UNDEFINED`.
        """
        e = self._make_emitter()
        words = len(self._system.properties) // 64 + 1
        parameters = "".join(f", {write_parameter_type(p.type)}{e.bind(p.name)}" for p in given)
        asserts = any(isinstance(statement, s.Assert) for statement in s.walk(block))
        if asserts:
            e.w.line(f"u64 ev[{words}] = {{0}};")
        Statements(e, self._assertions, "end", "blocked").block(block)
        e.w.line("end:;")
        if asserts:
            e.w.line(f"for (u32 i = 0; i < {words}; i++) c->flags[i] |= ev[i];")
        ends = ["\treturn 1;", "blocked:", "\treturn 0;", *failed(e, ["\treturn UNDEFINED;"])]
        return _write_function(
            f"int {name}(ctx *c, const u64 *s, u64 *p{parameters})", [*e.w.lines, *ends]
        )

    def _write_action(self, number: int) -> list[str]:
        """Return the code of an action. Its first choices and tests need no path, and are plain loops."""
        action = self._system.actions[number]
        head = tuple(takewhile(self._is_plain, action.body))
        rest = action.body[len(head) :]
        used = s.find_block_usage(rest).free
        given = [local for local in _list_locals(head) if local.name in used]
        e = self._make_emitter("s")

        def write_from(place: int) -> None:
            match head[place] if place < len(head) else None:
                case s.Pick(name, _, domain):
                    e.loop(domain, name, lambda: write_from(place + 1), distinct=True)
                case s.Let(name, value):
                    e.let(name, value)
                    write_from(place + 1)
                case s.Require(condition):
                    with e.w.block(f"if ({e.test(condition)})"), e.knowing(condition):
                        write_from(place + 1)
                case _:
                    self._write_paths(e, number, [e.locals[local.name] for local in given])

        write_from(0)
        failure = failed(e, ["\tbegin_path(c, s);", "\trecord_error(c);"])
        return [
            escape_c(named(action)),
            *self._write_code(f"path_{number}", rest, given),
            *_write_function(
                f"void action_{number}(ctx *c, const u64 *s)", [*e.w.lines, "\treturn;", *failure]
            ),
        ]

    def _is_plain(self, statement: s.Statement) -> bool:
        is_head = isinstance(statement, s.Pick | s.Let | s.Require)
        return is_head and not any(map(self._needs_path, s.exprs_of(statement)))

    def _write_paths(self, e: Emitter, number: int, arguments: Sequence[str]) -> None:
        """Write the loop that takes each path through an action."""
        action = self._system.actions[number]
        kind = action.origin.kind
        prevents = _Kind(0)  # the kinds of properties that do not apply where it has a step
        if kind.is_work:
            prevents |= _Kind.AT_REST
        if kind.is_own:
            prevents |= _Kind.DEADLOCKED

        e.w.line("begin_action(c);")
        with e.w.block("do"):
            e.w.line(
                f"int result = path_{number}({', '.join(['c, s, begin_step(c, s)', *arguments])});"
            )
            for n, prop in enumerate(self._system.properties):
                if isinstance(prop, y.Fires) and action.name in prop.actions:
                    e.w.line(f"if (result == 1 && is_wanted(c, {n})) record_hit(c, {n});")
            e.w.line(f"end_step(c, s, result, {prevents});")
        e.w.line("while (again(c));")
        e.w.line(f"end_action(c, {prevents});")


def _list_locals(block: s.Block) -> Iterator[x.Local]:
    for statement in block:
        if isinstance(statement, s.Pick):
            yield x.Local(statement.name, statement.type)
        elif isinstance(statement, s.Let):
            yield x.Local(statement.name, statement.value.type)


def _write_function(head: str, lines: Sequence[str]) -> list[str]:
    return [f"static {head}", "{", *lines, "}", ""]
