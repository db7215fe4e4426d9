"""States why a property is violated in one sentence, with nodes and values in place of bound names."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from dsmc.backends.python.worlds import make_world
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_expression, list_syntax
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import temporal
from dsmc.ir.access import looked_at
from dsmc.ir.faults import SLOW
from dsmc.ir.names import split_qualified, written
from dsmc.ir.ops import Op
from dsmc.ir.types import BOOL, Int, Map, Role
from dsmc.traces.explanation.lasso import Claim, Truth, find_goal
from dsmc.traces.explanation.relevance import list_conditions
from dsmc.traces.explanation.why import Condition, Operand, Why
from dsmc.traces.record.changes import read_status
from dsmc.traces.record.code import list_names, reads_old_state, replace_spans, write_span
from dsmc.traces.record.data import TraceData, Witness
from dsmc.traces.record.messages import is_spare_answer
from dsmc.traces.record.phrases import (
    Contrast,
    Name,
    Part,
    Phrase,
    StepRef,
    equate,
    fill,
    join,
    join_with_and,
    quote,
)
from dsmc.traces.record.terms import Form, Shown, expand
from dsmc.traces.runs.lasso import group_alike
from dsmc.traces.wording.conditions import (
    describe_fact,
    describe_summands,
    flatten,
    name_truth,
    show_operand,
    state_truth,
)
from dsmc.traces.wording.formulas import describe_claim

_COMPARISONS = (Op.EQ, Op.NE, Op.LT, Op.LE, Op.GT, Op.GE, Op.SUBSET)
#: What a value is if it does not stand in a relation to another.
_RELATIONS = {"==": "not", "<": "not below", "<=": "more than", ">": "not above", ">=": "less than"}
#: The syntax of a domain that is only named, such as `Server` or `1..N`.
_NAMES = ast.Name | ast.Ident | ast.OwnNode | ast.OtherNodes
_NAMED = _NAMES | ast.Member | ast.Numbered | ast.Number | ast.Interval


def find_witness(
    trace: TraceData, system: y.System, prop: y.Property, claims: Sequence[Claim] = ()
) -> Witness | None:
    """Return the facts that violate a property, if its kind has any. Nodes are named like their lanes."""
    if (witness := _find_facts(trace, system, prop, claims)) is None:
        return None
    nodes = _find_nodes(system, prop)
    sentence, context = (replace_spans(text, nodes) for text in (witness.sentence, witness.context))
    return replace(witness, sentence=sentence, context=context)


def _find_nodes(system: y.System, prop: y.Property) -> dict[Span, Part]:
    """Return the nodes that a property or function writes as `R.1`, by their spans."""
    conditions = [*list_conditions(system, prop), *(one.body for one in system.functions)]
    if shown := getattr(prop, "shown", None):
        conditions += temporal.conditions(shown) if isinstance(prop, y.Temporal) else [shown]
    nodes = (e for one in conditions for e in x.find_all(one, x.Lit))
    return {
        e.span: Shown(e.type, e.value)
        for e in nodes
        if isinstance(e.type, Role) and isinstance(find_expression(e.span), ast.Numbered)
    }


def _find_facts(
    trace: TraceData, system: y.System, prop: y.Property, claims: Sequence[Claim]
) -> Witness | None:
    is_observed = any(prop.name in observer.properties for observer in system.observers)
    if not trace.states or trace.diagnosis or is_observed or y.find_refinement(prop):
        return None
    world = make_world(system, *reversed(trace.states[-2:]))
    why = Why(world)
    match prop:
        case y.Temporal():
            return _describe_lasso(trace, system, prop, claims)
        case y.NoDeadlock():
            from dsmc.traces.wording.waiting import summarise_deadlock

            return Witness(summarise_deadlock(system, world))
        case y.Invariant() | y.Transition() | y.Quiescent():
            facts = list(flatten(why.explain(prop.shown or prop.expr, {})))
            at_rest = [_describe_rest(trace, system)] if isinstance(prop, y.Quiescent) else []
            witness = _describe_conditions(system, why.conditions, at_rest)
            conditions = sum(isinstance(fact, Condition) for fact in facts)
            if witness and prop.doc and conditions <= len(why.conditions):
                return replace(witness, covers=len(facts))
            return witness
        case y.NoError() if trace.reasons:
            return Witness(trace.reasons[0])
        case _:
            return None


def _describe_rest(trace: TraceData, system: y.System) -> str:
    """A message can be in flight in a quiescent state, if its receiver is slow or cannot take it."""
    if trace.loop is not None:
        return "the system is stuck in a loop"
    slow = read_status(system, trace.states[-1], SLOW)
    stuck = []
    for message in trace.messages:
        if message.fate == "in flight" and not is_spare_answer(message, trace.messages):
            receiver = trace.lanes[message.receiver].name
            verb = "is slow and need not" if slow.get(message.receiver) else "cannot"
            stuck.append(fill("{} {} receive {}", receiver, verb, message.kind))
    return fill("no work is left ({})", _list_once(stuck)) if stuck else "no work is left"


def _list_once(texts: Iterable[str]) -> str:
    return join(", ", dict.fromkeys(texts))


def _describe_lasso(
    trace: TraceData, system: y.System, prop: y.Temporal, claims: Sequence[Claim]
) -> Witness:
    """Name the goal that is never reached, with its values if they are the same all through the cycle."""
    assert trace.loop is not None
    goal = find_goal(system, prop.shown or prop.formula, trace.states, trace.loop)
    if goal is None:
        failures = [claim for claim in claims if claim.truth in (Truth.FALSE, Truth.UNDEFINED)]
        return Witness(describe_claim((failures or claims)[0]))
    endings = set()
    for states in group_alike(goal.condition, system.functions_by_name, trace.states[trace.loop :]):
        why = Why(make_world(system, states[0]))
        why.explain(goal.condition, goal.names)
        values: list[str] = []
        bound_names: list[str] = []
        for condition in why.conditions:
            if stated := _list_values(condition, condition.operands):
                values += stated
                bound_names += _state_kept(condition)
        endings.add(_list_once(values + bound_names))

    since = Phrase(" after ", StepRef(goal.since)) if goal.since else ""
    facts = endings.pop() if len(endings) == 1 else ""
    sentence = fill("{} never becomes true{}", quote(goal.text), since)
    return Witness(sentence, facts and Phrase("in the end, forever: ", facts))


def _describe_conditions(
    system: y.System, evaluated: Sequence[Condition], remarks: Sequence[str]
) -> Witness | None:
    """State the false conditions, and the others as their context."""
    evaluated = _drop_trivial(system, evaluated)
    conditions = [part for part in evaluated if part.expr.type == BOOL]
    main = [condition for condition in conditions if not condition.value] or conditions
    if not main:
        return None
    domains = [part for part in evaluated if part.operands and part not in conditions]
    if sentence := _describe_members(main, conditions, domains):
        return Witness(sentence, Phrase(*(Phrase("while ", remark) for remark in remarks)))

    values = [set(_list_values(condition, condition.operands)) for condition in main]
    clauses = []
    for place, (condition, own) in enumerate(zip(main, values, strict=True)):
        is_covered = own in values[:place] or any(own < other for other in values)
        if not own or not is_covered:
            clauses.append(_describe_condition(condition))

    context = [fact for condition in main for fact in _state_kept(condition)]
    for part in evaluated:
        if part not in main and (part.operands or part in conditions):
            context += _list_values(part, part.operands) or [_describe_condition(part)]
    stated = set[str]().union(*values)
    rest = _list_once(fact for fact in (*context, *remarks) if fact not in stated)
    return Witness(join(", and ", dict.fromkeys(clauses)), rest and Phrase("while ", rest))


def _drop_trivial(system: y.System, conditions: Sequence[Condition]) -> Sequence[Condition]:
    """Conditions on bound names alone, and that nodes are up, say nothing if there are others."""
    functions = system.functions_by_name
    status = y.Purpose.STATUS.select(system.variables).keys()
    kept = []
    for condition in conditions:
        read = set(looked_at([condition.expr], functions))
        is_about_status = condition.value and read <= status
        if read and not is_about_status:
            kept.append(condition)
    return kept if any(condition.expr.type == BOOL for condition in kept) else conditions


def _describe_members(
    main: Sequence[Condition], conditions: Sequence[Condition], domains: Sequence[Condition]
) -> str:
    """If only one set depends on the state, say which of its elements violate the property."""
    if any(_may_read_state(condition.expr) for condition in main):
        return ""
    uses = (use for condition in main for use in _find_values(condition, condition.code).values())
    members = dict.fromkeys(equate(Name(name), value) for name, value in uses)
    sets = {_substitute(domain, domain.code) for domain in domains}
    if not members or len(sets) != 1:
        return ""
    truths = [state_truth(condition.code, condition.value) for condition in conditions]
    parts = _quote_if_long(*sets), join_with_and(list(members)), join_with_and(truths)
    return fill("{} contains {}, for which {}", *parts)


def _describe_condition(condition: Condition) -> str:
    if condition.limit:
        return describe_fact(condition)
    values = _list_values(condition, condition.operands)
    e = condition.expr
    if values and isinstance(e, x.Apply) and (sentence := _describe_comparison(condition, e)):
        return sentence
    code = _quote_if_long(_substitute(condition, condition.code))
    truth = fill("{} is {}", code, name_truth(condition.value))
    return join(", so ", [join(" and ", values), truth])


def _describe_comparison(condition: Condition, comparison: x.Apply) -> str:
    """Return a comparison as a sentence about its values, or nothing if it needs its code."""
    if comparison.op not in _COMPARISONS:
        return ""
    if change := _describe_change(condition, comparison.args[0]):
        return change
    texts = [_find_content(side) for side in comparison.args]
    sides = [operand for operand in condition.operands if operand.code in texts]
    is_mismatch = bool(condition.value) == (comparison.op is Op.NE)
    if is_mismatch and len(_list_values(condition, sides)) == 2:
        return _contrast_sides(condition, comparison, sides)
    if condition.value or comparison.op is Op.NE:
        return _describe_operands(condition, comparison)
    return _describe_missed_bound(condition, comparison, sides)


def _describe_change(condition: Condition, subject: x.Expr) -> str:
    """Return `n goes from 2 to 1`, if the condition reads both values of an expression."""
    code = write_span(subject.span)
    same = (operand for operand in condition.operands if write_span(operand.expr.span) == code)
    by_age = {reads_old_state(operand.expr): operand for operand in same}
    new, old = by_age.get(False), by_age.get(True)
    if not new or not old or show_operand(new) == show_operand(old):
        return ""
    name = _quote_if_long(_substitute(condition, new.code))
    return fill("{} goes from {} to {}", name, show_operand(old), show_operand(new))


def _contrast_sides(condition: Condition, comparison: x.Apply, sides: list[Operand]) -> str:
    """Return `a is 1, but b is 2`."""
    if comparison.op in (Op.EQ, Op.NE) and isinstance(comparison.args[0].type, Map):
        sides = _narrow_to_entry(sides)
    stated = _list_values(condition, sides)
    left, right = sides[:2]
    if comparison.op in (Op.LT, Op.GT) and left.value.value == right.value.value:
        relation = _RELATIONS["<" if comparison.op is Op.LT else ">"]
        limit = _quote_if_long(_substitute(condition, right.code))
        return fill("{}, {} {}, which is also {}", stated[0], relation, limit, right.value)
    return join(Contrast(), stated)


def _describe_operands(condition: Condition, comparison: x.Apply) -> str:
    """Return `a is 1 and b is 1`. Constants are left out, unless there is nothing else."""
    constants = {write_span(side.span) for side in comparison.args if not _may_read_state(side)}
    varying = [operand for operand in condition.operands if operand.code not in constants]
    shown = varying if _list_values(condition, varying) else condition.operands
    facts = [_describe_count(condition, operand) or _state(condition, operand) for operand in shown]
    return join(" and ", facts)


def _describe_missed_bound(condition: Condition, comparison: x.Apply, sides: list[Operand]) -> str:
    """Return `n is 3, more than 2`, if only the left side has a value to state."""
    left, right = comparison.args
    syntax = find_expression(comparison.span)
    if not isinstance(syntax, ast.Binary) or syntax.left.span != left.span:
        return ""
    stated = _list_values(condition, sides)
    is_only_left = [side.code for side in sides] == [write_span(left.span)]
    if not stated or not is_only_left or reads_old_state(right) or syntax.op not in _RELATIONS:
        return ""
    fact = stated[0]
    if counted := _describe_count(condition, sides[0]):
        fact = fill("{}: the count is {}", counted, sides[0].value)
    bound = _substitute(condition, _find_content(right))
    sentence = fill("{}, {} {}", fact, _RELATIONS[syntax.op], bound)
    has_name = any(isinstance(node, ast.Ident) for node in list_syntax(right.span))
    if has_name and not counted and isinstance(right, x.Lit) and isinstance(right.type, Int):
        return fill("{}, which is {}", sentence, Shown(right.type, right.value))
    return sentence


def _find_content(e: x.Expr) -> str:
    """Return the code of an expression, without the `some( )` around it."""
    match find_expression(e.span):
        case ast.Something(value) if not isinstance(value, ast.Something | ast.Nothing):
            return write_span(value.span)
    return write_span(e.span)


def _describe_count(condition: Condition, operand: Operand) -> str:
    """Say for which elements of a named set the condition of a `count` holds, if it is such a count."""
    match find_expression(operand.expr.span):
        case ast.Fold(
            ast.Name(ast.Ident("count")),
            ast.Name(counted),
            ast.Comprehension((ast.Binder((name,), domain, None),), test),
        ) if test and counted == name and operand.summands and not reads_old_state(operand.expr):
            if all(isinstance(node, _NAMED) for node in list_syntax(domain.span)):
                code = quote(_substitute(condition, write_span(test.span)))
                elements = describe_summands(operand.summands)
                return fill("{} holds for {} = {}", code, name.text, elements)
    return ""


def _narrow_to_entry(maps: list[Operand]) -> list[Operand]:
    """Replace two maps of simple values by the entry in which they differ, if there is only one."""
    left, right = (expand(side.value).items for side in maps)
    is_flat = all(item.key and not (item.key.items or item.term.items) for item in (*left, *right))
    if not is_flat or [item.label for item in left] != [item.label for item in right]:
        return maps
    pairs = [(a, b) for a, b in zip(left, right, strict=True) if str(a) != str(b)]
    if len(pairs) != 1:
        return maps
    return [
        side._replace(
            code=fill("{}[{}]", side.code, item.label), value=item.term.source or side.value
        )
        for side, item in zip(maps, pairs[0], strict=True)
    ]


def _list_values(condition: Condition, operands: Iterable[Operand]) -> list[str]:
    return list(filter(None, (_state(condition, one) for one in operands)))


def _state(condition: Condition, operand: Operand) -> str:
    """Return the value of an operand, or nothing if its code with values for names already gives it."""
    code = operand.code
    if isinstance(syntax := find_expression(operand.expr.span), ast.Opened):
        code = replace_spans(code, {syntax.span._replace(start=syntax.span.end - 1): ""})
    code = _substitute(condition, code)
    value = show_operand(operand)
    term = expand(operand.value)
    if term.form is Form.SOME and term.items[0].term.form not in (Form.SOME, Form.NONE):
        value = Phrase(term.items[0].term)
    return "" if code == value else fill("{} is {}", _quote_if_long(code), value)


def _may_read_state(e: x.Expr) -> bool:
    return any(isinstance(part, x.Global | x.Call) for part in x.walk(e))


def _quote_if_long(code: str) -> str:
    """Return code in backticks if it has spaces, which would hide where it ends in a sentence."""
    return quote(code) if any(map(str.isspace, code)) else code


def _substitute(condition: Condition, code: str) -> str:
    """Return some code of a condition with values in place of bound names."""
    kept = _find_kept(condition)
    uses = _find_values(condition, code).items()
    return replace_spans(code, {span: value for span, (name, value) in uses if name not in kept})


def _state_kept(condition: Condition) -> list[str]:
    return [fill("{} is {}", Name(name), value) for name, value in _find_kept(condition).items()]


def _find_kept(condition: Condition) -> dict[str, Part]:
    """Return the bound names that read better than their values: in `i - 1`, and before a field."""
    uses = _find_values(condition, condition.code)
    kept: dict[str, Part] = {}
    for e in x.walk(condition.expr):
        match e:
            case x.Field(x.Local() as local) if isinstance(
                find_expression(e.span), ast.Member | ast.Numbered
            ):
                names = [local.span]
            case x.Apply(Op.ADD | Op.SUB, (x.Local(), x.Lit()) | (x.Lit(), x.Local()) as args):
                names = [arg.span for arg in args]
            case _:
                continue
        kept.update(uses[span] for span in names if span in uses)
    return kept


def _find_values(condition: Condition, code: str) -> dict[Span, tuple[str, Part]]:
    """Return the bound names in some code of a condition, and the variables of an implicit `self`,
    each with what the evaluation has read at its span.
    """
    names = condition.names
    uses = list_names(code)
    values: dict[Span, Part] = {}
    for e in x.walk(condition.expr):
        match e:
            case x.Local(name, of) if name in names:
                values.setdefault(e.span, Shown(of, names[name]))
            case x.Apply(Op.GET, (x.Global(variable), x.Local(name, of))) if name in names:
                if split_qualified(variable)[1] == uses.get(e.span) != variable:
                    owned = fill("{}.{}", Shown(of, names[name]), Name(uses[e.span]))
                    values.setdefault(e.span, owned)
    # Inlining moves an argument to its parameter's span. Its name is then resolved in the condition's scope.
    parts = list(x.walk(condition.expr))
    bound = {e.name: e.type for e in parts if isinstance(e, x.Local) and e.name in names}
    for span in uses.keys() - {e.span for e in parts}:
        candidates = [name for name in bound if written(name) == uses[span]]
        if len(candidates) == 1:
            (name,) = candidates
            values[span] = Shown(bound[name], names[name])
    return {span: (name, values[span]) for span, name in uses.items() if span in values}
