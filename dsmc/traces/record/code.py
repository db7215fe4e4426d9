"""Quotes the code of a spec in phrases, and finds or replaces the names in it by its syntax tree."""

from __future__ import annotations

from collections.abc import Mapping

from dsmc.base.frozen import Node
from dsmc.base.source import NOWHERE, Span
from dsmc.frontend.lower.flow.titles import LONG_BLOCK
from dsmc.frontend.prelude.library import is_written_by_user
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_enclosing, find_expression, find_head, list_syntax
from dsmc.ir import expr as x
from dsmc.ir.stmt import Block, Choose
from dsmc.ir.system import Construct, Kind, Origin
from dsmc.traces.record.phrases import Code, Part, Phrase, fill, join, list_parts, quote, select

#: The steps whose titles say what a statement does, instead of quoting it.
_OUTCOMES = (Construct.LOOP_END, Construct.WAKE)
#: A sentence abbreviates longer code.
_LONGEST = 70


def is_written(span: Span) -> bool:
    """Is some code the user's own?"""
    return is_written_by_user(span.source)


def is_quotable(span: Span) -> bool:
    """Is it an expression of the spec, and not one that lowering or a library has made?

    The code of a component has the span of its instance's name, or of the handler that it calls.
    """
    syntax = find_expression(span) if is_written(span) else None
    return syntax is not None and not isinstance(syntax, ast.Assign | ast.Ident | ast.Pattern)


def is_quotable_statement(span: Span) -> bool:
    """Is it a statement of the spec? One of a component has the span of a name or a pattern instead."""
    return is_written(span) and not isinstance(find_expression(span), ast.Ident | ast.Pattern)


def write_span(span: Span) -> str:
    """Return the code of a span as a phrase, on one line."""
    return Phrase(Code(span)) if span.text else ""


def abbreviate_span(span: Span, length: int) -> str:
    """Return code that is longer than `length` up to the last node that fits, and an ellipsis."""
    if len(code := write_span(span)) <= length:
        return code
    starts = (span._replace(end=node.span.end) for node in list_syntax(span))
    fitting = (code for code in map(write_span, starts) if len(code) < length)
    return Phrase(max(fitting, key=len, default=""), " …")


def quote_code(span: Span) -> str:
    """Return abbreviated code in backticks, or nothing if the user has not written it."""
    code = abbreviate_span(span, _LONGEST) if is_written(span) else ""
    return code and quote(code)


def quote_statements(block: Block, condition: Span = NOWHERE) -> str:
    """Quote the statements of the spec that a block comes from. A call has only its own span.

    A statement that also contains the `condition` of the block is not quoted as a whole.
    """
    spans = [statement.span for statement in block if is_written(statement.span)]
    ends = []
    for span in (*spans[:1], *spans[-1:]):
        whole = find_enclosing(span)
        ends.append(span if is_inside(condition, whole) else whole)
    return quote_code(ends[0].to(ends[1])) if ends else ""


def write_expression(e: x.Expr, code: str = "") -> str:
    """Return the `code` of an expression, by default all of it, with the `old( )` that is around it."""
    code = code or write_span(e.span)
    are_reads_old = [part.old for part in x.find_all(e, x.Global)]
    if not (code and are_reads_old and all(are_reads_old)):
        return code
    is_wrapped = any(isinstance(node, ast.OldValue) for node in list_enclosing(e.span))
    return code if not is_wrapped and _says_old(e.span) else fill("old({})", code)


def _says_old(span: Span) -> bool:
    """Does some code contain `old`, or a name that a `let` has defined by it?"""
    old_names = set()
    for block in list_enclosing(span):
        if isinstance(block, ast.ValueWithLocals):
            for let in block.locals:
                if let.value.span.end <= span.start and _says_old(let.value.span):
                    old_names.add(let.name.text)

    for node in list_syntax(span):
        if isinstance(node, ast.OldValue) or (
            isinstance(node, ast.Name) and node.span.text in old_names
        ):
            return True
    return False


def list_enclosing(span: Span) -> list[Node]:
    """Return the syntax that contains a span and is longer, the outermost first."""
    nodes = list_syntax(span._replace(start=0, end=len(span.source.text)))
    return [node for node in nodes if is_inside(span, node.span) and node.span != span]


def reads_old_state(e: x.Expr) -> bool:
    """Does an expression read a value from before the step?"""
    return any(isinstance(part, x.Global) and part.old for part in x.walk(e))


def write_code(origin: Origin) -> Code:
    """Return the name of an action, or the statement of a thread without its blocks."""
    if origin.kind is not Kind.STEP or origin.text == LONG_BLOCK:
        return Code(NOWHERE, origin.text)
    syntax = find_expression(origin.span)
    is_block = isinstance(syntax, ast.Atomic) and origin.construct is Construct.ATOMIC
    if is_block or isinstance(syntax, ast.AssertStatement):  # lowering cuts a string at `#`
        return Code(origin.span)
    return Code(find_head(origin.span), origin.text)


def write_statement(origin: Origin) -> str:
    """Return the title of a step that is not taken: a test or timed wait without its outcome."""
    if origin.construct is Construct.WAIT:
        return write_title(origin, "receive")
    if origin.is_false_edge or origin.construct in _OUTCOMES:
        return write_title(origin, write_span(find_head(origin.span)))
    return write_title(origin)


def write_title(origin: Origin, text: str = "") -> str:
    """Return `origin.title` as a phrase. A `text` takes the place of the code."""
    variants = (variant.value for variant in origin.variants)
    return Phrase(join(": ", [*origin.labels, text or write_code(origin)]), *variants)


def list_names(text: str) -> dict[Span, str]:
    """Return each use of a name or of `self` in the code of a text. Field names are not among them."""
    nodes = (node for code in select(text, Code) for node in list_syntax(code.span))
    return {node.span: node.span.text for node in nodes if isinstance(node, ast.Name | ast.OwnNode)}


def replace_spans(text: str, replacements: Mapping[Span, Part]) -> Phrase:
    """Return a text with other parts in place of some spans of its code."""
    parts: list[Part] = []
    for part in list_parts(text):
        if isinstance(part, Code) and not part.title:
            rest = part.span
            for span in sorted(replacements, key=lambda span: (span.start, -span.end)):
                if is_inside(span, rest):
                    parts += [write_span(rest._replace(end=span.start)), replacements[span]]
                    rest = rest._replace(start=span.end)
            part = write_span(rest)
        parts.append(part)
    return Phrase(*parts)


def find_written(span: Span) -> Node | None:
    """Return the statement or expression of the user's own code at a span."""
    return next(iter(list_syntax(span)), None) if is_written(span) else None


def find_either(choice: Choose) -> ast.Either | None:
    """Return the `either` of the spec whose branches a choice has, if there is one."""
    syntax = find_written(choice.span)
    if isinstance(syntax, ast.Either) and len(syntax.branches) == len(choice.branches):
        return syntax
    return None


def jumps(block: ast.Block) -> bool:
    """Does a block leave the code around it?"""
    leaving = ast.ReturnStatement | ast.BreakStatement | ast.StopStatement | ast.ThrowStatement
    return any(isinstance(statement, leaving) for statement in block.items)


def is_inside(part: Span, whole: Span) -> bool:
    """Does one span lie within another?"""
    return part.source is whole.source and whole.start <= part.start and part.end <= whole.end
