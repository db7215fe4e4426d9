"""Mutable locals that live within one step become scratch variables.

Example: `var sum = 0; for k in Key { sum += rows[k] }; total := sum` assigns a variable of the system,
and sets it back to 0 at the end. An early exit is redirected to that reset, so no value outlives its
step.

Needs: actions only. Leaves: no `SetLocal`. Each step resets its scratch variables before it ends, so they
add no states. Each node has its own, so that the steps of different nodes stay independent.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import names_of, unique
from dsmc.frontend.lower.procs import redirect_exits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, default, internal, of_role, read
from dsmc.ir.names import SCRATCH, written
from dsmc.ir.protocol import Program
from dsmc.ir.system import Action, Purpose, Storage, Variable


def scratch(program: Program) -> Program:
    """Give each remaining mutable local a variable."""
    allocator = _Allocator(program)
    actions = tuple(
        replace(a, body=allocator.lower(a.body, _find_node(a))) for a in program.actions
    )
    init = allocator.lower(program.init, None)
    variables = (*program.variables, *allocator.variables.values())
    return replace(program, actions=actions, init=init, variables=variables)


def lower_locals_alone(program: Program, body: s.Block) -> s.Block:
    """Return code without mutable locals, for an analysis that runs before this pass.

    The program does not declare the new variables, so the code first gives each a value.
    """
    allocator = _Allocator(program)
    lowered = allocator.lower(body, None)
    starts = (assign(slot, default(slot.type)) for slot in allocator.variables.values())
    return (*starts, *lowered)


def list_outer_statements(body: s.Block) -> s.Block:
    """Return the outermost statements of a step, also if `scratch` has put them in a scope."""
    match body:
        case (s.Scoped(name, inner), *_) if name == SCRATCH:
            return inner
    return body


def _find_node(action: Action) -> x.Local | None:
    bound = {p.name: p.type for p in action.params} | {name: e.type for name, e in action.names}
    of = bound.get(action.origin.node)
    return x.Local(action.origin.node, of) if isinstance(of, t.Role) else None


def needs_option(of: t.Type) -> bool:
    """Resetting to the first node or symbol would break symmetry, so such a variable is an option."""
    if isinstance(of, t.Option | t.Set | t.Seq | t.Bag):
        return False
    return any(isinstance(part, t.Role | t.NodeId | t.Symbols) for part in t.inside(of))


class _Allocator:
    """Creates scratch variables. Steps share one if the local's name, its type and the role are equal."""

    def __init__(self, program: Program) -> None:
        self._taken = names_of(program.variables)
        self.variables: dict[tuple[str, t.Type, t.Type | None], Variable] = {}

    def lower(self, body: s.Block, node: x.Local | None) -> s.Block:
        """Return the code of a step of `node`, with variables in place of its mutable locals."""
        types = {st.name: st.type for st in s.find_all(body, s.SetLocal)}
        if not types:
            return body
        keys = (node,) if node else ()
        role = node.type if node else None
        slots = {name: self._allocate(name, of, role) for name, of in types.items()}
        held = {name: read(slot, *keys) for name, slot in slots.items()}

        def write(st: s.SetLocal) -> s.Block:
            of = held[st.name].type
            value = x.Make(of, (st.value,), case=1) if needs_option(st.type) else st.value
            return (assign(slots[st.name], value, *keys).at(st.span),)

        reads = {
            name: x.Field(held[name], case=1, index=0, type=of) if needs_option(of) else held[name]
            for name, of in types.items()
        }
        body = s.map_local_writes(s.substitute_in(body, reads), write)

        if s.Leave() in s.walk(body):
            body = (s.Scoped(SCRATCH, redirect_exits(body, SCRATCH)),)
        resets = (assign(slots[name], default(value.type), *keys) for name, value in held.items())
        return (*body, *resets)

    def _allocate(self, local: str, of: t.Type, role: t.Type | None) -> Variable:
        key = (local, of, role)
        if key not in self.variables:
            name = f"{SCRATCH}.{written(local)}"
            held = t.Option(of) if needs_option(of) else of
            if isinstance(role, t.Role):
                name = unique(f"{role.name}.{name}", self._taken)
                slot = of_role(name, role, held, Storage.INTERNAL, default(held))
            else:
                slot = internal(unique(name, self._taken), held, default(held))
            self.variables[key] = replace(slot, purpose=Purpose.SCRATCH)
        return self.variables[key]
