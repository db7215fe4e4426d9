"""The planted faults. Each is one or more replacements in the source of a function of dsmc."""

from __future__ import annotations

from typing import NamedTuple


class Edit(NamedTuple):
    """`old` must occur exactly once in the module, whose name is relative to `dsmc`."""

    module: str
    old: str
    new: str


#: Faults that an earlier release had.
HISTORICAL = {
    "a widened `none` is lost in SMT sets": (
        Edit(
            "smt.operators",
            " and key in v.places(type):\n        return [(v.places(type)[key], True)]",
            ":\n        return [(v.places(type)[key], True)] if key in v.places(type) else []",
        ),
    ),
    "a merged send is no step": (
        Edit("frontend.lower.merged_sends", "for action in stuttering", "for action in ()"),
    ),
    "local steps cross `explore while`": (
        Edit("reduce.protocol.fusion", "if tail and self._may_leave(body):", "if False:"),
        Edit("traces.lifting.expand", "within = self._source.is_within", "within = None"),
        Edit("traces.runs.validate", "machine.is_within is None or", "True or"),
    ),
    "a later conjunct protects a dead value": (
        Edit("reduce.dead", "enumerate(parts) if part.can_fail]", "enumerate(parts) if False]"),
    ),
    "a quorum drops a `let` that can fail": (
        Edit(
            "reduce.protocol.quorums",
            ".are_impossible_in(lets, known)",
            ".are_impossible_in((), known)",
        ),
    ),
    "the proof of `no deadlock` ignores range errors": (
        Edit("reduce.passes", "if is_conditional else", "if False else"),
    ),
    "postponed crashes read a renamed local": (
        Edit("reduce.symmetry.local_names", "self._read(system.expanded)", "system.expanded"),
    ),
    "replay ignores a variable that is sometimes dead": (
        Edit("traces.lifting.expand", "[v for v in shown if v.name in forgotten]", "[]"),
    ),
    "a quorum that updates its guard fires once": (
        Edit("reduce.protocol.postponement", "not _has_large_updates(network)", "True"),
    ),
    "a synchronous receipt is explained as one in flight": (
        Edit(
            "traces.wording.untaken",
            'if mark.kind in ("send", "receive"))',
            'if mark.kind == "receive")',
        ),
    ),
}

#: Faults of release 246d402c. Each gave a false "holds" with default options.
FALSE_PROOFS = {
    "false proof: a condition on a bag is stable": (
        Edit(
            "smt.abstraction",
            "return self._encoder.value(e, world), self._encoder.taken()",
            "found = self._encoder.value(e, world), self._encoder.taken(); "
            "return vars(self).setdefault('_seen', {}).setdefault((e, id(state), id(names)), found)",
        ),
    ),
    "false proof: a loop's condition is read only on entry": (
        Edit("smt.havoc", "0 if isinstance(statement, s.While) else 1 :", "1:"),
    ),
    "false proof: a refusal reports a tally": (
        Edit("reduce.protocol.rewrite", "find_tallies(network,", "find_tallies(self._sending,"),
    ),
    "false proof: an old grant becomes a refusal": (
        Edit("reduce.rounds.forget", "may_reset &= field.name not in tested", "pass"),
    ),
    "false proof: an assertion sees a clock that is raised for a moment": (
        Edit("reduce.rounds.closure", " if is_settled else None", ""),
    ),
    "false proof: the budget of a postponed loss is dead": (
        Edit(
            "reduce.dead",
            "list_conditions(system)",
            "list_conditions(replace(system, expanded=x.TRUE))",
        ),
    ),
    "false proof: an early read overtakes a server's write": (
        Edit("reduce.monitors.dependencies", "early=self.is_sequential and", "early="),
    ),
}

