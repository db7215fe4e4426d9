"""Gives the locals of all declarations of a program the same few names, to provoke capture."""

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import protocol as p
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.names import SELF, written

#: The fields that hold local names, alone or in tuples.
_FIELDS = {
    **dict.fromkeys(
        (x.Local, x.Let, x.Binder, s.Let, s.Pick, s.For, s.SetLocal, y.Param), ("name",)
    ),
    **dict.fromkeys((s.Collect, p.QuorumHandler), ("bound",)),
    **dict.fromkeys((p.Proc, y.Function), ("parameters",)),
    s.CallProc: ("result",),
    s.Pattern: ("bound", "sender"),
    p.Process: ("thread",),
    y.Action: ("key",),
}
_DECLARATIONS = (p.Handler, p.QuorumHandler, p.RoleAction, p.Hook, p.Process, p.Proc, y.Action)
_DECLARATIONS += (y.Function, y.Invariant, y.Transition, y.Quiescent, y.Reachable, y.Temporal)
_DECLARATIONS += (y.NoDeadlock, y.Variable)


def share_names(program, random):
    """Return the program with the locals of each declaration named `v0`, `v1`, … in some order."""

    def rename(value, names):
        if isinstance(value, tuple):
            return tuple(rename(part, names) for part in value)
        if not isinstance(value, str) or value in ("", SELF) or written(value) != value:
            return value
        if value not in names:
            unused = sorted({*range(len(names) + 2)} - {*names.values()})
            names[value] = random.choice(unused)
        return f"v{names[value]}"

    def visit(node, names):
        if isinstance(node, tuple):
            return tuple(visit(part, names) for part in node)
        if not isinstance(node, Frozen) or isinstance(node, x.Lit):
            return node
        names = {} if isinstance(node, _DECLARATIONS) else names
        fields = dict(zip(node._fields, node._key(node), strict=True))
        own = _FIELDS.get(type(node), ()) if names is not None else ()
        changed = {f: (rename if f in own else visit)(v, names) for f, v in fields.items()}
        return node if changed == fields else replace(node, **changed)

    return visit(program, None)
