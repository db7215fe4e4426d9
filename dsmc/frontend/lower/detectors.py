"""Failure detectors: steps that add nodes to, and remove them from, each node's set of suspects.

Example: under `detector eventually perfect`, a node may suspect a running peer until the step
`stabilise`. From then on it can only suspect crashed peers and trust running ones, and fairness makes it
do both.

Each of these is a step of its own that may come at any time, so the search covers every speed of
detection.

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
    sets = {v.name: _Suspects(v) for v in program.variables if v.purpose is Purpose.DETECTOR}
    if not sets:
        return program
    variables = [
        replace(v, storage=Storage.CONTROL) if v.name in sets else v for v in program.variables
    ]
    steps = list(program.steps)
    codes = program.codes
    for suspects in sets.values():
        steps += suspects.build_steps(program)
        if up_of(suspects.target).name not in names_of(variables):
            variables.append(up_of(suspects.target))
        if program.detector is Detector.PERFECT:
            codes = tuple(map(suspects.trust_on_restart, codes))
    if program.detector is not Detector.PERFECT:
        steps.append(_build_stabilisation(program))
        variables.append(_STABLE)
    return replace(program, variables=tuple(variables), steps=tuple(steps), codes=codes)


def _build_stabilisation(program: Program) -> Step:
    """Return the step after which the detector keeps what it promises to do eventually."""
    is_accurate = program.detector is Detector.EVENTUALLY_PERFECT
    promise = "makes no new mistakes" if is_accurate else "keeps suspecting crashed nodes"
    return Step(
        name=own("stabilise"),
        params=(),
        receive=None,
        guard=x.negation(read(_STABLE)),
        body=(assign(_STABLE, x.TRUE), caption(f"from now on, the failure detector {promise}")),
        fairness=Fairness.WEAK,
        origin=Origin(Kind.RECOVERY, "stabilise", construct=Construct.DETECTOR),
    )


class _Suspects:
    """Which nodes of the role `target` each node of the role `observer` suspects."""

    def __init__(self, variable: Variable) -> None:
        self._variable = variable
        match variable.type:
            case t.Map(t.Role() as observer, t.Map(t.Role() as target)):
                self.observer = observer
                self.target = target
        self._node = x.Local(own("suspect"), self.target)

    def build_steps(self, program: Program) -> Iterator[Step]:
        """Yield a `RECOVERY` step for each duty of the detector, and a `FAULT` for each mistake.

        A Byzantine node may look crashed or alive, at any time and to any detector.
        """
        up = read(up_of(self.target), self._node)
        may_lie = any((f.name, f.role) == (BYZANTINE, self.target) for f in program.faults)
        lies = read(lies_of(self.target), self._node) if may_lie else x.FALSE
        unstable = x.FALSE if program.detector is Detector.PERFECT else x.negation(read(_STABLE))
        yield self._build_step("suspect", Kind.RECOVERY, conj(x.negation(up), x.negation(lies)))
        if program.detector is Detector.UNRELIABLE:
            yield self._build_step("suspect", Kind.FAULT, disj(lies, up))
            yield self._build_step("trust", Kind.FAULT, disj(lies, up, unstable))
            return
        yield self._build_step("suspect", Kind.FAULT, disj(lies, conj(unstable, up)))
        yield self._build_step("trust", Kind.FAULT, disj(lies, conj(unstable, x.negation(up))))
        if program.detector is Detector.EVENTUALLY_PERFECT:
            yield self._build_step("trust", Kind.RECOVERY, up)

    def _build_step(self, verb: str, kind: Kind, condition: x.Expr) -> Step:
        """Return the step in which a node comes to "suspect" or "trust" a peer that meets a condition."""
        is_mistake = kind is Kind.FAULT
        keys = (me(self.observer), self._node)
        is_suspected = read(self._variable, *keys)
        if verb == "suspect":
            is_change = x.negation(is_suspected)
            title = "wrongly suspects {}" if is_mistake else "suspects {}"
        else:
            is_change = is_suspected
            title = "stops suspecting {}"

        is_peer = apply(Op.NE, *keys) if self.observer == self.target else x.TRUE
        update = assign(self._variable, x.Lit(verb == "suspect", t.BOOL), *keys)
        origin = Origin(kind, verb, SELF, self.observer.name, construct=Construct.DETECTOR)
        return Step(
            name=f"{self.observer.name}.{own(verb)}_{self.target.name}_{kind.value}",
            params=(all_nodes(self.observer), all_nodes(self.target, self._node.name)),
            receive=None,
            guard=conj(condition, is_peer, is_change),
            body=(update, caption(title, self._node)),
            fairness=Fairness.NONE if is_mistake else Fairness.WEAK,
            origin=origin.at(self._variable.span),
            key=(SELF, self._node.name),
        ).at(self._variable.span)

    def trust_on_restart(self, code: RoleCode) -> RoleCode:
        """Make a restart end all suspicion, since a perfect detector never suspects a running node."""
        if code.role != self.target:
            return code
        node = x.Local(own("observer"), self.observer)
        trust = assign(self._variable, x.FALSE, node, me(self.target))
        everyone = s.Atomic((s.For(node.name, node.type, x.whole(node.type), (trust,)),))
        span = next((hook.span for hook in code.on_restart), code.span)
        return replace(code, on_restart=(Hook(x.TRUE, (everyone,)).at(span), *code.on_restart))
