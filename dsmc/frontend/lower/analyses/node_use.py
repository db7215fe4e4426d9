"""Finds where the text of a step depends on the node that takes it.

Example: `send Expired to owner` needs a node as its sender, but an update of a `shared var` needs none.
A role's variables, sends and events all mention `self`, so it is enough to look for that name.

The type checker adds `self` in places where the user has not written it. These do not count:

* an `emit`, which only writes a line of a log or a trace;
* a constant that `misconfigure` has turned into a variable of each node;
* the call of a role's function, unless that function uses its node.
"""

from __future__ import annotations

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.names import SELF
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.system import Purpose


def find_node_use(code: s.Block, program: Program) -> s.Statement | None:
    """Return the first statement that needs a running node. Procedures must have been inlined."""
    finder = _UseFinder(program)
    for statement in s.walk(code):
        if is_log_line(statement):
            continue
        if any(finder.uses(e, SELF) for e in s.exprs_of(statement)):
            return statement
    return None


def is_log_line(statement: s.Statement) -> bool:
    """Return whether a statement emits an event or a text."""
    return isinstance(statement, s.Mark) and statement.kind in (s.EMIT, s.DESCRIBE)


class _UseFinder:
    """Searches expressions, and the functions that they call, for the first use of a node."""

    def __init__(self, program: Program) -> None:
        self._functions = program.functions_by_name
        self._settings = Purpose.SETTING.select(program.variables)
        #: Each function and parameter that the search has entered. A recursive call adds no use.
        self._entered: set[tuple[str, str]] = set()

    def uses(self, e: x.Expr, node: str) -> bool:
        """Return whether an expression uses the node that the local name `node` stands for."""
        if node not in x.find_usage(e).free:
            return False
        match e:
            case x.Local():
                return True
            case x.Apply(Op.GET, (x.Global(name), _)) if name in self._settings:
                return False
            case x.Call():
                return self._is_used_by_call(e, node)
        return any(self.uses(child, node) for child in x.children(e))

    def _is_used_by_call(self, call: x.Call, node: str) -> bool:
        """Search the arguments of a call, and the callee for each argument that is just the node."""
        callee = self._functions[call.function]
        for (parameter, _), argument in zip(callee.parameters, call.args, strict=True):
            if argument != x.Local(node, argument.type):
                if self.uses(argument, node):
                    return True
            elif (callee.name, parameter) not in self._entered:
                self._entered.add((callee.name, parameter))
                if self.uses(callee.body, parameter):
                    return True
        return False
