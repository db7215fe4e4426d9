"""Records who has signed which messages, for the kinds that `signed(…)` asks about or that are replayed.

Example: `send Vote(1) to Leader` first records that this node has signed `Vote(1)`. The call
`signed(Vote(1), nodes)` reads that record. Nothing clears it, because a signature stays valid after its
message is lost or its signer has crashed.

Needs: interrupted steps, so that no crash separates a signature from its message; no network yet.
Leaves: an update of the record before each send. A node that turns Byzantine signs everything.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.network.wire import can_be
from dsmc.ir import expr as x
from dsmc.ir import faults
from dsmc.ir import stmt as s
from dsmc.ir.build import assign, default, is_node_of, narrowed
from dsmc.ir.names import SIGNED, own
from dsmc.ir.protocol import Program
from dsmc.ir.system import Variable
from dsmc.ir.traversal import rewrite_block


def signatures(program: Program) -> Program:
    """Keep the records up to date."""
    variables = {variable.name: variable for variable in program.variables}
    for case, decl in enumerate(program.messages):
        if record := variables.get(f"{SIGNED}.{decl.kind.name}"):
            program = _record_kind(program, record, case)
    return program


def _record_kind(program: Program, record: Variable, case: int) -> Program:
    """Keep the record of one kind of message, which is a map from the signer and the fields."""
    decl = program.messages[case]

    def sign(message: x.Expr, sender: x.Expr) -> s.Block:
        is_other_kind = isinstance(message, x.Make) and message.case != case
        if is_other_kind or not can_be(decl.sender, sender.type):
            return ()
        fields = (x.Field(message, case, n, of) for n, (_, of) in enumerate(decl.kind.fields))
        signs = assign(record, x.TRUE, narrowed(sender, decl.sender), *fields)
        return (s.If(x.IsCase(message, case), (signs,)),)

    def sign_everything(node: x.Expr) -> s.Statement:
        fields = [x.Local(own(f"signed.{name}"), of) for name, of in decl.kind.fields]
        signs = assign(record, x.TRUE, narrowed(node, decl.sender), *fields)
        for field in fields:
            signs = s.For(field.name, field.type, x.whole(field.type), (signs,))
        return s.If(is_node_of(node, decl.sender), (signs,))

    def sign_before(statement: s.Statement) -> s.Block:
        match statement:
            case s.Send(message, sender):
                return (*sign(message, sender), statement)
            case s.Broadcast(message, sender, to) if signs := sign(message, sender):
                has_receiver = x.negation(x.equal(to, default(to.type)))
                return (s.If(has_receiver, signs), statement)
            case s.Forget(node, True) | s.Mark(faults.BYZANTINE, (node,), faults.FROM_START):
                # The node turns Byzantine, in a step or from the start.
                return (sign_everything(node), statement)
        return (statement,)

    steps = tuple(
        replace(step, body=rewrite_block(step.body, sign_before)) for step in program.steps
    )
    return replace(program, steps=steps, init=rewrite_block(program.init, sign_before))
