"""Who sends and who handles which messages, seen from the syntax.

Known before the code is checked, it gives `from p` its type: where only participants send `Vote`,
the sender of a `Vote` is a participant, not just any node.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

from dsmc.base.frozen import Node
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.names import written

#: Stands for every message: a message that is held in a variable was sent.
ANY = "*"
#: The types whose default value contains no element.
_EMPTY = ("option", "set", "seq", "bag", "partial_map")
_TYPES = (ast.TypeAlias_, ast.Record, ast.Enum)


class Senders:
    """Finds the kinds of messages that the code of a role may send. It never misses one."""

    def __init__(self, items: Sequence[Node], overrides: Mapping[str, Node]) -> None:
        self._items = items
        self._kinds = [item.name.text for item in items if isinstance(item, ast.Message)]
        self._named = defaultdict[str, list[Node]](list)
        for item in items:
            if isinstance(item, (*_TYPES, ast.Procedure, ast.Function, ast.Const, ast.Variable)):
                self._named[item.name.text].append(item)
        for name, value in overrides.items():
            self._named[name].append(value)

    def find_sent(self, role: ast.Role) -> set[str]:
        """The kinds that its sends name. If one computes its message, also those that can reach it."""
        sent = _list_sent(self._list_code(role, _get_called, ast.Procedure))
        heads = {m.ident.text if isinstance(m, ast.Name) else _get_called(m) for m in sent}
        if heads <= set(self._kinds):
            return heads
        used = self._list_code(role, _get_name, Node)
        if any(map(self._is_shared, used)):
            writers = (
                one for one in self._items if isinstance(one, ast.Role | ast.Action | ast.Init)
            )
            codes = (self._list_code(writer, _get_name, Node) for writer in writers)
            used = [node for code in codes if any(map(self._is_shared, code)) for node in code]
        return (heads | self._find_values(used)) & set(self._kinds)

    def _list_code(
        self, item: Node, get_name: Callable[[Node], str], kind: type[Node]
    ) -> list[Node]:
        """Return the nodes of an item's code, with the declarations of one kind that it refers to."""
        named, code = dict(self._named), list[Node]()
        for member in item.members if isinstance(item, ast.Role) else (item,):
            if isinstance(member, ast.Procedure):
                named[member.name.text] = [member]
            elif isinstance(member, ast.Function):  # it may overload others
                named[member.name.text] = [*named.get(member.name.text, ()), member]
            elif not isinstance(member, ast.Formula):
                code.append(member)
        return _follow(code, named, get_name, kind)

    def _is_shared(self, node: Node) -> bool:
        """Is it a top-level variable through which other code can pass messages?"""
        if not isinstance(node, ast.Variable) or node.storage == "ghost":
            return False
        return node in self._items and self._holds_messages(node.type)

    def _find_values(self, nodes: list[Node]) -> set[str]:
        """The kinds of the messages that code constructs other than in a send, or takes from a type."""
        sent = {id(m.function if isinstance(m, ast.Call) else m) for m in _list_sent(nodes)}
        found = {n.ident.text for n in nodes if isinstance(n, ast.Name) and id(n) not in sent}
        for node in nodes:
            if isinstance(node, x.Lit):  # the value that `refines` gives a constant
                found.update(_list_kinds_in(node))
            domain = getattr(node, "domain", None)
            if isinstance(domain, ast.Name | ast.GenericType) and self._holds_messages(domain):
                return set(self._kinds)
            if isinstance(node, ast.Variable) and node.start is None:
                constructor = node.type.name if isinstance(node.type, ast.GenericType) else ""
                is_empty = written(constructor) in _EMPTY and constructor not in self._named
                if not is_empty and self._holds_messages(node.type):
                    found.update(self._kinds[:1])
        return set(self._kinds) if "message" in found else found

    def _holds_messages(self, of: Node) -> bool:
        return "message" in map(_get_name, _follow([of], self._named, _get_name, _TYPES))


def _list_kinds_in(constant: x.Lit) -> Iterator[str]:
    """Yield the kinds of the messages in a constant, including the keys of its maps."""
    for of, case in t.list_used_cases(constant.type, constant.value):
        if isinstance(of, t.Message) and not of.name:
            yield of.kinds[case].name
    keys = (part.key for part in t.inside(constant.type) if isinstance(part, t.Map))
    for of in (part for key in keys for part in t.inside(key)):
        if isinstance(of, t.Message) and not of.name:
            yield from (kind.name for kind in of.kinds)


def _follow(
    code: Iterable[Node],
    named: Mapping[str, Sequence[Node]],
    get_name: Callable[[Node], str],
    kinds: type[Node] | tuple[type[Node], ...],
) -> list[Node]:
    """Return all nodes in code, and in the declarations of some kinds that it refers to."""
    found, waiting, seen = list[Node](), list(code), set[str]()
    while waiting:
        for node in inside(waiting.pop()):
            found.append(node)
            if (name := get_name(node)) not in seen:
                seen.add(name)
                waiting += (one for one in named.get(name, ()) if isinstance(one, kinds))
    return found


def _list_sent(nodes: Iterable[Node]) -> list[ast.Expr]:
    return [n.message for n in nodes if isinstance(n, ast.Send | ast.Broadcast | ast.Reply)]


def _get_called(node: Node) -> str:
    match node:
        case ast.Call(ast.Name(ident)):
            return ident.text
    return ""


def _get_name(node: Node) -> str:
    """The name of the value, type or method that a node refers to; empty if there is none."""
    match node:
        case ast.Name(ident) | ast.TypeName(ident) | ast.Call(ast.Member(_, ident)):
            return written(ident.text)  # a function may have a suffix where it is called
        case ast.GenericType(name):
            return name
    return ""


def kind_of(message: ast.Expr) -> str:
    """The kind of a message that is sent, as far as it is seen; else `ANY`."""
    match message:
        case ast.Call(ast.Name(ident)) | ast.Name(ident):
            return ident.text if is_capitalised(ident.text) else ANY
        case _:
            return ANY


def is_capitalised(name: str) -> bool:
    """Does the name begin with a capital, after the instance that qualifies it?"""
    return name.rpartition(".")[2][:1].isupper()


def handled_by(code: tuple[Node, ...]) -> set[str]:
    """The kinds of messages that code has handlers for."""
    return {node.message for part in code for node in inside(part) if isinstance(node, ast.Pattern)}


def labels(code: tuple[Node, ...]) -> set[str]:
    """The labels in code."""
    return {node.label for part in code for node in inside(part) if isinstance(node, ast.Labelled)}


def mentions_suspects(nodes: Iterable[Node]) -> bool:
    """Is one of the nodes the name `suspects`, as written or as expanded?"""
    return any(isinstance(node, ast.Ident) and written(node.text) == "suspects" for node in nodes)
