"""Changes to a spec whose effect on its behaviour is known. Each returns None if it finds no place."""

from __future__ import annotations

import functools
import re
from itertools import count

from dsmc.base.source import Source
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from dsmc.frontend.syntax.trees import children, inside

#: Every name that a rewrite declares starts with this.
PREFIX = "law_"
_JUMPS = (ast.BreakStatement, ast.StopStatement, ast.ReturnStatement, ast.ThrowStatement)
PROPERTIES = (ast.Formula, ast.LeadsTo, ast.Witness, ast.WitnessAction, ast.Scenario, ast.Law)
#: Their order numbers the nodes and threads, or is the order in which their code runs.
_ORDERED = (ast.Role, ast.Init, ast.StartCode, ast.Hook, ast.Process, ast.Use, ast.ImportFile)
#: These refer to the code around them, or bind a name for the code after them.
_IMMOVABLE = (*_JUMPS, ast.Reply, ast.Describe)
_BINDING = (ast.Let, ast.LocalVariable, ast.Pick)
#: The nodes that declare a local by their `name`.
_NAMING = (
    ast.LocalVariable,
    ast.LocalValue,
    ast.Pick,
    ast.ForStatement,
    ast.Param,
)
_CODE = (
    ast.Action,
    ast.Timeout,
    ast.Handler,
    ast.QuorumHandler,
    ast.Hook,
    ast.Process,
    ast.StartCode,
    ast.Init,
    ast.Procedure,
)


@functools.lru_cache(maxsize=8)
def parse_text(text):
    return parse(Source("law", text)).file


def find_nodes(node, kinds):
    return [part for part in inside(node) if isinstance(part, kinds)]


def edit_text(text, edits):
    """Replace ranges of a text, which do not overlap."""
    for start, end, new in sorted(edits, reverse=True):
        text = text[:start] + new + text[end:]
    return text


def replace_node(node, new):
    return node.span.start, node.span.end, new


def append_inside(role, member):
    return role.span.end - 1, role.span.end - 1, f"\n{member}\n"


# ------------------------------------------------------------------ properties and faults


def add_property(text, rng):
    """The properties that read most, because lowering omits what nothing reads."""
    file = parse_text(text)
    read = [v.name.text for v in file.items if isinstance(v, ast.Variable)]
    for role in (item for item in file.items if isinstance(item, ast.Role)):
        variables = (v for v in role.members if isinstance(v, ast.Variable))
        read += [f"{role.name.text}.1.{v.name.text}" for v in variables]
    same = " and ".join(f"{name} == old({name})" for name in read) or "true"
    added = (
        f"transition {PREFIX}added {{ {same} }}",
        f"ltl {PREFIX}added {{ next next true }}",
        f"quiescent {PREFIX}added {{ false }}",
        f"invariant {PREFIX}added {{ network.len < 2 }}",
    )
    return f"{text}\n{rng.choice(added)}\n"


def name_property_like_generated(text, rng, names):
    """Give a property the name of one that the spec does not declare itself."""
    properties = find_nodes(parse_text(text), PROPERTIES)
    generated = sorted({*names, "no_deadlock"} - {one.name.text for one in properties})
    if not properties:
        return None
    return edit_text(text, [replace_node(rng.choice(properties).name, rng.choice(generated))])


def allow_more_faults(text, rng):
    file = parse_text(text)
    models = find_nodes(file, ast.Model)
    blocks = (models and find_nodes(models[0], ast.Faults)) or [
        item for item in file.items if isinstance(item, ast.Faults)
    ]
    budgets = [one.limit for block in blocks for one in find_nodes(block, ast.AtMost)]
    if budgets and rng.random() < 0.4:
        budget = rng.choice(budgets)
        return edit_text(text, [replace_node(budget, f"{budget.span.text} + 1")])
    roles = [item.name.text for item in file.items if isinstance(item, ast.Role)]
    lines = [f"{fault} {role}" for role in roles for fault in ("crash", "restart", "slow", "pause")]
    if find_nodes(file, ast.Message):
        lines += ["lose", "duplicate", "partition", *(f"omit send {role}" for role in roles)]
    if not lines:
        return None
    line = f"{rng.choice(lines)} at most 1"
    if not blocks:
        return f"{text}\nfaults {{ {line} }}\n"
    return edit_text(text, [append_inside(blocks[0], line)])


# ------------------------------------------------------------------ order and names


def reverse_parameters(text, rng):
    file = parse_text(text)
    procedures = find_nodes(file, ast.Procedure)
    called = {one.name.text for one in procedures}
    candidates = [one for one in procedures if len(one.parameters) > 1]
    if not candidates:
        return None
    procedure = rng.choice(candidates)
    name = procedure.name.text
    calls = [c for c in find_nodes(file, ast.Call) if c.function.span.text.split(".")[-1] == name]
    arguments = [argument for call in calls for argument in call.arguments]
    if (
        any(len(call.arguments) != len(procedure.parameters) for call in calls)
        or any(c.function.span.text in called for a in arguments for c in find_nodes(a, ast.Call))
        or [one.name.text for one in procedures].count(name) > 1
    ):
        return None  # the order of the arguments matters
    edits = []
    for parts in (procedure.parameters, *(call.arguments for call in calls)):
        texts = (part.span.text for part in reversed(parts))
        if parts is procedure.parameters:  # every call gives every argument
            texts = (part.partition("=")[0] for part in texts)
        edits += map(replace_node, parts, texts)
    return edit_text(text, edits)


