"""Rewrites that give an expression a name, or replace a name by its expression.

None applies under the fault `misconfigure`, where the value of a constant depends on who reads it.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.frontend.syntax import ast
from tests.support.laws.respelling.outline import Code, Outline, insert_before, list_words
from tests.support.laws.respelling.patterns import list_bound
from tests.support.laws.respelling.rewrite import Change, Rewrite
from tests.support.meaning.rewrites import edit_text, find_nodes, list_locals, replace_node

#: The type of these depends on where they stand.
_LITERALS = ast.Nothing | ast.SetValue | ast.SeqValue | ast.MapValue | ast.MapComprehension
_TESTS = ast.IfStatement | ast.WhileStatement | ast.AwaitStatement | ast.Require


def _has_own_type(outline: Outline, value: ast.Node) -> bool:
    """Is the type of an expression the same wherever it stands?"""
    if isinstance(value, ast.Name):
        return value.ident.text not in {*outline.list_names(ast.Variant), *outline.imported_words}
    if isinstance(value, ast.Call):
        functions = (one for one in outline.find(ast.Function) if not one.type_parameters)
        return value.function.span.text in {one.name.text for one in functions}
    is_compound = isinstance(value, ast.Binary | ast.Negated | ast.Index | ast.Member | ast.Opened)
    return is_compound and not find_nodes(value, _LITERALS)


def _list_evaluated(outline: Outline, statement: ast.Node) -> list[ast.Node]:
    """Return the expressions that a statement certainly evaluates before its first effect."""
    match statement:
        case ast.IfStatement(condition) | ast.Require(condition):
            return [] if outline.calls_procedure(condition) else [condition]
        case ast.Assign(value=value):
            values = [value]
        case ast.Send(ast.Call(_, arguments)) | ast.Reply(ast.Call(_, arguments)):
            values = list(arguments)
        case ast.CallStatement(ast.Call(_, arguments)) | ast.Event(arguments=arguments):
            values = list(arguments)
        case _:
            return []
    is_plain = not outline.calls_procedure(statement)
    return [value for value in values if is_plain and _has_own_type(outline, value)]


def _may_read_as_ghost(outline: Outline, value: ast.Node) -> bool:
    """May it read a ghost or another node's state, as only a ghost update or an event can?"""
    members = {one.name.text for one in find_nodes(value, ast.Member)}
    of_nodes = {*outline.variables, *outline.list_names(ast.Function), "up"}
    return outline.uses(value, outline.ghosts) or not members.isdisjoint(of_nodes)


def name_expression(outline: Outline) -> Iterator[Change]:
    """An operand of a statement moves into a `let` before it, where that takes no step.

    It must read neither a ghost nor another node's state, which a `let` may not do.
    """
    name = outline.new_name
    for block in () if outline.mentions("misconfigure") else outline.list_step_blocks():
        for statement in block.items:
            for value in _list_evaluated(outline, statement):
                if _may_read_as_ghost(outline, value):
                    continue
                let = insert_before(statement, f"let {name} = {value.span.text}; ")
                yield [let, replace_node(value, name)]


def _may_change(outline: Outline, value: ast.Node, later: list[ast.Node]) -> bool:
    """May some statements assign what an expression reads?"""
    parts = outline.add_callees(*later)
    stores = [one.target for part in parts for one in find_nodes(part, ast.Assign)]
    stores += [one.call for part in parts for one in find_nodes(part, ast.CallStatement)]
    runs_other_code = outline.mentions("synchronous", "signed") or any(
        map(outline.calls_procedure, later)
    )
    assigned = {
        find_nodes(store, ast.Ident)[0].text for store in stores if find_nodes(store, ast.Ident)
    }
    return outline.uses(value, assigned) or (runs_other_code and outline.reads_state(value))


def inline_let(outline: Outline) -> Iterator[Change]:
    """The expression of a `let` that takes no step replaces its name, if its value stays the same.

    The spec must have no range error, because the expression may no longer be evaluated.
    """
    if outline.has_range_error or outline.mentions("misconfigure"):
        return
    for block in outline.list_step_blocks():
        for position, let in enumerate(block.items):
            if not isinstance(let, ast.Let) or len(let.names) > 1:
                continue
            value, later = let.value, list(block.items[position + 1 :])
            if not _has_own_type(outline, value) or outline.calls_procedure(value):
                continue
            if any(list_locals(value)) or _may_change(outline, value, later):
                continue
            names = (name for statement in later for name in find_nodes(statement, ast.Name))
            uses = [name for name in names if name.ident == let.names[0]]
            inlined = (replace_node(use, f"({value.span.text})") for use in uses)
            yield [replace_node(let, ""), *inlined]


