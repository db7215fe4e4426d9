"""Declared histories, and what is promised of them."""

from __future__ import annotations

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.guarantees import (
    find_history,
    find_subject,
    has_quiescent_part,
    list_events,
    write_guarantee,
)
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.conversion import POISON
from dsmc.frontend.typecheck.declarations import properties
from dsmc.frontend.typecheck.expressions import constants, defaults, types
from dsmc.frontend.typecheck.histories import definitions, events, recovery
from dsmc.frontend.typecheck.histories.objects import (
    OBJECTS,
    Object,
    anomalies,
    guarantees,
    kept_keys,
)
from dsmc.frontend.typecheck.scope import CONSTANT, Scope
from dsmc.histories.declarations import (
    DECLARATIONS,
    expand_guarantee,
    judges_recoveries,
    list_reading_names,
    list_readings,
)
from dsmc.histories.declarations.clauses import SAGA_ORDER
from dsmc.histories.declarations.events import NO_BLOCKING
from dsmc.histories.declarations.model import Premise
from dsmc.ir import types as t
from dsmc.ir.history import (
    ANY_ORDER,
    PER_KEY,
    RECOVERED,
    STUCK,
    History,
    ProgressForm,
    Promise,
    RowsPromise,
)
from dsmc.ir.protocol import Program
from dsmc.ir.types import Type

_ASSUMED_OF_DATABASES = {
    "available": "the server never crashes, and no partition cuts it off",
    "atomicity": "a commit installs all its writes in one step",
    "durability": "committed rows are never lost",
    "serializable_effects": "only committed transactions change its rows",
    "no_lost_effect": "only committed transactions change its rows",
}


def history(scope: Scope, node: ast.History) -> History | None:
    """A declared history; None if it has a mistake, or cannot be executed yet."""
    word, written = _word(node.type)
    declared = scope.declared.get(word)
    if declared is not None and isinstance(declared.node, ast.Object):
        return definitions.history(scope, node, declared.node, written)
    of = OBJECTS.get(word)
    if of is None:
        known = [n for n, d in scope.declared.items() if isinstance(d.node, ast.Object)]
        scope.unknown(word, node.type.span, "history object", [*OBJECTS, *known], few=True)
        return None
    if word == "saga" and not written:
        _ask_for_steps(scope, node)
        return None
    has_keys = word == "broadcast" and len(written) == 2
    if len(written) != of.types and not has_keys:
        _wrong_count(scope, node.type.span, word, of.types)
        return None
    given = [types.resolve(scope, part) for part in written]
    has_optional_keys = word in ("kv", "transactions") and isinstance(given[0], t.Option)
    # An observer could not tell `some(none)` from the absence of a value.
    is_nested = any(isinstance(g, t.Option) and isinstance(g.of, t.Option) for g in given)
    if has_optional_keys or is_nested:
        what = "options of options" if is_nested else "options as keys"
        scope.problems.add(
            "D303",
            node.type.span,
            f"a `{word}` history cannot have {what}",
            help="use the inner type, or an `enum` with a member for the empty case",
        )
        return None
    start = _start(scope, node, of, given)
    role = given[0] if word == "commit" else None
    if word == "commit" and not isinstance(role, t.Role | t.Unknown):
        scope.problems.add(
            "D303",
            node.type.span,
            "a `commit` history takes the role of the voting nodes as its argument",
        )
        return None
    if word == "saga" and not isinstance(given[0], t.Enum | t.Int | t.Unknown):
        scope.problems.add(
            "D303",
            node.type.span,
            "the steps of a saga are integers, or the members of an `enum` without fields",
            help="write `saga<1..3>`, or `saga<Step>` with `enum Step { … }`",
        )
        return None
    if word == "saga" and not types.dense(
        scope, given[0], node.type.span, "the step type of a saga"
    ):
        return None
    methods = of.methods(t.Tuple(tuple(given))) if has_keys else of.methods(*given)
    made = History(node.name.text, word, methods, start, _held(of, given), role, has_keys=has_keys)
    return made.at(node.name.span)


def _ask_for_steps(scope: Scope, node: ast.History) -> None:
    declaration = f"history {node.name.text}: saga"
    scope.problems.add(
        "D640",
        node.type.span,
        "a saga must declare its steps",
        label="a success that skips a step would go unnoticed",
        help=f"write `{declaration}<1..3>` for the steps 1 to 3,"
        f" or `{declaration}<Step>` with `enum Step {{ … }}`",
    )


