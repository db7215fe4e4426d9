"""Liveness and fairness (properties.md): is there a fair run that satisfies a negated formula?

A formula is a nested tuple in negation normal form: ("test", predicate), ("and", …), ("or", …),
("next", f), ("until", f, g) or ("release", f, g). The product of the state graph with the formula's
tableau is searched for a strongly connected set that keeps every promise and every fairness constraint.
"""

from functools import cache

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import RangeError
from tests.reference import expressions, scopes
from tests.reference.dispatch import TooLarge, Unsupported, walk
from tests.reference.expressions import Deferred, evaluate

TRUE, FALSE = ("and",), ("or",)


def always(formula):
    return ("release", FALSE, formula)


def eventually(formula):
    return ("until", TRUE, formula)


def make_test(predicate, wanted):
    """An undefined predicate has whichever value the violation needs."""

    def test(state):
        try:
            return bool(predicate(state)) == wanted
        except RangeError:
            return True

    return ("test", test)


def is_temporal(node, context):
    for part in walk(node):
        if isinstance(part, ast.Temporal) or (isinstance(part, ast.Binary) and part.op == "until"):
            return True
        local = context.locals.get(scopes.spell(part))
        if isinstance(local, Deferred) and is_temporal(*local):
            return True
    return False


def negate(node, context):
    return translate(node, context, False)


def translate(node, context, wanted):
    """Return a formula that says that an expression has the wanted value."""
    if not is_temporal(node, context):
        return make_test(lambda state: evaluate(node, context._replace(state=state)), wanted)
    both, either = ("and", "or") if wanted else ("or", "and")

    def part(node, value=wanted):
        return translate(node, context, value)

    match node:
        case ast.Name(name):
            return translate(*context.locals[name.text], wanted)
        case ast.Negated(value):
            return part(value, not wanted)
        case ast.Temporal("next", value):
            return ("next", part(value))
        case ast.Temporal(op, value):
            return (always if (op == "always") == wanted else eventually)(part(value))
        case ast.Binary(left, "until", right):
            return ("until" if wanted else "release", part(left), part(right))
        case ast.Binary(left, "and" | "or" as op, right):
            return (both if op == "and" else either, part(left), part(right))
        case ast.Binary(left, "implies", right):
            return (either, part(left, not wanted), part(right))
        case ast.Binary(left, "iff" | "==" | "!=" as op, right):
            same = wanted == (op != "!=")
            cases = [
                ("and", part(left, value), part(right, value == same)) for value in (True, False)
            ]
            return ("or", *cases)
        case ast.Conditional(condition, yes, no):
            cases = [(True, yes), (False, no)]
            return ("or", *(("and", part(condition, value), part(then)) for value, then in cases))
        case ast.ValueWithLocals(locals, value):
            for local in locals:
                context = context.bind({local.name.text: Deferred(local.value, context)})
            return part(value)
        case ast.Quantified("forall" | "exists" as word, (binder, *rest), body):
            body = ast.Quantified(word, tuple(rest), body) if rest else body
            if binder.where:
                body = ast.Binary(binder.where, "implies" if word == "forall" else "and", body)
            choices = expressions.bind_all([ast.Binder(binder.names, binder.domain, None)], context)
            cases = [translate(body, inner, wanted) for inner in choices]
            return (both if word == "forall" else either, *cases)
    raise Unsupported("a temporal operator inside this kind of expression")


def negate_leads_to(graph, node, context):
    """Return the negation of `p leads to q`, for each value of the variables that they share."""
    trigger, binders, mentioned = node.trigger, (), scopes.list_free_names(node.goal)
    inner, outer = trigger, ()
    while isinstance(inner, ast.Quantified) and inner.word == "forall":
        outer, inner = outer + inner.binders, inner.body
        own = {name.text for binder in outer[len(binders) :] for name in binder.names}
        if own & mentioned:
            trigger, binders = inner, outer

    @cache
    def list_choices(state):
        choices = expressions.bind_all(binders, context._replace(state=state))
        return {tuple(choice.locals.items()) for choice in choices}

    def negate_for(choice):
        inner = context.bind(dict(choice))

        def is_triggered(state):
            return choice in list_choices(state) and evaluate(trigger, inner._replace(state=state))

        return eventually(("and", make_test(is_triggered, True), always(negate(node.goal, inner))))

    try:
        choices = set().union(*map(list_choices, graph.states))
    except RangeError as error:
        raise Unsupported("the domain of a `leads to` is undefined") from error
    # Values that have not been seen may still appear beyond a bound.
    return [*map(negate_for, choices)] or [eventually(make_test(lambda state: False, True))]


