"""Rewrites that keep the states and verdicts of a whole spec, but put other constructs into its code.

They bring loops, collections and calls to the places that reductions analyse: guards, assertions, messages,
events, fault conditions and properties. A rewrite edits a draft, or raises `Unavailable`.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass

from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import children, inside
from tests.support.generator.draft import Unavailable, list_values


@dataclass(frozen=True)
class Holder:
    """A `type` that holds one value between two `brackets`.

    `access` reads the value of a holder `{0}`, or tests whether it is `{1}`.
    """

    type: str
    brackets: tuple[str, str]
    access: str

    def wrap(self, draft, node):
        draft.insert(node.span.start, self.brackets[0])
        draft.insert(node.span.end, self.brackets[1])

    def read(self, place, of):
        if "{1}" not in self.access:
            return self.access.format(place)
        if of == "bool":
            return f"({self.access.format(place, 'true')})"
        first, *rest = list_values(of)
        tests = (f"if {self.access.format(place, value)} then {value} else " for value in rest)
        return f"({''.join(tests)}{first})"


_BOUNDED = (
    Holder("bag<{}, 1>", ("[", "]"), "{1} in {0}"),
    Holder("seq<{}, 1>", ("[", "]"), "{0}[0]"),
    Holder("set<({}, 0..9999)>", ("{(", ", 0)}"), "({1}, 0) in {0}"),
    Holder("({}, bool)", ("(", ", false)"), "{0}.0"),
)
_HOLDERS = (
    *_BOUNDED,
    Holder("bag<{}>", ("[", "]"), "{1} in {0}"),
    Holder("seq<{}>", ("[", "]"), "{1} in {0}"),
    Holder("seq<{}>", ("[", "]"), "{0} == [{1}]"),
)


def _list_uses(nodes, name):
    """Return the expressions that denote a variable or a local."""
    parts = (part for node in nodes for part in inside(node))
    return [
        part
        for part in parts
        if (isinstance(part, ast.Name) and part.ident.text == name)
        or (isinstance(part, ast.Member) and part.name.text == name)
    ]


def _list_scalars(draft):
    """Return the declarations of the small variables whose names are unique, with their types."""
    declared = draft.list_nodes(ast.Variable)
    counts = Counter(node.name.text for node in (*declared, *draft.list_nodes(ast.Param)))
    types = {name: of for o in (draft.top, *draft.roles) for name, of in o.variables.items()}
    return [
        (node, of)
        for node in declared
        if type(node) is ast.Variable and isinstance(node.start, ast.StartsAs)
        if counts[node.name.text] == 1 and list_values(of := types.get(node.name.text, ""))
    ]


def hold_variables(draft):
    """Keep one or two variables in a collection. Those that guards read are preferred."""
    guards = [node.when for node in draft.list_nodes(ast.Node) if getattr(node, "when", None)]
    scalars = _list_scalars(draft)
    scalars += [one for one in scalars if _list_uses(guards, one[0].name.text)] * 2
    holder, chosen = draft.choose(_HOLDERS), [draft.choose(scalars) for _ in range(2)]
    for node, of in {node.name.text: (node, of) for node, of in chosen}.values():
        uses = {use.span.start: use for use in _list_uses(draft.declarations, node.name.text)}
        draft.replace(node.type, holder.type.format(of) + " ")
        holder.wrap(draft, node.start.value)
        for store in draft.list_nodes(ast.Assign):
            if (use := uses.get(store.target.span.start)) and use.span.end == store.target.span.end:
                del uses[use.span.start]
                old = f"{holder.read(use.span.text, of)} {store.op[0]} " * (store.op != ":=")
                opening = f" := {holder.brackets[0]}{old}("
                draft.splice(use.span.end, store.value.span.start, opening)
                draft.insert(store.value.span.end, f"){holder.brackets[1]}")
        for use in uses.values():
            draft.replace(use, holder.read(use.span.text, of))


def hold_field(draft):
    """Keep a field of a message in a collection. Forged and collected messages are left alone."""
    if any(word in draft.text for word in ("byzantine", "corrupt")):
        raise Unavailable
    collected = {n.pattern.message for n in draft.list_nodes(ast.QuorumHandler | ast.Collect)}
    kind, number, field = draft.choose(
        (message.name.text, number, field)
        for message in draft.list_nodes(ast.Message)
        for number, field in enumerate(message.fields)
        if message.name.text not in collected and list_values(field.type.span.text)
    )
    holder, of = draft.choose(_BOUNDED), field.type.span.text
    variables = {node.name.text for node in draft.list_nodes(ast.Variable)}
    draft.replace(field.type, holder.type.format(of))
    for call in draft.list_nodes(ast.Call):
        if call.function.span.text == kind:
            holder.wrap(draft, call.arguments[number])
    for arm in draft.list_nodes(ast.Handler | ast.MessageArm):
        for bound in arm.pattern.arguments[number : number + 1] * (arm.pattern.message == kind):
            if not isinstance(bound, ast.Name) or bound.ident.text in variables:
                holder.wrap(draft, bound)
                continue
            for use in _list_uses(filter(None, (arm.when, arm.body)), bound.ident.text):
                draft.replace(use, holder.read(use.span.text, of))


def read_through_function(draft):
    """All steps read a variable by calling a function."""
    node, of = draft.choose(_list_scalars(draft))
    name, function = node.name.text, draft.name("get")
    owner = next(o for o in (draft.top, *draft.roles) if name in o.variables)
    targets = {store.target.span.start for store in draft.list_nodes(ast.Assign)}
    draft.add(owner, f"fun {function}(): {of} = {name}")
    for use in _list_uses((site.node for site in draft.sites), name):
        if isinstance(use, ast.Name) and use.span.start not in targets:
            draft.replace(use, f"{function}()")


def _list_atomic_statements(draft):
    """Yield the statements that are only part of a step, with their sites."""
    for site in draft.sites:
        parts = inside(site.node)
        if isinstance(site.node, ast.Process):
            parts = (p for node in parts if isinstance(node, ast.Atomic) for p in inside(node))
        blocks = {part.span.start: part for part in parts if isinstance(part, ast.Block)}
        yield from ((site, statement) for block in blocks.values() for statement in block.items)


def _list_operands(statement):
    """Return the expressions that a statement evaluates before anything else."""
    match statement:
        case ast.Assign(value=value) | ast.Let(value=value) | ast.IfStatement(condition=value):
            return [value]
        case ast.Send() | ast.Broadcast() | ast.Reply() | ast.AssertStatement() | ast.Require():
            return list(children(statement))
        case ast.CallStatement(ast.Call(arguments=arguments)) | ast.Emit(arguments=arguments):
            return arguments
    return []


def count_in_loops(draft):
    """Statements learn some values by counting up to them.

    Values that few statements read, and only under conditions, are preferred: those are nearly dead.
    """
    readers, weights = defaultdict(list), Counter()
    for site, statement in _list_atomic_statements(draft):
        for name, of in (draft.top.variables | site.owner.variables | site.names).items():
            uses = _list_uses(_list_operands(statement), name) if list_values(of) else ()
            if uses := [use for use in uses if isinstance(use, ast.Name)]:
                scope = site.node.span.start if name in site.names else site.owner.name
                readers[scope, name, of].append((statement, uses))
                weights[scope, name, of] += 4 if statement in site.node.body.items else 1
    chosen = [key for key in readers if draft.chance(0.7 if weights[key] < 4 else 0.15)]
    for key in chosen or [draft.choose(readers)]:
        for statement, uses in readers[key]:
            loop, value = _write_counting(draft, *key[1:])
            draft.insert(statement.span.start, loop)
            for use in uses:
                draft.replace(use, value)


def _write_counting(draft, name, of):
    """Return a loop that only reads `name` in its condition, and an expression that then has its value."""
    i, values = draft.name("i"), list_values(of)
    limit, high = (f"(if {name} then 1 else 0)", 1) if of == "bool" else (name, int(values[-1]))
    extra = draft.choose((0, 1, 1, 1))
    step = draft.choose((f"{i} += 1", f"{i} := min({high + extra}, {i} + 1)"))
    loop = f"var {i}: 0..{high + extra} = 0; while {i} < {limit} + {extra} {{ {step} }}; "
    return loop, f"({i} > {extra})" if of == "bool" else f"max({values[0]}, {i} - {extra})"


def branch_by_loop(draft):
    """An `if` becomes a `while` that runs at most once."""
    statements = (statement for _, statement in _list_atomic_statements(draft))
    node = draft.choose(one for one in statements if isinstance(one, ast.IfStatement))
    name = draft.name("first")
    head = f"var {name} = true; while {name} and ({node.condition.span.text}) {{ {name} := false;"
    draft.splice(node.span.start, node.then.span.start + 1, head)
    if node.orelse:
        draft.splice(
            node.then.span.end, node.orelse.span.start, f"; if not {name} {{ skip }} else "
        )


#: The rewrites of data, and those of control flow.
REWRITES = (
    (*[hold_variables] * 5, hold_field),
    (*[count_in_loops] * 5, branch_by_loop, read_through_function),
)