def _find_field_types(outline: Outline, code: Code) -> dict[str, str]:
    """Return the types of the names that a handler binds to whole fields."""
    is_handler = isinstance(code.member, ast.Handler)
    message = is_handler and outline.find_message(code.member.pattern.message)
    if not message:
        return {}
    bound = list_bound(outline, code.member.pattern)
    pairs = zip(code.member.pattern.arguments, message.fields, strict=False)
    return {one.span.text: field.type.span.text for one, field in pairs if one.span.text in bound}


def _list_scoped_names(outline: Outline, code: Code) -> set[str]:
    """Return the names that only this code can use."""
    member = code.member
    names = [getattr(one, "bound", None) for one in find_nodes(member, ast.Node)]
    names += [one.name for one in find_nodes(member, ast.Sender | ast.Process)]
    scoped = {*list_locals(member), *(one.text for one in names if isinstance(one, ast.Ident))}
    visible = (*outline.file.items, *(code.role.members if code.role else ()))
    compared = {one.name.text for one in visible if isinstance(one, ast.Variable)}
    return (scoped - compared) | {one.name.text for one in find_nodes(member, ast.Param)}


def extract_function(outline: Outline) -> Iterator[Change]:
    """A guard or a condition moves into a function. The only locals that it reads are message fields."""
    name = outline.new_name
    for code in () if outline.mentions("misconfigure") else outline.code:
        types = _find_field_types(outline, code)
        untyped = _list_scoped_names(outline, code) - types.keys()
        guards = [getattr(one, "when", None) for one in find_nodes(code.member, ast.Node)]
        for test in (
            *filter(None, guards),
            *(one.condition for one in find_nodes(code.member, _TESTS)),
        ):
            words = list_words(test)
            if outline.calls_procedure(test) or not untyped.isdisjoint(
                words - {*list_locals(test)}
            ):
                continue
            fields = sorted(words & types.keys())
            parameters = ", ".join(f"{field}: {types[field]} " for field in fields)
            function = f"fun {name}({parameters}): bool = ({test.span.text})"
            call = f"{name}({', '.join(fields)})"
            yield [replace_node(test, call), outline.declare(function, code.role)]


def _write_body(function: ast.Function, arguments: list[str], prefix: str) -> str:
    """Return the body of a function as an expression. Its locals get a prefix, so they shadow nothing."""
    own, body = set(list_locals(function)) - {"_"}, function.body
    fields = {id(one.name) for one in find_nodes(body, ast.Member | ast.NamedArgument | ast.Update)}
    uses = (one for one in find_nodes(body, ast.Ident) if one.text in own and id(one) not in fields)
    starts = {use.span.start - body.span.start for use in uses}
    renamed = edit_text(body.span.text, [(start, start, f"{prefix}_") for start in starts])
    pairs = zip(function.parameters, arguments, strict=True)
    lets = "".join(f"let {prefix}_{parameter.name.text} = {value}: " for parameter, value in pairs)
    return f"({lets}({renamed}))"


def inline_function(outline: Outline) -> Iterator[Change]:
    """The body of a Boolean function replaces a call in the code.

    The function is not overloaded, and has no `match`, in whose patterns a name need not be a local. The
    spec must have no range error, because the arguments are no longer converted to the parameters' types.
    """
    if outline.has_range_error or outline.mentions("misconfigure"):
        return
    names = outline.list_names(ast.Function | ast.Procedure)
    functions = {
        one.name.text: one
        for one in outline.find(ast.Function)
        if names.count(one.name.text) == 1 and one.name.text not in outline.imported_words
        if one.result and one.result.span.text == "bool" and not one.type_parameters
        if not find_nodes(one, ast.MatchValue)
    }
    for call in (call for code in outline.code for call in find_nodes(code.member, ast.Call)):
        function = functions.get(call.function.span.text)
        if not function or len(call.arguments) != len(function.parameters):
            continue
        is_typed = all(_has_own_type(outline, one) for one in call.arguments)
        if is_typed and not outline.calls_procedure(call):
            arguments = [f"({one.span.text})" for one in call.arguments]
            yield [replace_node(call, _write_body(function, arguments, outline.new_name))]


REWRITES = (
    Rewrite("name-expression", name_expression, rate=0.4),
    Rewrite("inline-let", inline_let),
    Rewrite("extract-function", extract_function, rate=0.3),
    Rewrite("inline-function", inline_function),
)
