"""The tables that say which function gives each construct its meaning.

`test_coverage.py` compares them with the grammar, so a construct without a meaning fails a test.
"""

from dsmc.base.frozen import Node


class Unsupported(Exception):
    """The spec uses a form that the interpreter does not run."""


class TooLarge(Exception):
    """The spec has more states than the caller allows."""


class Table(dict):
    """Maps syntax-tree classes, or words, to functions. `@table(key, …)` adds a function."""

    def __call__(self, *keys):
        def register(function):
            self.update(dict.fromkeys(keys, function))
            return function

        return register

    def __missing__(self, key):
        raise Unsupported(f"no meaning is defined for {getattr(key, '__name__', key)} here")


DECLARATIONS = Table()
TYPES = Table()
EXPRESSIONS = Table()
STATEMENTS = Table()
FAULTS = Table()
PROPERTIES = Table()
SCENARIO_STEPS = Table()


def list_children(node):
    """Yield the nodes directly below a node, or in a tuple of nodes."""
    parts = node if isinstance(node, tuple) else (getattr(node, name) for name in node._fields)
    for part in parts:
        if isinstance(part, Node):
            yield part
        elif isinstance(part, tuple):
            yield from list_children(part)


def walk(node):
    """Yield a node and everything below it. `node` may also be a tuple of nodes, or None."""
    if isinstance(node, Node):
        yield node
    if node is not None:
        for child in list_children(node):
            yield from walk(child)