#: A side condition removed from each of the other reductions.
SIDE_CONDITIONS = {
    "symmetry: the order of a loop": (
        Edit("reduce.symmetry.detect", "if found is not None:", "if False:"),
    ),
    "slices: removed code cannot fail": (
        Edit(
            "reduce.slice",
            "isinstance(st, s.While | s.Assert) or not is_total",
            "isinstance(st, s.While | s.Assert)",
        ),
    ),
    "loss as delay: no property notices": (
        Edit("reduce.late", "if isinstance(prop, NOTICE):", "if False:"),
    ),
    "safe states: the condition is stable": (
        Edit("reduce.safe_states", "blocks(self._network.writers(*predicates))", "blocks([])"),
    ),
    "dead messages: the condition survives crashes": (
        Edit(
            "reduce.protocol.dead",
            "if step not in ignored)",
            "if step not in ignored and not step.crashes)",
        ),
    ),
    "rejections: the counter never decreases": (
        Edit("reduce.protocol.rejections", " and _never_decreases(network, prover, counter)", ""),
    ),
    "notifications: no violation is undone": (
        Edit(
            "reduce.protocol.notifications",
            "if not step.writes & network.reads(*of_property(prop)):",
            "if True:",
        ),
    ),
    "partial order: no step disables an independent one": (
        Edit("smt.independence", "sc.negated(theirs.after(guard)), *", "*"),
    ),
    "partial order: a key is finite": (
        Edit("reduce.partial_order.analysis", "relations.list_finite(live)", "live"),
    ),
    "monitors: a node delivers a message once": (
        Edit("reduce.monitors.broadcast", '"once": has(delivered, message),', '"once": x.FALSE,'),
    ),
}

#: Side conditions that were chosen without sight of the generator.
CHOSEN_BLIND = {
    "dead messages: an assertion is an effect": (
        Edit("reduce.protocol.inert", "return conj(condition, rest)", "return rest"),
    ),
    "local steps: no other step writes what is read": (
        Edit(
            "reduce.protocol.local",
            "shared |= network.reads(*evaluated(code)) & self._written",
            "pass",
        ),
    ),
    "quorums: no surplus vote is collected": (
        Edit(
            "reduce.protocol.quorums",
            "return self._is_inductive(below, self._invariant)",
            "return True",
        ),
    ),
    "rounds: a clock never decreases": (
        Edit("reduce.rounds.closure", "if culprit is None:", "if True:"),
    ),
    "saturation: the receipt of a fact is no work": (
        Edit(
            "reduce.saturation.rewrite",
            "if not (prevents_rest and is_exact and",
            "if not (prevents_rest and",
        ),
    ),
    "symmetry: no jump leaves a loop": (
        Edit("reduce.symmetry.commute", "if jump is not None:", "if False:"),
    ),
    "dead values: a test precedes the change of control": (
        Edit("reduce.paths", "if path.end in allowed", "if path.start in allowed"),
    ),
    "slices: a removed action cannot fail": (
        Edit("reduce.slice", " or any(map(self._can_fail, statements))", ""),
    ),
    "subsystems: a property concerns one at a time": (
        Edit("reduce.subsystems.focus", "if (op is Op.OR) == sought or (", "if True or ("),
    ),
    "loss as delay: nothing inspects the channel": (
        Edit(
            "reduce.late",
            "bags.intersection(system.channels) - noticed",
            "bags.intersection(system.channels)",
        ),
    ),
    "Byzantine nodes: a further turn undoes no violation": (
        Edit(
            "reduce.byzantine",
            "return has_spare and all(map(self._survives_a_turn, conditions))",
            "return has_spare",
        ),
    ),
    "side checks: faults do not matter": (
        Edit(
            "checker.strategies.side_checks",
            "self._variant.select(group)",
            "replace(self._variant, program=replace(self._variant.program, faults=())).select(group)",
        ),
    ),
    "smaller instances: their verdicts carry over": (
        Edit(
            "checker.smaller.trials",
            "self.confirmed.add(found)",
            "list(map(self._known.add, found.results))",
        ),
    ),
    "capped messages: a full entry may stay full": (
        Edit("frontend.lower.network.capping", "((removal,), stays)", "((removal,),)"),
    ),
    "safe states: no range error follows": (
        Edit("reduce.safe_states", "and errors.are_impossible()", ""),
    ),
    "monitors: a refused write was not read": (
        Edit(
            "reduce.monitors.sessions",
            "code.append(self.alarm_if(has(read(self._exposed), write)))",
            "pass",
        ),
    ),
    "quiescence: a trigger lasts until its goal": (
        Edit(
            "reduce.quiescence",
            "return is_defined and self._prover.proves_after(before, steps, after)",
            "return is_defined",
        ),
    ),
}
FAULTS = HISTORICAL | FALSE_PROOFS | SIDE_CONDITIONS | CHOSEN_BLIND
