"""`convergent`: eventual consistency of an object's reads (Vogels, 2009).

If updates stop, then from some time on each read returns what the previous read with the same arguments
returned, at any client. A run with finitely many reads satisfies that trivially.
"""

from __future__ import annotations

from dsmc.frontend.guarantees import list_reads, list_updates
from dsmc.frontend.lower.analyses.clients import group_clients, said
from dsmc.frontend.lower.flips import build_flip
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import temporal as f
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, internal, read
from dsmc.ir.history import History, Method, Promise
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.system import Variable
from dsmc.ir.temporal import Formula

#: An internal variant of the guarantee: if updates stop, so do the reads.
ENDS = "ends"


class Convergence:
    """The ghost variables and the temporal formula of one `convergent` guarantee.

    One Boolean flips in each step in which an update begins, and another in each step in which a result
    differs from the previous one. Each flips at most once in a step (see `flips.py`).
    """

    def __init__(self, program: Program, promise: Promise, history: History) -> None:
        self.promise = promise
        self._groups = {group.node: group for group in group_clients(program, promise.history)}
        self._updates = {method.name for method in list_updates(history)}
        name = f"{promise.history}.{promise.property}"
        self._updated = internal(f"{name}.updated", t.BOOL)
        self._changed = internal(f"{name}.changed", t.BOOL)
        #: For each reading method, its last results, and the arguments of each client's latest call.
        self._last: dict[str, Variable] = {}
        self._arguments: dict[tuple[str, t.Type], list[Variable]] = {}
        self._is_set = history.definition is None and history.object == "set"
        for method in list_reads(history):
            if history.definition is not None:
                self._declare(f"{name}.{method.name}", method)
            elif method.name != "contains":
                self._declare(name, method)
        events = (event for group in self._groups.values() for event in group.events)
        if self._is_set and any(event.method == "contains" for event in events):
            whole = self._last["contains"] = self._last["read"]  # each must agree with the other
            assert isinstance(whole.type, t.Set)
            self._declare_arguments(name, "contains", (whole.type.of,))

    def _declare(self, prefix: str, method: Method) -> None:
        results = method.answers
        assert results is not None
        for key in reversed(method.asks):
            results = t.Map(key, results)
        self._last[method.name] = internal(f"{prefix}.last", results)
        self._declare_arguments(prefix, method.name, method.asks)

    def _declare_arguments(self, prefix: str, method: str, keys: tuple[t.Type, ...]) -> None:
        for node, group in self._groups.items():
            self._arguments[method, node] = [
                internal(f"{prefix}{group.suffix}.asked{position or ''}", group.each(key))
                for position, key in enumerate(keys)
            ]

    @property
    def variables(self) -> tuple[Variable, ...]:
        """The ghost variables."""
        found = [self._updated, self._changed, *self._last.values()]
        for arguments in self._arguments.values():
            found += arguments
        return tuple(dict.fromkeys(found))

    def event(self, event: s.Event, node: x.Expr, thread: x.Expr) -> s.Block:
        """Return the statements that record an event of a client."""
        if event.history != self.promise.history or node.type not in self._groups:
            return ()
        place = self._groups[node.type].place(node, thread)
        arguments = self._arguments.get((event.method, node.type), [])
        match event.kind:
            case "begin" if event.method in self._updates:
                return (build_flip(self._updated),)
            case "begin" if event.method in self._last:
                given = zip(arguments, event.args, strict=True)
                return tuple(assign(variable, value, *place) for variable, value in given)
            case "end" if event.method in self._last:
                keys = [read(variable, *place) for variable in arguments]
                return self._record_result(event.method, event.args[0], keys)
            case _:
                return ()

    def _record_result(self, method: str, result: x.Expr, keys: list[x.Expr]) -> s.Block:
        flip, last = (build_flip(self._changed),), self._last[method]
        if ENDS in self.promise.words:
            return flip
        if not (self._is_set and method == "contains"):
            differs = x.negation(x.equal(read(last, *keys), result))
            return s.If(differs, flip), assign(last, result, *keys)
        differs = x.negation(x.equal(apply(Op.IN, *keys, read(last)), result))
        element = x.Make(last.type, tuple(keys))
        added, removed = (
            apply(op, read(last), element, type=last.type) for op in (Op.UNION, Op.MINUS)
        )
        return s.If(differs, flip), assign(last, x.Cond(result, added, removed, last.type))

    def noted(self, statement: s.Statement) -> s.Block:
        """Return nothing: only events matter."""
        return ()

    @property
    def formula(self) -> Formula:
        """If the updates end, the results settle."""
        history = self.promise.history
        settled = _settles(self._changed, f"the value read from {history} has changed")
        ended = _settles(self._updated, f"{history} has been updated")
        return f.implies(ended.at(said(f"the updates of {history} end")), settled)


def _settles(variable: Variable, text: str) -> Formula:
    """From some time on, the variable does not change."""
    odd = f.Now(read(variable)).at(said(f"{text} an odd number of times"))
    even = f.Now(x.negation(read(variable))).at(said(f"{text} an even number of times"))
    return f.Either(f.Eventually(f.Always(even)), f.Eventually(f.Always(odd)))
