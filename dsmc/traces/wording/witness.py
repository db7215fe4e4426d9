"""States why a property is violated in one sentence, with nodes and values in place of bound names."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.access import looked_at
from dsmc.ir.evaluate import World
from dsmc.ir.names import split_qualified, written
from dsmc.ir.ops import Op
from dsmc.ir.types import BOOL, Map, Option
from dsmc.traces.explanation.lasso import Claim, Truth, find_goal
from dsmc.traces.explanation.slicing import list_conditions
from dsmc.traces.explanation.why import Condition, Operand, Why
from dsmc.traces.record.code import list_tokens, list_words, quote_if_long, said, substitute_names
from dsmc.traces.record.components import is_internal
from dsmc.traces.record.data import TraceData, Witness
from dsmc.traces.record.phrases import (
    Argument,
    Code,
    Contrast,
    Part,
    Phrase,
    StepRef,
    equate,
    fill,
    join,
    join_with_and,
    list_parts,
    quote,
)
from dsmc.traces.record.terms import Form, Shown, expand
from dsmc.traces.wording.conditions import describe_summands, flatten, name_truth, show_operand
from dsmc.traces.wording.formulas import describe_claim
from dsmc.traces.wording.waiting import summarise_deadlock

_COMPARISONS = (Op.EQ, Op.NE, Op.LT, Op.LE, Op.GT, Op.GE, Op.SUBSET)
#: What a value is if it does not stand in a relation to another.
_RELATIONS = {"==": "not", "<": "not below", "<=": "more than", ">": "not above", ">=": "less than"}


def find_witness(
    trace: TraceData, system: y.System, prop: y.Property, claims: Sequence[Claim] = ()
) -> Witness | None:
    """Return the facts that violate a property, if its kind has any. Nodes are named like their lanes."""
    if (found := _find_facts(trace, system, prop, claims)) is None:
        return None
    singles = {role.name for role in system.roles if role.size == 1}
    sentence, context = (_omit_numbers(text, singles) for text in (found.sentence, found.context))
    return replace(found, sentence=sentence, context=context)


def _omit_numbers(text: str, roles: set[str]) -> str:
    """Drop the `.1` after some roles in the code of a text."""
    parts = list(list_parts(text))
    for place, part in enumerate(parts):
        if isinstance(part, Code):
            tokens = list(list_tokens(part.text))
            for n in reversed(range(len(tokens))):
                if tokens[n] in roles and tokens[n + 1 : n + 3] == [".", "1"]:
                    del tokens[n + 1 : n + 3]
            parts[place] = Code("".join(tokens))
    return Phrase(*parts)


def _find_facts(
    trace: TraceData, system: y.System, prop: y.Property, claims: Sequence[Claim]
) -> Witness | None:
    is_observed = any(prop.name in observer.properties for observer in system.observers)
    if not trace.states or trace.diagnosis or is_observed or y.find_refinement(prop):
        return None
    functions = {function.name: function for function in system.functions}
    why = Why(world := World(functions, *reversed(trace.states[-2:])))
    match prop:
        case y.Temporal():
            return _describe_lasso(trace, system, prop, claims)
        case y.NoDeadlock():
            return Witness(summarise_deadlock(system, world))
        case y.Invariant() | y.Transition() | y.Quiescent():
            facts = list(flatten(why.explain(prop.shown or prop.expr, {})))
            at_rest = [_describe_rest(trace)] if isinstance(prop, y.Quiescent) else []
            found = _describe_conditions(system, why.conditions, at_rest)
            is_covered = sum(isinstance(one, Condition) for one in facts) <= len(why.conditions)
            return replace(found, covers=len(facts)) if found and prop.doc and is_covered else found
        case y.Assertion() if conditions := list_conditions(system, prop):
            if is_internal(system, conditions, prop.span):
                return None
            if not trace.reasons:  # the step has gone on to another state, or bound local names
                code = quote(said(conditions[0].span))
                return Witness(fill("{} is false in {}", code, StepRef(trace.length)))
            why.explain(conditions[0], {})
            return _describe_conditions(system, why.conditions, [])
        case y.NoError() if trace.reasons:
            return Witness(trace.reasons[0])
        case _:
            return None


def _describe_rest(trace: TraceData) -> str:
    """A message can be in flight in a quiescent state, if its receiver cannot take it."""
    left = [m for m in trace.messages if m.fate == "in flight"]
    stuck = [fill("{} cannot receive {}", trace.lanes[m.receiver].name, m.kind) for m in left]
    return fill("no work is left ({})", _list_once(stuck)) if stuck else "no work is left"


def _list_once(texts: Iterable[str]) -> str:
    return join(", ", dict.fromkeys(texts))


def _describe_lasso(
    trace: TraceData, system: y.System, prop: y.Temporal, claims: Sequence[Claim]
) -> Witness:
    assert trace.loop is not None
    goal = find_goal(system, prop.shown or prop.formula, trace.states, trace.loop)
    if goal is None:
        failures = [claim for claim in claims if claim.truth is Truth.FALSE]
        return Witness(describe_claim((failures or claims)[0]))
    functions = {function.name: function for function in system.functions}
    endings = set()
    for state in trace.states[trace.loop :]:
        why = Why(World(functions, state))
        why.explain(goal.condition, {})
        values = [_list_values(one, one.operands, goal.names) for one in why.conditions]
        endings.add(_list_once(fact for facts in values for fact in facts))
    since = Phrase(" after ", StepRef(goal.since)) if goal.since else ""
    facts = endings.pop() if len(endings) == 1 else ""
    sentence = fill("{} never becomes true{}", quote(goal.text), since)
    return Witness(sentence, facts and Phrase("in the end, forever: ", facts))


def _describe_conditions(
    system: y.System, found: Sequence[Condition], remarks: Sequence[str]
) -> Witness | None:
    """State the false conditions, and the others as their context."""
    found = _drop_trivial(system, found)
    conditions = [one for one in found if one.expr.type == BOOL]
    main = [one for one in conditions if not one.value] or conditions
    if not main:
        return None
    domains = [one for one in found if one.operands and one not in conditions]
    if sentence := _describe_members(main, conditions, domains):
        return Witness(sentence, Phrase(*(Phrase("while ", remark) for remark in remarks)))
    values = [set(_list_values(one, one.operands)) for one in main]
    clauses, context = [], list[str]()
    for n, (condition, own) in enumerate(zip(main, values, strict=True)):
        if not own or not (own in values[:n] or any(own < other for other in values)):
            clauses.append(_describe_condition(condition))
        context += [fill("{} is {}", Code(name), value) for name, value in _list_kept(condition)]
    for one in found:
        if one not in main and (one.operands or one in conditions):
            context += _list_values(one, one.operands) or [_describe_condition(one)]
    rest = _list_once(f for f in (*context, *remarks) if not any(f in own for own in values))
    return Witness(join(", and ", clauses), rest and Phrase("while ", rest))


def _drop_trivial(system: y.System, conditions: Sequence[Condition]) -> Sequence[Condition]:
    """Conditions on bound names alone, and that nodes are up, say nothing if there are others."""
    functions = {function.name: function for function in system.functions}
    status = y.Purpose.STATUS.select(system.variables).keys()
    kept = []
    for one in conditions:
        read = set(looked_at([one.expr], functions))
        if read and not (one.value and read <= status):
            kept.append(one)
    return kept if any(one.expr.type == BOOL for one in kept) else conditions


def _describe_members(
    main: Sequence[Condition], conditions: Sequence[Condition], domains: Sequence[Condition]
) -> str:
    """If only one set depends on the state, say which of its elements violate the property."""
    if any(_may_read_state(one.expr) for one in main):
        return ""
    members = {equate(Code(name), value): None for one in main for name, value in _list_names(one)}
    sets = {_substitute(one, one.text): None for one in domains}
    if not members or len(sets) != 1:
        return ""
    truths = [fill("{} is {}", quote(one.text), name_truth(one.value)) for one in conditions]
    parts = quote_if_long(*sets), join_with_and(list(members)), join_with_and(truths)
    return fill("{} contains {}, for which {}", *parts)


def _describe_condition(condition: Condition) -> str:
    values, e = _list_values(condition, condition.operands), condition.expr
    if values and isinstance(e, x.Apply) and (sentence := _describe_comparison(condition, e)):
        return sentence
    code = quote_if_long(_substitute(condition, condition.text))
    return join(
        ", so ", [join(" and ", values), fill("{} is {}", code, name_truth(condition.value))]
    )


def _describe_comparison(condition: Condition, e: x.Apply) -> str:
    """The values in a comparison speak for themselves."""
    if e.op not in _COMPARISONS:
        return ""
    left, right = (said(side.span) for side in e.args)
    texts = [_quote_content(side) for side in e.args]
    operands = {one.text: one for one in condition.operands}
    sides = [one for one in operands.values() if one.text in texts]
    new, old = operands.get(left), operands.get(f"old({left})")
    if new and old and new in sides and show_operand(new) != show_operand(old):
        code = quote_if_long(_substitute(condition, left))
        return fill("{} goes from {} to {}", code, show_operand(old), show_operand(new))
    stated = _list_values(condition, sides)
    if len(stated) == 2 and bool(condition.value) == (e.op is Op.NE):
        if e.op in (Op.EQ, Op.NE) and isinstance(e.args[0].type, Map):
            stated = _list_values(condition, _narrow_to_entry(sides))
        return join(Contrast(), stated)
    if condition.value or e.op is Op.NE:
        constants = {said(side.span) for side in e.args if not _may_read_state(side)}
        varying = [one for one in condition.operands if one.text not in constants]
        shown = varying if _list_values(condition, varying) else condition.operands
        facts = [_describe_count(condition, one) or _state(condition, one) for one in shown]
        return join(" and ", facts)
    if stated and [one.text for one in sides] == [left]:
        for sign, relation in _RELATIONS.items():
            if list_words(condition.text) == [*list_words(left), sign, *list_words(right)]:
                fact = stated[0]
                if counted := _describe_count(condition, sides[0]):
                    fact = fill("{}: the count is {}", counted, sides[0].value)
                return fill("{}, {} {}", fact, relation, _substitute(condition, texts[1]))
    return ""


def _quote_content(e: x.Expr) -> str:
    """Return the code of an expression, without the `some( )` around it."""
    tokens = list_tokens(said(e.span))
    is_some = tokens[:2] == ("some", "(") and isinstance(e.type, Option)
    if is_some and isinstance(e, x.Make | x.Lit | x.Convert) and tokens[2] not in ("some", "none"):
        return "".join(tokens[2:-1])
    return said(e.span)


def _describe_count(condition: Condition, operand: Operand) -> str:
    """Say for which elements of a named set the condition of a `count` holds, if it is such a count."""
    tokens, words = list_tokens(operand.text), list_words(operand.text)
    if not operand.summands or "if" not in words:
        return ""
    name, domain = words[2], words[6 : words.index("if")]
    is_named = all(word in (".", "..") or word.isidentifier() or word.isdigit() for word in domain)
    if words[:6] != ["count", "(", name, "for", name, "in"] or not is_named or "in" in domain:
        return ""
    names = {word: value for word, value in _find_names(condition).items() if word != name}
    test = substitute_names("".join(tokens[tokens.index("if") + 2 : -1]), names)
    return fill("{} holds for {} = {}", quote(test), name, describe_summands(operand.summands))


def _narrow_to_entry(maps: list[Operand]) -> list[Operand]:
    """Replace two maps of simple values by the entry in which they differ, if there is only one."""
    one, other = (expand(side.value).items for side in maps)
    is_flat = all(item.key and not (item.key.items or item.term.items) for item in (*one, *other))
    if not is_flat or [item.label for item in one] != [item.label for item in other]:
        return maps
    pairs = [pair for pair in zip(one, other, strict=True) if str(pair[0]) != str(pair[1])]
    if len(pairs) != 1:
        return maps
    return [
        Operand(f"{side.text}[{item.label}]", item.term.source or side.value)
        for side, item in zip(maps, pairs[0], strict=True)
    ]


def _list_values(
    condition: Condition, operands: Iterable[Operand], given: Iterable[Argument] = ()
) -> list[str]:
    return list(filter(None, (_state(condition, one, given) for one in operands)))


def _state(condition: Condition, operand: Operand, given: Iterable[Argument] = ()) -> str:
    """Return the value of an operand, or nothing if its code with values for names already gives it."""
    tokens = list_tokens(operand.text)
    names: dict[str, Part] = {**dict(given), **_find_names(condition)}
    code = substitute_names("".join(tokens[:-1] if tokens[-1] == "?" else tokens), names)
    value, term = show_operand(operand), expand(operand.value)
    if term.form is Form.SOME and term.items[0].term.form not in (Form.SOME, Form.NONE):
        value = Phrase(term.items[0].term)
    return "" if code == value else fill("{} is {}", quote_if_long(code), value)


def _may_read_state(e: x.Expr) -> bool:
    return any(isinstance(part, x.Global | x.Call) for part in x.walk(e))


def _substitute(condition: Condition, code: str) -> str:
    return substitute_names(code, _find_names(condition))


def _find_names(condition: Condition) -> dict[str, str]:
    """Return the words of a condition to replace, each with its replacement."""
    kept = dict(_list_kept(condition))
    return {word: value for word, value in _list_names(condition) if word not in kept}


def _list_kept(condition: Condition) -> Iterator[tuple[str, str]]:
    """Yield the bound names that read better than their values: in `i - 1`, and before a field."""
    words = list_words(condition.text)
    for e in x.walk(condition.expr):
        match e:
            case x.Field(x.Local() as name):
                wanted = [said(name.span), "."]
                part: x.Expr = name
            case x.Apply(Op.ADD | Op.SUB, (x.Local(), x.Lit()) | (x.Lit(), x.Local())):
                wanted, part = list_words(said(e.span)), e
            case _:
                continue
        # The condition does not contain the body of an inlined function.
        if any(words[n : n + len(wanted)] == wanted for n in range(len(words))):
            yield from _list_names(condition._replace(expr=part))


def _list_names(condition: Condition) -> Iterator[tuple[str, str]]:
    """Yield what words stand for: bound names, and the variables of an implicit `self`."""
    names = condition.names
    for e in x.walk(condition.expr):
        match e:
            case x.Local(name, of) if name in names:
                # The two differ in an inlined function.
                for word in dict.fromkeys((written(name), e.span.text)):
                    yield word, Phrase(Shown(of, names[name]))
            case x.Apply(Op.GET, (x.Global(variable), x.Local(name, of))) if name in names:
                if split_qualified(variable)[1] == e.span.text != variable:
                    yield e.span.text, fill("{}.{}", Shown(of, names[name]), Code(e.span.text))
