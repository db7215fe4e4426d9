"""Failure detectors: steps that add nodes to, and remove them from, each node's set of suspects.

Needs: steps, no crashes yet, so that a node that is down suspects nobody. Leaves: weakly fair steps for
what the detector must eventually do, and unfair ones for the mistakes that it may make.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import all_nodes, caption, names_of
from dsmc.frontend.lower.faults.byzantine import lies_of
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, conj, disj, internal, me, read, up_of
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.names import DETECTOR_STABLE, SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Detector, Hook, Program, RoleCode, Step
from dsmc.ir.system import Construct, Fairness, Kind, Origin, Purpose, Storage, Variable

_STABLE = internal(DETECTOR_STABLE, t.BOOL, x.FALSE, Purpose.DETECTOR)


def detectors(program: Program) -> Program:
    """Give each role that calls `suspects` a failure detector."""
    found = {v.name: _Suspects(v) for v in program.variables if v.purpose is Purpose.DETECTOR}
    if not found:
        return program
    variables = [
        replace(v, storage=Storage.CONTROL) if v.name in found else v for v in program.variables
    ]
    steps, codes = list(program.steps), program.codes
    for one in found.values():
        steps += one.steps(program)
        if up_of(one.target).name not in names_of(variables):
            variables.append(up_of(one.target))
        if program.detector is Detector.PERFECT:
            codes = tuple(map(one.trust_on_restart, codes))
    if program.detector is not Detector.PERFECT:
        origin = Origin(Kind.RECOVERY, "stabilise", construct=Construct.DETECTOR)
        accurate = program.detector is Detector.EVENTUALLY_PERFECT
        title = "makes no new mistakes" if accurate else "keeps suspecting crashed nodes"
        guard = x.negation(read(_STABLE))
        body = (assign(_STABLE, x.TRUE), caption(f"from now on, the failure detector {title}"))
        steps.append(Step(own("stabilise"), (), None, guard, body, Fairness.WEAK, origin))
        variables.append(_STABLE)
    return replace(program, variables=tuple(variables), steps=tuple(steps), codes=codes)


class _Suspects:
    """Which nodes of the role `target` each node of the role `observer` suspects."""

    def __init__(self, variable: Variable) -> None:
        self._variable = variable
        match variable.type:
            case t.Map(t.Role() as observer, t.Map(t.Role() as target)):
                self.observer, self.target = observer, target
        self._node = x.Local(own("suspect"), self.target)

    def steps(self, program: Program) -> Iterator[Step]:
        """A Byzantine node may look crashed or alive, at any time and to any detector."""
        up = read(up_of(self.target), self._node)
        may_lie = any((f.name, f.role) == (BYZANTINE, self.target) for f in program.faults)
        lies = read(lies_of(self.target), self._node) if may_lie else x.FALSE
        unstable = x.FALSE if program.detector is Detector.PERFECT else x.negation(read(_STABLE))
        yield self._step("suspect", Kind.RECOVERY, conj(x.negation(up), x.negation(lies)))
        if program.detector is Detector.UNRELIABLE:
            yield self._step("suspect", Kind.FAULT, disj(lies, up))
            yield self._step("trust", Kind.FAULT, disj(lies, up, unstable))
            return
        yield self._step("suspect", Kind.FAULT, disj(lies, conj(unstable, up)))
        yield self._step("trust", Kind.FAULT, disj(lies, conj(unstable, x.negation(up))))
        if program.detector is Detector.EVENTUALLY_PERFECT:
            yield self._step("trust", Kind.RECOVERY, up)

    def _step(self, verb: str, kind: Kind, condition: x.Expr) -> Step:
        keys, suspects = (me(self.observer), self._node), verb == "suspect"
        now = read(self._variable, *keys)
        other = apply(Op.NE, *keys) if self.observer == self.target else x.TRUE
        wrongly = "wrongly " if kind is Kind.FAULT else ""
        title = wrongly + "suspects {}" if suspects else "stops suspecting {}"
        return Step(
            f"{self.observer.name}.{own(verb)}_{self.target.name}_{kind.value}",
            (all_nodes(self.observer), all_nodes(self.target, self._node.name)),
            None,
            conj(condition, other, x.negation(now) if suspects else now),
            (assign(self._variable, x.Lit(suspects, t.BOOL), *keys), caption(title, self._node)),
            Fairness.NONE if wrongly else Fairness.WEAK,
            Origin(kind, verb, SELF, self.observer.name, "", Construct.DETECTOR).at(
                self._variable.span
            ),
            key=(SELF, self._node.name),
        ).at(self._variable.span)

    def trust_on_restart(self, code: RoleCode) -> RoleCode:
        """A perfect detector never suspects a running node."""
        if code.role != self.target:
            return code
        node = x.Local(own("observer"), self.observer)
        trust = assign(self._variable, x.FALSE, node, me(self.target))
        everyone = s.Atomic((s.For(node.name, node.type, x.whole(node.type), (trust,)),))
        span = next((hook.span for hook in code.on_restart), code.span)
        return replace(code, on_restart=(Hook(x.TRUE, (everyone,)).at(span), *code.on_restart))