def shuffle_declarations(text, rng):
    file = parse_text(text)
    roles = [item.members for item in file.items if isinstance(item, ast.Role | ast.Component)]
    parts = rng.choice([file.items, *roles])
    movable = [p for p in parts if not isinstance(p, (*_ORDERED, ast.SpecName, ast.Model))]
    texts = rng.sample([part.span.text for part in movable], len(movable))
    return edit_text(text, list(map(replace_node, movable, texts))) if len(movable) > 1 else None


def rename_locals(text, rng):
    """Name the locals of every declaration alike, or else all differently."""
    file = parse_text(text)
    declared = {
        one.name.text for one in find_nodes(file, (ast.Variable, ast.Const, ast.Clock, ast.Variant))
    }
    numbers, is_alike, edits = count(), rng.random() < 0.75, []
    for code in find_nodes(file, (*_CODE, ast.Function, ast.Formula, ast.LeadsTo, ast.Witness)):
        numbers = count() if is_alike else numbers
        names = sorted(set(list_locals(code)) - declared - {"_"})
        new = {name: f"{PREFIX}{next(numbers)}" for name in rng.sample(names, len(names))}
        fields = {
            part.name.span.start
            for part in find_nodes(code, (ast.Member, ast.NamedArgument, ast.Update))
        }
        idents = {(i.span.start, i.span.end, i.text) for i in find_nodes(code, ast.Ident)}
        edits += [
            (start, end, new[name])
            for start, end, name in idents
            if name in new and start not in fields and text[start:end] == name
        ]
    return edit_text(text, edits) if edits else None


def list_locals(code):
    for node in inside(code):
        match node:
            case ast.Binder(names):
                yield from (name.text for name in names)
            case ast.Let():
                yield from (name.text for name in list_pattern_names(node))
            case ast.Arm(pattern) | ast.StatementArm(pattern):
                yield from (name.text for name in list_pattern_names(pattern))
            case ast.Pattern():
                yield from (n.text for n in list_pattern_names(node) if n.text[0].islower())
            case _ if isinstance(node, _NAMING):
                yield node.name.text


# ------------------------------------------------------------------ code


def skip_before_jumps(text, _):
    blocks = find_nodes(parse_text(text), ast.Block)
    jumps = [item for block in blocks for item in block.items if isinstance(item, _JUMPS)]
    edits = [(jump.span.start, jump.span.start, "skip; ") for jump in jumps]
    return edit_text(text, edits) if edits else None


def move_statement(text, rng):
    """Move a statement of a role into a procedure, or into a callback that a component calls."""
    found = [
        (role, statement)
        for role in parse_text(text).items
        if isinstance(role, ast.Role)
        for code in role.members
        if isinstance(code, _CODE)
        for block in find_nodes(code, ast.Block)
        for statement in block.items
        if _can_move(statement, code)
    ]
    if not found:
        return None
    role, statement = rng.choice(found)
    body = f"{{ {statement.span.text} }}"
    if rng.random() < 0.5:
        member = append_inside(role, f"proc {PREFIX}moved() {body}")
        return edit_text(text, [replace_node(statement, f"{PREFIX}moved()"), member])
    member = append_inside(role, f"use {PREFIX}part: LawPart\non {PREFIX}part.back() {body}")
    component = "component LawPart { callback back(); proc go() { back() } }"
    return (
        f"{edit_text(text, [replace_node(statement, f'{PREFIX}part.go()'), member])}\n{component}\n"
    )


def _can_move(statement, code):
    own = [code.name.text] if isinstance(code, ast.Process) and code.count else []
    bound = (getattr(node, "bound", None) for node in inside(code))
    senders = (node.name for node in find_nodes(code, ast.Sender))
    others = {name.text for name in (*bound, *senders) if isinstance(name, ast.Ident)}
    locals_ = {*list_locals(code), *own, *others}
    return (
        not isinstance(statement, _BINDING)
        and not find_nodes(statement, _IMMOVABLE)
        and locals_.isdisjoint(re.findall(r"\w+", statement.span.text))
    )


def _may_run_twice_in_a_step(member, text):
    """A handler that waits takes one synchronous message at a time, so a step that sends two would block."""
    if not isinstance(member, ast.Handler) or "synchronous" not in text:
        return False
    return len(re.findall(rf"\b(?:send|broadcast) {member.pattern.message}\b", text)) > 1


def make_handler_wait(text, rng):
    if find_nodes(parse_text(text), ast.Explore):
        return None  # the bound could end a run between the new steps
    found = [
        (role, member)
        for role in parse_text(text).items
        if isinstance(role, ast.Role)
        for member in children(role)
        if (
            isinstance(member, ast.Handler | ast.Action | ast.Timeout)
            and not isinstance(member, ast.Deadline)
            and not _may_run_twice_in_a_step(member, text)
        )
        or (isinstance(member, ast.Hook) and member.event != "crash")
    ]
    if not found:
        return None
    start = rng.choice(found)[1].body.span.start + 1
    declarations = f'import "std/database.dsm"\nuse {PREFIX}db: Database<0..0, bool>'
    return f"{edit_text(text, [(start, start, f' {PREFIX}db.delete(0); ')])}\n{declarations}\n"