def _wrong_count(scope: Scope, span: Span, word: str, wanted: int) -> None:
    example = ("", "<V>", "<K, V>")[wanted]
    scope.problems.add(
        "D303", span, f"a `{word}` history takes {_number(wanted)}",
        help=f"write `{word}{example}`",
    )  # fmt: skip


def _number(count: int) -> str:
    return ("no type arguments", "one type argument", "two type arguments")[count]


def _word(written: ast.Type) -> tuple[str, tuple[ast.Type | ast.Expr, ...]]:
    match written:
        case ast.TypeName(name):
            return name.text, ()
        case ast.GenericType(name, arguments):
            return name, arguments
        case _:
            return written.span.text, ()


def _held(of: Object, given: list[Type]) -> Type | None:
    return None if of.holds is None else of.holds(*given)


def _start(scope: Scope, node: ast.History, of: Object, given: list[Type]) -> t.Value:
    """What the object holds at first, as a plain value of the type that it holds."""
    held = _held(of, given)
    if node.start is None:
        return None
    if held is None:
        scope.problems.add(
            "D303", node.start.span, f"a `{_word(node.type)[0]}` history always starts empty",
            help="remove the initial value",
        )  # fmt: skip
        return None
    with scope.unit():
        what = "the initial state of the object"
        e = events.answer(scope, node.start.value, CONSTANT, held, what, held=held)
        return None if e == POISON else constants.value_of(scope, e).value


def begun(scope: Scope, of: History) -> History:
    """The history with what its object holds first, once all its events are known.

    Where nobody says it, and no event is ever of `none`, that is what a variable of the type holds: with
    `none` each read before the first write would break every promise.
    """
    is_said = of.start is not None or of.name in scope.told_of_none
    if is_said or of.definition is not None or not isinstance(of.type, t.Option):
        return of
    return replace(of, start=(1, defaults.constant(scope, of.type.of, of.span)))


def note_servers(program: Program) -> Program:
    """Note in each history of transactions whether it has late events, and which stores are mirrors."""

    def complete(of: History) -> History:
        if of.object != "transactions" or of.definition is not None:
            return of
        from dsmc.frontend.mirrors import find_mirrors

        has_aborts = any(event.method == "abort" for event in list_events(program, of.name))
        mirrors = find_mirrors(program, of)
        return replace(of, has_late_events=of.delegated and has_aborts, mirrors=mirrors)

    return replace(program, histories=tuple(map(complete, program.histories)))


# ---------------------------------------------------------------- guarantees


def promises(scope: Scope, items: list[tuple[Node, str]]) -> tuple[Promise, ...]:
    """The guarantees of a spec, each with the text above it."""
    asked = [(node, doc) for node, doc in items if isinstance(node, ast.Guarantee | ast.NoAnomaly)]
    stated = [(name, node, doc) for node, doc in asked for name in _list_stated(scope, node)]
    names = [name for name, _ in {(name, _history(node)) for name, node, _ in stated}]
    found: dict[str, Promise] = {}
    for name, node, doc in stated:
        made = _promise(scope, node, name, doc, several=names.count(name) > 1)
        if made is not None and made.property in (*found, *scope.declared, *scope.scenarios):
            whole = made.stated_by or found.get(made.property, made).stated_by
            scope.problems.add(
                "D202", node.span, f"a property named `{made.property}` already exists",
                label=f"`{whole}` includes `{name}`" if whole else "",
                help="declare each guarantee once, and do not reuse its name for another property",
            )  # fmt: skip
        elif made is not None:
            if isinstance(node, ast.Guarantee) and node.is_never_stuck:
                made = replace(made, progress=ProgressForm.NEVER_STUCK)
            found[made.property] = made
    return tuple(found.values())


