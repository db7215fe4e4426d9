"""States why a property is violated in one sentence, with nodes and values in place of bound names."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence

from dsmc.base.frozen import replace
from dsmc.histories.words import join
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.access import looked_at
from dsmc.ir.evaluate import World
from dsmc.ir.names import written
from dsmc.ir.ops import Op
from dsmc.ir.show import show
from dsmc.ir.types import BOOL, Map
from dsmc.traces.explanation.lasso import find_goal
from dsmc.traces.explanation.slicing import list_conditions
from dsmc.traces.explanation.why import Leaf, Part, Why, said
from dsmc.traces.record.code import substitute_names
from dsmc.traces.record.components import is_internal
from dsmc.traces.record.data import TraceData, Witness

_COMPARISONS = (Op.EQ, Op.NE, Op.LT, Op.LE, Op.GT, Op.GE, Op.SUBSET)
#: What a value is if it does not stand in a relation to another.
_RELATIONS = {"==": "not", "<": "not below", "<=": "more than", ">": "not above", ">=": "less than"}
#: An option with a value, which a sentence gives as the value alone.
_SOME = re.compile(r"^some\((?!some\(|none\))((?:[^()]|\([^()]*\))*)\)$")
#: The fact that a `count` with a condition has counted some elements.
_COUNTED = re.compile(r"`count\((\w+) for \1 in [\w.]+ if (.+)\)` is (\d+) \(from (.+)\)")
#: An entry of a map with a simple key and value, and a map of such entries.
_ENTRY = re.compile(r"([\w.-]+): ([\w.-]+)")
_FLAT = re.compile(rf"\[({_ENTRY.pattern}(, )?)+\]")
#: The start of a sentence of `waiting.py`: who waits, and at which statement.
_WAIT = re.compile(r"(.+?) waits (?:in `[^`]*` )?at (`[^`]*`)")


def find_witness(trace: TraceData, system: y.System, prop: y.Property) -> Witness | None:
    """Return the facts that violate a property, if its kind has any. Nodes are named like their lanes."""
    found = _find_facts(trace, system, prop)
    singles = "|".join(re.escape(lane.name) for lane in trace.lanes if lane.name == lane.role)
    if found is None or not singles:
        return found
    texts = (found.sentence, found.context)
    sentence, context = (re.sub(rf"\b({singles})\.1\b", r"\1", text) for text in texts)
    return replace(found, sentence=sentence, context=context)


def _find_facts(trace: TraceData, system: y.System, prop: y.Property) -> Witness | None:
    functions = {function.name: function for function in system.functions}
    is_observed = any(prop.name in observer.properties for observer in system.observers)
    if not trace.states or trace.diagnosis or is_observed or y.find_refinement(prop):
        return None
    why = Why(World(functions, *reversed(trace.states[-2:])))
    match prop:
        case y.Temporal():
            return _describe_lasso(trace, system, prop)
        case y.NoDeadlock():
            return _describe_deadlock(trace.reasons)
        case y.Invariant() | y.Transition() | y.Quiescent():
            lines = why.false(prop.shown or prop.expr, {})
            at_rest = [_describe_rest(trace)] if isinstance(prop, y.Quiescent) else []
            found = _describe_leaves(system, why.leaves, at_rest)
            is_covered = found and prop.doc and sum("` is " in n for n in lines) <= len(why.leaves)
            return replace(found, covers=len(lines)) if found and is_covered else found
        case y.Assertion() if conditions := list_conditions(system, prop):
            if is_internal(system, conditions, prop.span):
                return None
            if not trace.reasons:  # the step has gone on to another state, or bound local names
                return Witness(f"`{said(conditions[0].span)}` is false in step {trace.length}")
            why.false(conditions[0], {})
            return _describe_leaves(system, why.leaves, [])
        case y.NoError() if trace.reasons:
            return Witness(trace.reasons[0])
        case _:
            return None


def _describe_rest(trace: TraceData) -> str:
    """A message can be in flight in a quiescent state, if its receiver cannot take it."""
    left = (m for m in trace.messages if m.fate == "in flight")
    stuck = dict.fromkeys(f"{trace.lanes[m.receiver].name} cannot receive {m.kind}" for m in left)
    return f"no work is left ({', '.join(stuck)})" if stuck else "no work is left"


def _describe_deadlock(reasons: Sequence[str]) -> Witness:
    """The wait-for cycle, or else who waits at which statement."""
    if cycle := next(filter(None, (line.partition("wait-for cycle: ")[2] for line in reasons)), ""):
        return Witness(cycle)
    waiters: dict[str, list[str]] = {}
    for found in filter(None, map(_WAIT.match, reasons)):
        waiters.setdefault(found[2], []).append(found[1])
    waits = (f"{join(who)} wait{'s' * (len(who) == 1)} at {at}" for at, who in waiters.items())
    return Witness("; ".join(waits) or "no step is enabled")


def _describe_lasso(trace: TraceData, system: y.System, prop: y.Temporal) -> Witness:
    assert trace.loop is not None
    goal = find_goal(system, prop.shown or prop.formula, trace.states, trace.loop)
    if goal is None:
        failures = (line for line in trace.reasons if " is false " in line and line[0] != " ")
        return Witness(next(failures, trace.reasons[0]))
    functions = {function.name: function for function in system.functions}
    endings = set()
    for state in trace.states[trace.loop :]:
        why = Why(World(functions, state))
        why.false(goal.condition, {})
        endings.add(tuple(fact for leaf in why.leaves for fact in _list_values(leaf, goal.names)))
    since = f" after step {goal.since}" if goal.since else ""
    sentence = f"`{substitute_names(goal.text, goal.names)}` never becomes true{since}"
    facts = ", ".join(dict.fromkeys(endings.pop())) if len(endings) == 1 else ""
    return Witness(sentence, facts and f"in the end, forever: {facts}")


def _describe_leaves(
    system: y.System, leaves: Sequence[Leaf], remarks: Sequence[str]
) -> Witness | None:
    """The false conditions come first. Those on bound names alone, and that nodes are up, say nothing."""
    functions = {function.name: function for function in system.functions}
    status = y.Purpose.STATUS.select(system.variables).keys()

    def is_trivial(leaf: Leaf) -> bool:
        read = set(looked_at([leaf.expr], functions))
        return not read or (bool(leaf.value) and read <= status)

    if any(leaf.expr.type == BOOL and not is_trivial(leaf) for leaf in leaves):
        leaves = [leaf for leaf in leaves if not is_trivial(leaf)]
    conditions = [leaf for leaf in leaves if leaf.expr.type == BOOL]
    main = [leaf for leaf in conditions if not leaf.value] or conditions
    domains = [leaf for leaf in leaves if leaf.parts and leaf not in conditions]
    if main and domains and not any(_may_read_state(leaf.expr) for leaf in main):
        members = dict.fromkeys(f"{n} = {v}" for leaf in main for n, v in _list_names(leaf))
        sets = dict.fromkeys(substitute_names(one.text, _find_names(one)) for one in domains)
        truths = (f"`{leaf.text}` is {str(leaf.value).lower()}" for leaf in conditions)
        if members and len(sets) == 1:
            sentence = f"{_quote(*sets)} contains {join([*members])}, for which {join([*truths])}"
            return Witness(sentence, "".join(f"while {remark}" for remark in remarks))
    values = [set(_list_values(leaf)) for leaf in main]
    clauses = [
        _describe_leaf(leaf)
        for n, (leaf, own) in enumerate(zip(main, values, strict=True))
        if not own or not (own in values[:n] or any(own < other for other in values))
    ]
    others = (leaf for leaf in leaves if leaf not in main and (leaf.parts or leaf in conditions))
    facts = (f for leaf in others for f in _list_values(leaf) or [_describe_leaf(leaf)])
    indices = (f"{word} is {value}" for leaf in main for word, value in _list_kept_names(leaf))
    context = ", ".join(
        f
        for f in dict.fromkeys((*indices, *facts, *remarks))
        if not any(f in own for own in values)
    )
    return Witness(", and ".join(clauses), context and f"while {context}") if clauses else None


def _describe_leaf(leaf: Leaf) -> str:
    """The values in a comparison speak for themselves."""
    values, names = _list_values(leaf), _find_names(leaf)
    op = leaf.expr.op if isinstance(leaf.expr, x.Apply) else None
    if values and op in _COMPARISONS:
        left, right = [said(e.span) for e in x.children(leaf.expr)]
        operands = [_SOME.sub(r"\1", text) for text in (left, right)]
        parts = dict(part for part in leaf.parts if part[0] in operands)
        sides = _list_values(leaf._replace(parts=[*parts.items()]))
        if left in parts and (old := dict(leaf.parts).get(f"old({left})")) not in (
            None,
            parts[left],
        ):
            return f"{_quote(substitute_names(left, names))} goes from {old} to {parts[left]}"
        if len(sides) == 2 and bool(leaf.value) == (op is Op.NE):
            if op in (Op.EQ, Op.NE) and isinstance(x.children(leaf.expr)[0].type, Map):
                sides = _list_values(leaf._replace(parts=_narrow_to_entry([*parts.items()])))
            return ", but ".join(sides)
        if leaf.value or op is Op.NE:
            constants = {said(e.span) for e in x.children(leaf.expr) if not _may_read_state(e)}
            varying = [part for part in leaf.parts if part[0] not in constants]
            facts = _list_values(leaf._replace(parts=varying)) or values
            return " and ".join(_COUNTED.sub(r"`\2` holds for \1 = \4", fact) for fact in facts)
        relation = leaf.text.removeprefix(left).removesuffix(right).strip()
        if sides and [*parts] == [left] and relation in _RELATIONS:
            fact = _COUNTED.sub(r"`\2` holds for \1 = \4: the count is \3", sides[0])
            return f"{fact}, {_RELATIONS[relation]} {substitute_names(operands[1], names)}"
    truth = "undefined" if leaf.value is None else str(leaf.value).lower()
    text = f"{_quote(substitute_names(leaf.text, names))} is {truth}"
    return f"{' and '.join(values)}, so {text}" if values else text


def _narrow_to_entry(maps: list[Part]) -> list[Part]:
    """Replace two maps of simple values by the entry in which they differ, if there is only one."""
    one, other = (
        dict(_ENTRY.findall(value)) if _FLAT.fullmatch(value) else {} for _, value in maps
    )
    keys = [key for key in one if one[key] != other.get(key)]
    if one.keys() != other.keys() or len(keys) != 1:
        return maps
    return [(f"{maps[n][0]}[{keys[0]}]", side[keys[0]]) for n, side in enumerate((one, other))]


def _list_values(leaf: Leaf, given: Mapping[str, str] | None = None) -> list[str]:
    names = {**(given or {}), **_find_names(leaf)}
    parts = ((substitute_names(text, names), value) for text, value in leaf.parts)
    parts = ((text.removesuffix("?"), _SOME.sub(r"\1", value)) for text, value in parts)
    return [f"{_quote(text)} is {value}" for text, value in parts if text != value]


def _may_read_state(e: x.Expr) -> bool:
    return any(isinstance(part, x.Global | x.Call) for part in x.walk(e))


def _quote(text: str) -> str:
    return f"`{text}`" if " " in text else text


def _find_names(leaf: Leaf) -> dict[str, str]:
    """The words of a condition to replace, each with its replacement."""
    kept = dict(_list_kept_names(leaf))
    return {word: value for word, value in _list_names(leaf) if word not in kept}


def _list_kept_names(leaf: Leaf) -> Iterator[tuple[str, str]]:
    """The bound names that read better than their values: in `i - 1`, and before the dot of a field."""
    for e in x.walk(leaf.expr):
        match e:
            case x.Field(x.Local() as name) if f"{said(name.span)}." in leaf.text:
                yield from _list_names(leaf._replace(expr=name))
            case x.Apply(Op.ADD | Op.SUB, (x.Local(), x.Lit()) | (x.Lit(), x.Local())):
                if said(e.span) in leaf.text:  # not in the body of an inlined function
                    yield from _list_names(leaf._replace(expr=e))


def _list_names(leaf: Leaf) -> Iterator[tuple[str, str]]:
    """What the words of a condition stand for: bound names, and the variables of an implicit `self`."""
    for e in x.walk(leaf.expr):
        match e:
            case x.Local(name, of) if name in leaf.names:
                for word in {written(name), e.span.text}:  # they differ in an inlined function
                    yield word, show(of, leaf.names[name])
            case x.Apply(Op.GET, (x.Global(variable), x.Local(name, of))) if name in leaf.names:
                if variable.endswith(f".{e.span.text}"):
                    yield e.span.text, f"{show(of, leaf.names[name])}.{e.span.text}"