# ---------------------------------------------------------------- the product


def expand(formulas, passes):
    """Return the ways to satisfy formulas now: (what must hold next, which `until` are put off)."""
    ways = {(frozenset(), frozenset())}
    for formula in formulas:
        kind, *parts = formula
        if kind == "test":
            own = expand([], passes) if passes(formula) else set()
        elif kind == "and":
            own = expand(parts, passes)
        elif kind == "or":
            own = set().union(*(expand([part], passes) for part in parts))
        elif kind == "next":
            own = {(frozenset(parts), frozenset())}
        elif kind == "until":
            later = {(a | {formula}, b | {formula}) for a, b in expand(parts[:1], passes)}
            own = expand(parts[1:], passes) | later
        else:
            later = {(a | {formula}, b) for a, b in expand(parts[1:], passes)}
            own = expand(parts, passes) | later
        ways = {(a | c, b | d) for a, b in ways for c, d in own}
    return ways


def check_each(graph, negations):
    verdicts = {check(graph, negation) for negation in negations}
    return next((one for one in ("violated", "unknown") if one in verdicts), "holds")


def list_enabled(graph):
    """Return the fairness constraints that each state enables."""
    return [
        frozenset().union(*(step.enables for step in graph.list_changes(number)))
        for number in range(len(graph.states))
    ]


def check(graph, negation):
    """Return the verdict of the property whose negation is given."""
    enabled = list_enabled(graph)
    passes = cache(lambda number, test: test[1](graph.states[number]))
    # A vertex is (state, formulas that must hold from it on, whether the run stutters for ever).
    pending = [(number, frozenset([negation]), False) for number in graph.initial]
    edges, escapes = {}, graph.lacks_initial
    while pending:
        vertex = number, formulas, stutters = pending.pop()
        if vertex in edges:
            continue
        if len(edges) > 40 * graph.max_states:
            raise TooLarge("the product with a temporal formula is too large")
        ways = expand(formulas, lambda test, number=number: passes(number, test))
        moves = {
            (target, False, step.satisfies if target != number or step.throws else frozenset())
            for step, target in (() if stutters else graph.steps[number])
            if target is not None
        }
        if number in graph.outside or any(target is None for _, target in graph.steps[number]):
            escapes |= bool(ways)  # the run may go on beyond a bound or a range error
        if number not in graph.outside and not enabled[number]:
            moves.add((number, True, frozenset()))
        edges[vertex] = [
            ((target, rest, stays), taken, put_off)
            for rest, put_off in ways
            for target, stays, taken in moves
        ]
        pending += [target for target, _, _ in edges[vertex]]
    if has_fair_cycle(set(edges), edges, enabled):
        return "violated"
    return "unknown" if escapes else "holds"


def has_fair_cycle(vertices, edges, enabled):
    for component in list_components(vertices, edges):
        inner = [edge for vertex in component for edge in edges[vertex] if edge[0] in component]
        if not inner or frozenset.intersection(*(put_off for _, _, put_off in inner)):
            continue
        taken = frozenset().union(*(taken for _, taken, _ in inner))
        missed = {vertex: enabled[vertex[0]] - taken for vertex in component}
        if frozenset.intersection(*missed.values()):  # always enabled, and never taken
            continue
        rest = {v for v in component if not any(one.is_strong for one in missed[v])}
        if rest == component or has_fair_cycle(rest, edges, enabled):
            return True
    return False


def list_components(vertices, edges):
    """Yield the strongly connected components among some vertices (Kosaraju's algorithm)."""
    order, seen, sources = [], set(), {vertex: [] for vertex in vertices}
    for root in vertices:
        path = [] if root in seen else [(root, iter(edges[root]))]
        seen.add(root)
        while path:
            vertex, rest = path[-1]
            for target, _, _ in rest:
                if target in vertices:
                    sources[target].append(vertex)
                    if target not in seen:
                        seen.add(target)
                        path.append((target, iter(edges[target])))
                        break
            else:
                order.append(path.pop()[0])
    for root in reversed(order):
        if root in seen:
            seen.remove(root)
            component = [root]
            for vertex in component:
                found = seen.intersection(sources[vertex])
                seen -= found
                component += found
            yield set(component)