def check_excuses(
    scope: Scope, items: list[Node], stated: tuple[Promise, ...]
) -> frozenset[tuple[str, str]]:
    """Return each guarantee's name with each word after its `excuses`, which must name a reading of it."""
    excused: set[tuple[str, str]] = set()
    for node in items:
        if not isinstance(node, ast.Guarantee | ast.NoAnomaly):
            continue
        own = [p for p in stated if (p.span, p.history) == (node.span, _history(node))]
        if not (own and node.excuses):
            continue
        subject = find_subject(scope.histories[own[0].history])
        known = [name for p in own for name in list_reading_names(subject, p.guarantee, p.words)]
        known.append(STUCK)
        for word in node.excuses:
            if word.text in known:
                excused.update((promise.property, word.text) for promise in own)
            else:
                help = (
                    did_you_mean(word.text, known) or f"its extra properties are {', '.join(known)}"
                )
                scope.unknown(word.text, word.span, "reading", known, help=help)
    return frozenset(excused)


def _list_stated(scope: Scope, node: ast.Guarantee | ast.NoAnomaly) -> list[str]:
    """Return the guarantees that a line states. Of `acid`, a database leaves only isolation to check."""
    names = list(expand_guarantee(node.name))
    of = scope.histories.get(_history(node))
    if of is not None and of.is_database and len(names) > 1:
        return [name for name in names if name not in _ASSUMED_OF_DATABASES]
    return names


def _history(node: ast.Guarantee | ast.NoAnomaly) -> str:
    """The name of the history that it is asked of; empty if there is none."""
    first = next(iter(node.arguments), None)
    return first.ident.text if isinstance(first, ast.Name) else ""


def _find_history(scope: Scope, node: ast.Guarantee | ast.NoAnomaly) -> History | None:
    """Return the history that a guarantee names. None means that an error has been reported."""
    from dsmc.frontend.typecheck.declarations.guarantee_hints import suggest_argument

    history = _history(node)
    if not history:
        message = f"`{node.name}` needs a history as its argument"
        scope.problems.add("D303", node.span, message, help=suggest_argument(scope, node.name))
        return None
    known = [n for n, d in scope.declared.items() if isinstance(d.node, ast.History)]
    if history not in known and history not in scope.histories:  # a database has no declaration
        help = did_you_mean(history, known) or suggest_argument(scope, node.name, history)
        scope.unknown(history, node.arguments[0].span, "history", known, help=help)
    return scope.histories.get(history)


def _promise(
    scope: Scope, node: ast.Guarantee | ast.NoAnomaly, guarantee: str, doc: str, *, several: bool
) -> Promise | None:
    of = _find_history(scope, node)
    if of is None:
        return None
    rows = recovery.find_written_rows(node, of)
    if rows is not None:
        node = replace(node, arguments=node.arguments[:1])
    names = [a.ident.text for a in node.arguments if isinstance(a, ast.Name)]
    if len(names) != len(node.arguments):
        scope.problems.add(
            "D303", node.span, f"`{node.name}` cannot take these arguments after `{names[0]}`",
            help="only guarantees such as `acid(tx, rows)` take rows,"
            " as one map",
        )  # fmt: skip
        return None
    history, *words = names
    if not _is_known(scope, node, of, words):
        return None
    no = ["no"] if isinstance(node, ast.NoAnomaly) else []
    name = "_".join([*no, guarantee, *words, *([history] if several else [])])
    stated_by = "" if guarantee == node.name else node.name
    if rows is not None and judges_recoveries(guarantee):
        with scope.unit():
            stored = recovery.check_stored_rows(scope, of, node.name, rows, properties.PROPERTY)
        made = RowsPromise(
            name,
            guarantee,
            history,
            doc=doc,
            stated_by=stated_by,
            rows=replace(stored).at(rows.span),
        )
        return made.at(node.span)
    return Promise(name, guarantee, history, tuple(words), doc, stated_by=stated_by).at(node.span)


