"""Divides Python files into parts, and finds the parts that use each other's names."""

import ast
import copy
import re
import zlib
from collections import defaultdict
from typing import NamedTuple

from tests.support.selection.probes import list_functions


class Part(NamedTuple):
    """An outermost function, an imported name, or other code that runs when its module is imported."""

    path: str
    #: The names that it defines. A method has a dotted name.
    names: tuple[str, ...]
    is_function: bool
    #: A checksum of its syntax tree, without comments and layout.
    checksum: int
    #: The names that it mentions, except in annotations. An attribute begins with a dot.
    uses: frozenset[str] = frozenset()
    has_call: bool = False
    #: For an import, the dotted name of what it imports.
    imported: str = ""

    @property
    def key(self):
        """The name under which a function is recorded."""
        return f"{self.path}::{self.names[0]}"


def split_module(path, text):
    """Return the parts of a module. Raises `SyntaxError`."""
    body = _drop_docstring(ast.parse(text, path)).body
    parts = []
    for name, function in list_functions(body):
        if function.decorator_list and "." not in name:
            # A decorator may use the function without calling it, as for the help of a command.
            docstring = ast.Constant(ast.get_docstring(function))
            parts.append(_make_part(path, [name], [*function.decorator_list, docstring]))
        parts.append(_make_part(path, [name], [_drop_docstring(function)], is_function=True))
    for node in body:
        if isinstance(node, ast.Import | ast.ImportFrom):
            parts += _list_imports(path, node)
        elif isinstance(node, ast.ClassDef):
            parts.append(_make_part(path, [node.name], [_drop_methods(node)]))
        elif not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            parts.append(_make_part(path, _list_assigned(node), [node]))
    # A function may import names for itself. They count as names of its module.
    inner = {node for outer in body for node in ast.walk(outer) if node is not outer}
    for node in inner:
        if isinstance(node, ast.Import | ast.ImportFrom):
            parts += _list_imports(path, node)
    return parts


def _drop_docstring(node):
    node = copy.copy(node)
    node.body = node.body[ast.get_docstring(node) is not None :]
    return node


def _drop_methods(node):
    """Return a class with only the names of its methods, since a new one may replace an inherited one."""
    node = _drop_docstring(node)
    node.body = [
        ast.Constant(one.name) if isinstance(one, ast.FunctionDef | ast.AsyncFunctionDef) else one
        for one in node.body
    ]
    return node


def _list_assigned(node):
    """Return the names that a statement defines, or none if it may have other effects."""
    if isinstance(node, ast.If) and "TYPE_CHECKING" in ast.dump(node.test):
        return ["TYPE_CHECKING"]
    if not isinstance(node, ast.Assign | ast.AnnAssign):
        return []
    targets = node.targets if isinstance(node, ast.Assign) else [node.target]
    return [one.id for target in targets for one in ast.walk(target) if isinstance(one, ast.Name)]


def _list_imports(path, node):
    prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
    return [
        Part(
            path,
            (alias.asname or alias.name.partition(".")[0],),
            is_function=False,
            checksum=0,
            imported=prefix + alias.name,
        )
        for alias in node.names
    ]


def _make_part(path, names, nodes, is_function=False):
    checksum = zlib.crc32("".join(map(ast.dump, nodes)).encode())
    uses, has_call, waiting = set(), False, list(nodes)
    while waiting:
        node = waiting.pop()
        has_call |= isinstance(node, ast.Call)
        if isinstance(node, ast.Name):
            uses.add(node.id)
        elif isinstance(node, ast.Attribute):
            uses.add(f".{node.attr}")
        elif isinstance(node, ast.arg):  # it may name a fixture
            uses.add(node.arg)
        skipped = getattr(node, "annotation", None), getattr(node, "returns", None)
        waiting += [child for child in ast.iter_child_nodes(node) if child not in skipped]
    return Part(path, tuple(names), is_function, checksum, frozenset(uses), has_call)


class Source:
    """The Python files of a repository, given as texts by path. Each is parsed when it is first needed."""

    def __init__(self, texts):
        self._texts, self._parts, self._users = texts, {}, {}
        self._paths_by_word = defaultdict(list)
        for path, text in texts.items():
            for word in set(re.findall(r"\w+", text)):
                self._paths_by_word[word].append(path)

    def list_parts(self, path):
        """Return the parts of a file, or none if it does not exist."""
        if path not in self._parts:
            self._parts[path] = split_module(path, self._texts.get(path, ""))
        return self._parts[path]

    def list_users(self, path, name):
        """Return the parts that may use a name of a file. A method may be called on any object."""
        if (path, name) not in self._users:
            self._users[path, name] = list(self._find_users(path, name))
        return self._users[path, name]

    def _find_users(self, path, name):
        module = path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
        owner, _, word = name.rpartition(".")
        for other in self._paths_by_word[word]:
            if not owner and other != path and module.rpartition(".")[2] not in self._texts[other]:
                continue
            parts = self.list_parts(other)
            spellings = {word} if other == path else set()
            if owner or any(part.imported == module for part in parts):
                spellings.add(f".{word}")
            for part in parts:
                if part.uses & spellings or part.imported == f"{module}.{name}":
                    yield part
