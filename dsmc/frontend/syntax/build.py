"""From Lark's parse tree to the syntax tree: one small maker for each rule of the grammar."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from lark import Token

from dsmc.base.frozen import Node, replace
from dsmc.base.source import Source, Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.literals import read_number
from dsmc.frontend.syntax.operands import list_shared_foralls
from dsmc.frontend.syntax.tree import NO_OFFSET, Part, Tree

Maker = Callable[..., Any]


def build(tree: Tree, source: Source) -> ast.File:
    """The syntax tree of a parsed file."""
    node = _node(tree, source)
    assert isinstance(node, ast.File)
    return node


def _node(part: Part, source: Source) -> Any:
    if part is None:
        return None
    if isinstance(part, Token):
        return _leaf(part, source)
    children = [_node(child, source) for child in part.children]
    if part.rule == "leads_to":  # it depends on parentheses, which the children have lost
        children.append(len(list_shared_foralls(part)))
    made = _MAKERS[part.rule](*children)
    if isinstance(made, Node) and part.start != NO_OFFSET and part.rule not in _TRANSPARENT:
        made.at(Span(source, part.start, part.end))
    return made


def _leaf(token: Token, source: Source) -> Any:
    if token.type == "INT":
        return ast.Number(read_number(token)).at(_span(token, source))
    if token.type == "STRING":
        return ast.Quoted(token[1:-1]).at(_span(token, source))
    if token.type == "BROKEN":
        return ast.Broken(str(token))
    return str(token)


def _span(token: Token, source: Source) -> Span:
    return Span(source, token.start_pos or 0, token.end_pos or 0)


def _many(*children: Any) -> tuple[Any, ...]:
    return tuple(child for child in children if child is not None)


def _listing(cls: Callable[[tuple[Any, ...]], Node]) -> Maker:
    """A node that holds all its children in one tuple."""
    return lambda *children: cls(_many(*children))


def _words(*tokens: str | None) -> str:
    return " ".join(token for token in tokens if token)


def _binary(op: str) -> Maker:
    return lambda left, right: ast.Binary(left, op, right)


def _binder(names: tuple[ast.Ident, ...], domain: ast.Expr, where: ast.Expr | None) -> ast.Binder:
    return ast.Binder(names, domain, where)


def _let(names: ast.Ident | ast.TuplePattern, value: ast.Expr) -> ast.Let:
    return ast.Let(names.items if isinstance(names, ast.TuplePattern) else (names,), value)


def _spell(path: ast.Name | ast.Member) -> str:
    if isinstance(path, ast.Name):
        return path.ident.text
    assert isinstance(path.of, ast.Name | ast.Member)
    return f"{_spell(path.of)}.{path.name.text}"


def _sender_value(value: ast.Expr) -> ast.Sender:
    return ast.Sender(value.ident, None) if isinstance(value, ast.Name) else ast.Sender(None, value)


def _count(number: ast.Expr | str) -> ast.Count:
    return ast.Count(None, number == "all") if isinstance(number, str) else ast.Count(number)


def _split_name(name: ast.Ident) -> ast.Expr:
    """Read `a.b.c` as an expression does: as members of `a`."""
    source, start, _ = name.span
    made: ast.Expr | None = None
    end = start
    for text in name.text.split("."):
        end = source.text.index(text, end) + len(text)
        part = ast.Ident(text).at(Span(source, end - len(text), end))
        made = (ast.Member(made, part) if made else ast.Name(part)).at(Span(source, start, end))
    assert made is not None
    return made


def _file(*items: ast.Declaration | None) -> ast.File:
    """Move the definitions in each role to the top level, before the role."""
    found: list[Any] = []
    for item in _many(*items):
        if isinstance(item, ast.Role):
            found += [m for m in item.members if isinstance(m, ast.Definition)]
            members = tuple(m for m in item.members if not isinstance(m, ast.Definition))
            item = replace(item, members=members)
        found.append(item)
    return ast.File(tuple(found))


def _type_name(name: ast.Ident | str) -> ast.TypeName:
    return ast.TypeName(name if isinstance(name, ast.Ident) else ast.Ident(name))


def _either(*branches: ast.Block) -> ast.Either:
    return ast.Either(branches)


def _qualified(*parts: ast.Ident | str) -> ast.Ident:
    return ast.Ident(".".join(part if isinstance(part, str) else part.text for part in parts))


def _node_word(*parts: Any) -> ast.Word:
    node = parts[-1] if isinstance(parts[-1], ast.Number) else None
    names = (str(getattr(part, "value", "")) or part for part in parts if part is not node)
    return ast.Word(_qualified(*names).text, node)


def _member_generic(of: ast.Expr, name: ast.Ident, arguments: tuple[Any, ...]) -> ast.GenericType:
    return ast.GenericType("".join(f"{of.span.text}.{name.text}".split()), arguments)


def _call_statement(call: ast.Expr) -> ast.Statement:
    return ast.ThrowStatement() if call == ast.Name(ast.Ident("throw")) else ast.CallStatement(call)


def _describe(word: ast.Ident | None, quoted: ast.Quoted) -> ast.Describe:
    """Split a text into a format string and the names that stand in braces."""
    hole, first = re.compile(r"\{([A-Za-z_]\w*)\}", re.ASCII), quoted.span.start + 1
    spans = (
        Span(quoted.span.source, first + found.start(1), first + found.end(1))
        for found in hole.finditer(quoted.text)
    )
    parts = (part.replace("{", "{{").replace("}", "}}") for part in hole.split(quoted.text)[::2])
    names = tuple(ast.Name(ast.Ident(span.text).at(span)).at(span) for span in spans)
    return ast.Describe("{}".join(parts), names, word=word)


_MAKERS: dict[str, Maker] = {
    "start": _file,
    "broken": lambda broken: broken,
    # names
    "ident": ast.Ident,
    "plain_name": ast.Ident,
    "quantity_name": _split_name,
    "quantity_call": lambda name, arguments: ast.Call(_split_name(name), arguments or ()),
    "quantity_fold": lambda name, value, each: ast.Fold(_split_name(name), value, each),
    "dotted": _listing(ast.Dotted),
    "path": lambda first, *rest: ast.Path((ast.Ident(first), *rest)),
    "first_word": str,
    "qualified": _qualified,
    "any_qualified": _qualified,
    # declarations
    "spec_name": ast.SpecName,
    "import_file": ast.ImportFile,
    "given": _many,
    "const": ast.Const,
    "assume": ast.Assume,
    "enum": lambda name, *variants: ast.Enum(name, variants),
    "variant": lambda name, fields: ast.Variant(name, fields or ()),
    "symbols": ast.Symbols,
    "record": lambda name, parameters, fields: ast.Record(name, parameters or (), fields),
    "fields": _many,
    "type_alias": lambda name, parameters, of: ast.TypeAlias_(name, parameters or (), of),
    "type_params": _many,
    "message": lambda name, fields, *rest: ast.Message(name, fields or (), rest[:-1], rest[-1]),
    "delay": ast.Delay,
    "event_declaration": lambda name, fields: ast.EventDeclaration(name, fields or ()),
    "function": lambda name, generic, parameters, result, body: ast.Function(
        name, generic or (), parameters or (), result, body
    ),
    "procedure": lambda name, parameters, result, body: ast.Procedure(
        name, parameters or (), body, result
    ),
    "atomic_procedure": lambda name, parameters, result, body: ast.Procedure(
        name, parameters or (), body, result, is_atomic=True
    ),
    "params": _many,
    "param": ast.Param,
    "variable": ast.Variable,
    "storage": str,
    "starts_as": ast.StartsAs,
    "starts_in": ast.StartsIn,
    "timer": lambda storage, *rest: ast.Timer(storage or "var", *rest),
    "clock": ast.Clock,
    "history": ast.History,
    "history_type": lambda name, *of: ast.GenericType(name, _many(*of)),
    "history_kind": str,
    "object": lambda name, generic, *members: ast.Object(name, generic or (), _many(*members)),
    "operation": lambda name, parameters, answer, when, after: ast.Operation(
        name, parameters or (), answer, when, after
    ),
    "answer": ast.Answer,
    "init": ast.Init,
    "action": lambda fairness, name, binders, when, body: ast.Action(
        fairness, name, binders or (), when, body
    ),
    "fairness": _words,
    "role": ast.Role,
    "role_members": _many,
    "start_code": ast.StartCode,
    "timeout": lambda threads, name, binders, when, body: ast.Timeout(
        name, when, body, binders or (), threads
    ),
    "deadline": lambda name, binders, when, body: ast.Deadline(name, when, body, binders or ()),
    "handler": lambda threads, pattern, sender, when, body: ast.Handler(
        pattern, sender, when, body, threads
    ),
    "quorum_handler": ast.QuorumHandler,
    "hook": ast.Hook,
    "hook_name": str,
    "process": lambda name, count, body: ast.Process(name, count, body, ()),
    "punctual": lambda: ast.Punctuality(is_punctual=True),
    "not_punctual": lambda: ast.Punctuality(is_punctual=False),
    "with_punctuality": lambda declared, routine: replace(routine, punctuality=(declared,)),
    "pattern": lambda name, arguments: ast.Pattern(name.text, arguments or ()),
    "sender": ast.Sender,
    "sender_value": _sender_value,
    "count": _count,
    "component": lambda name, generic, *members: ast.Component(
        name, generic or (), _many(*members)
    ),
    "side": lambda role, *members: ast.Side(role, _many(*members)),
    "shared_member": ast.Shared,
    "shared_step": lambda step: replace(step, is_shared=True),
    "fault_handler": ast.FaultHandler,
    "assumption": lambda text, when: ast.Assumption(_describe(None, text).at(text.span), when),
    "callback": lambda name, parameters, *rest: ast.Callback(name, parameters or (), *rest),
    "use": lambda name, of, arguments, leader, given: ast.Use(
        name, of, arguments or (), given or (), leader
    ),
    "joint": _listing(ast.Joint),
    "type_arguments": _many,
    "network": ast.Network,
    "detector": ast.Detector,
    "detector_kind": _words,
    "servers": _listing(ast.Servers),
    # faults
    "faults": _listing(ast.Faults),
    "fault_clause": lambda *parts: ast.FaultClause(parts[:-1], parts[-1]),
    "node_word": _node_word,
    "word": ast.Word,
    "at_most": ast.AtMost,
    "over": ast.Over,
    "within": ast.Within,
    "groups": _listing(ast.Groups),
    "group": _listing(ast.Group),
    # properties
    "formula": ast.Formula,
    "formula_kind": _words,
    "final": ast.Final,
    "law": lambda name, binders, value: ast.Law(name, binders or (), value),
    "leads_to": ast.LeadsTo,
    "witness": ast.Witness,
    "witness_action": ast.WitnessAction,
    "no_deadlock": ast.NoDeadlock,
    "no_anomaly": lambda name, arguments, excuses: ast.NoAnomaly(
        name, arguments or (), excuses or ()
    ),
    "guarantee": lambda name, arguments, never_stuck, excuses: ast.Guarantee(
        name, arguments or (), bool(never_stuck), excuses or ()
    ),
    "never_stuck": lambda *_: True,
    "excuses": _many,
    "explore": ast.Explore,
    "refines": lambda name, path, *items: ast.Refines(name, path, _many(*items)),
    "mapped": ast.Mapped,
    "hide": _listing(ast.Hide),
    "scenario": ast.Scenario,
    "impossible": lambda *word: bool(word),
    "scenario_steps": _many,
    "takes_action": ast.TakesAction,
    "takes_message": ast.TakesMessage,
    "takes_step": ast.TakesStep,
    "takes_fault": ast.TakesFault,
    "takes_heal": ast.TakesHeal,
    "takes_partition": ast.TakesPartition,
    "fault_name": str,
    "expects": ast.Expects,
    "any_steps": lambda _: ast.AnySteps(),
    "model": ast.Model,
    "model_items": _many,
    "setting": _listing(ast.Setting),
    "expect": lambda *parts: ast.Expect(
        tuple(part for part in parts if isinstance(part, str)),
        tuple(part for part in parts if isinstance(part, ast.Faults)),
    ),
    "expect_word": lambda word: (
        word.text if isinstance(word, ast.Ident) else str(getattr(word, "value", word))
    ),
    # statements
    "block": _listing(ast.Block),
    "let": _let,
    "local_variable": ast.LocalVariable,
    "assign": ast.Assign,
    "assign_op": str,
    "call_statement": _call_statement,
    "interruptible": ast.Interruptible,
    "describe": _describe,
    "if_statement": ast.IfStatement,
    "else_branch": lambda branch: branch,
    "for_statement": ast.ForStatement,
    "while_statement": ast.WhileStatement,
    "loop": ast.Loop,
    "break_statement": ast.BreakStatement,
    "stop_statement": ast.StopStatement,
    "skip": ast.Skip,
    "return_statement": ast.ReturnStatement,
    "either": _either,
    "pick": ast.Pick,
    "assert_statement": ast.AssertStatement,
    "require": ast.Require,
    "await_statement": ast.AwaitStatement,
    "send": ast.Send,
    "broadcast": ast.Broadcast,
    "reply": ast.Reply,
    "emit": lambda event, arguments: ast.Emit(event, arguments or ()),
    "receive": _listing(ast.Receive),
    "message_arm": ast.MessageArm,
    "timeout_arm": lambda after, when, body: ast.TimeoutArm(body, when, after),
    "sleep": ast.Sleep,
    "collect": lambda count, pattern, sender, bound, when, body: ast.Collect(
        count, pattern, sender, bound, body, when
    ),
    "atomic": ast.Atomic,
    "on_commit": lambda _, instance, body: ast.OnCommit(instance, body),
    "lock": ast.Lock,
    "lock_mode": lambda *word: bool(word),
    "try_statement": lambda body, *arms: ast.TryStatement(body, arms[:-1], arms[-1]),
    "catch": lambda *parts: ast.Catch(parts[:-1], parts[-1]),
    "throw": ast.ThrowStatement,
    "error": _split_name,
    "sync": ast.Sync,
    "event": lambda kind, path, arguments, result: ast.Event(kind, path, arguments or (), result),
    "event_name": str,
    "match_statement": lambda subject, *arms: ast.MatchStatement(subject, arms),
    "statement_arm": ast.StatementArm,
    "labelled": lambda label, statement: ast.Labelled(label.text, statement),
    # expressions
    "binary": lambda left, op, right: ast.Binary(left, str(op), right),
    "binary_iff": _binary("iff"),
    "binary_implies": _binary("implies"),
    "binary_or": _binary("or"),
    "binary_and": _binary("and"),
    "negated": ast.Negated,
    "negative": ast.Negative,
    "temporal": ast.Temporal,
    "temporal_op": str,
    "compare_op": _words,
    "sum_op": str,
    "product_op": str,
    "quantified": ast.Quantified,
    "quantifier": str,
    "conditional": ast.Conditional,
    "interval": ast.Interval,
    "member": ast.Member,
    "numbered": lambda of, number: ast.Numbered(of, number.value),
    "index": ast.Index,
    "slice_from": lambda of, low: ast.OpenSlice(of, low, None),
    "slice_to": lambda of, high: ast.OpenSlice(of, None, high),
    "call": lambda function, arguments: ast.Call(function, arguments or ()),
    "fold": ast.Fold,
    "fold_into": lambda word, value, each: ast.Fold(ast.Name(ast.Ident(word)), value, each),
    "opened": ast.Opened,
    "record_update": lambda of, *updates: ast.RecordUpdate(of, updates),
    "map_update": lambda of, *entries: ast.MapUpdate(of, entries),
    "number": lambda number: number,
    "name": ast.Name,
    "truth": lambda word: ast.Truth(word == "true"),
    "own_node": ast.OwnNode,
    "other_nodes": ast.OtherNodes,
    "nothing": ast.Nothing,
    "something": ast.Something,
    "group_value": lambda value: value,
    "tuple_value": _listing(ast.TupleValue),
    "set_value": _listing(ast.SetValue),
    "set_comprehension": ast.SetComprehension,
    "seq_value": _listing(ast.SeqValue),
    "seq_comprehension": ast.SeqComprehension,
    "map_value": _listing(ast.MapValue),
    "map_comprehension": ast.MapComprehension,
    "old_value": ast.OldValue,
    "match_value": lambda subject, *arms: ast.MatchValue(subject, arms),
    "entry": ast.Entry,
    "update": ast.Update,
    "comprehension": ast.Comprehension,
    "arm": ast.Arm,
    "nothing_pattern": ast.NothingPattern,
    "something_pattern": ast.SomethingPattern,
    "name_pattern": lambda path, *bound: ast.NamePattern(_spell(path), bound),
    "tuple_pattern": _listing(ast.TuplePattern),
    "or_pattern": _listing(ast.OrPattern),
    "alternatives": _listing(ast.Alternatives),
    "path_pattern": lambda path: path.ident if isinstance(path, ast.Name) else path,
    "compared": lambda _, value: ast.Compared(value),
    "else_pattern": ast.ElsePattern,
    "arguments": _many,
    "named_argument": ast.NamedArgument,
    "binders": _many,
    "binder": _binder,
    "binder_names": lambda *names: (*names[0], names[1]) if len(names) > 1 else names,
    "value_with_locals": lambda *parts: ast.ValueWithLocals(parts[:-1], parts[-1]),
    "local_value": ast.LocalValue,
    # types
    "type_name": _type_name,
    "generic_type": lambda name, *arguments: ast.GenericType(name, arguments),
    "named_generic": lambda name, *arguments: ast.GenericType(name, arguments),
    "member_type": ast.Member,
    "member_generic": _member_generic,
    "type_constructor": str,
    "range_type": ast.RangeType,
    "tuple_type": _listing(ast.TupleType),
}
#: Rules whose node keeps the place of its only child.
_TRANSPARENT = frozenset({"broken", "group_value", "number", "else_branch"})