def _is_known(
    scope: Scope, node: ast.Guarantee | ast.NoAnomaly, of: History, words: list[str]
) -> bool:
    """Can it be promised of such a history, in these words?"""
    from dsmc.frontend.typecheck.declarations.guarantee_hints import explain_mismatch

    if isinstance(node, ast.NoAnomaly):
        names = anomalies(of)
        forms: tuple[str, ...] = ()
        what = f"`{of.object}` anomaly"
    else:
        found = guarantees(of)
        names, forms = tuple(found), found.get(node.name, ())
        what = f"`{of.object}` guarantee"
    of_registers = [one.name for one in DECLARATIONS if one.is_for_registers]
    if of.definition is not None and node.name in of_registers:
        _of_registers(scope, node, of)
        return False
    if of.definition is not None and node.name == "convergent" and node.name not in names:
        message = (
            f"`convergent` compares reads, so the state of a `{of.object}` must determine them"
        )
        help = "declare each reading operation as in `fun size -> n: T when n == items.len = items`"
        scope.problems.add("D303", node.span, message, help=help)
        return False
    if of.is_database and node.name in _ASSUMED_OF_DATABASES:
        message = f"`{node.name}` cannot be checked of a `Database`, which assumes it"
        help = f"to check its isolation, write `guarantee serializable({of.name})`"
        label = _ASSUMED_OF_DATABASES[node.name]
        scope.problems.add("D621", node.span, message, label=label, help=help)
        return False
    if node.name not in names:
        help = explain_mismatch(scope, node.name, of, names)
        scope.unknown(node.name, _named(node), what, names, help=help)
        return False
    requires_decisions = node.name == NO_BLOCKING or "ac5" in words
    if of.object == "commit" and RECOVERED in words and not requires_decisions:
        message = "`recovered` applies only to `ac5` and `no_blocking`"
        help = f"add `guarantee no_blocking({of.name}, recovered)`"
        scope.problems.add("D303", node.span, message, help=help)
        return False
    if of.is_saga and ANY_ORDER in words and SAGA_ORDER.name in words:
        message = f"`{ANY_ORDER}` allows what the clause `{SAGA_ORDER.name}` forbids"
        scope.problems.add("D303", node.span, message, help="remove one of them")
        return False
    if PER_KEY in words and PER_KEY in forms and not of.has_keys:
        help = f"declare `broadcast<K, M>`, and write `{of.name}.send(key, message)`"
        message = f"`{PER_KEY}` applies only to a history whose messages have keys"
        scope.problems.add("D303", node.span, message, help=help)
        return False
    strange = [w for w in words if w not in forms]
    if strange:
        place = node.arguments[1 + words.index(strange[0])].span
        scope.unknown(strange[0], place, "guarantee variant", forms, few=True)
    return not strange and _has_few_keys(scope, node, of)


def _named(node: ast.Guarantee | ast.NoAnomaly) -> Span:
    """Where its name stands: behind the word that every such line begins with."""
    start = node.span.start + node.span.text.index(node.name, node.span.text.index(" "))
    return Span(node.span.source, start, start + len(node.name))


def _has_few_keys(scope: Scope, node: ast.Guarantee | ast.NoAnomaly, of: History) -> bool:
    """Can the last answer of each key be kept, where that is needed?"""
    needed = kept_keys(of) if node.name == "convergent" else []
    return all(
        types.dense(scope, key, node.span, "the key type of a convergent history") for key in needed
    )


def _of_registers(scope: Scope, node: ast.Guarantee | ast.NoAnomaly, of: History) -> None:
    scope.problems.add(
        "D318",
        node.span,
        f"`{node.name}` applies only to registers, because it depends on which write each read"
        " observed",
        help=f"`{of.object}` supports {events.listed(guarantees(of))}",
    )


# ---------------------------------------------------------------- never stuck
# Rejects `never stuck` after a guarantee on which it would have no effect.


def check_modifiers(scope: Scope, program: Program) -> None:
    """Report each such line. One line may state several guarantees, as `acid` does."""
    modified = [one for one in program.promises if one.progress is ProgressForm.NEVER_STUCK]
    handled = {promise.span for promise in modified if has_quiescent_part(program, promise)}
    for promise in modified:
        if promise.span not in handled:
            handled.add(promise.span)
            name = promise.stated_by or promise.guarantee
            message = f"`{name}` requires nothing at rest, so it cannot get stuck"
            scope.problems.add("D607", promise.span, message, help=_suggest(program, promise))


def _suggest(program: Program, promise: Promise) -> str:
    """Name a stricter reading of the guarantee that is judged at rest, if one applies to every spec."""
    subject = find_subject(find_history(program, promise))
    for reading in list_readings(subject, promise.guarantee, promise.words):
        name = reading.guarantee or promise.guarantee
        stricter = Promise(name, name, promise.history, reading.words, progress=promise.progress)
        if reading.premise is Premise.NONE and has_quiescent_part(program, stricter):
            line = write_guarantee(stricter)
            return f"remove `never stuck` here, and add `{line}`"
    return "remove `never stuck`, or state the goal with `never stuck name { condition }`"
