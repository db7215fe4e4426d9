"""Import paths of earlier releases that have moved. Each resolves lazily to the module's current home."""

from __future__ import annotations

import functools
import importlib
import sys
from collections.abc import Callable
from importlib.machinery import ModuleSpec
from types import ModuleType

#: Old path -> current path, below `dsmc`. The row of a package covers its submodules.
MOVED = {
    "backends.c.access": "backends.c.codegen.access",
    "backends.c.answers": "search.native.observers",
    "backends.c.build": "backends.c.toolchain.build",
    "backends.c.canonical": "backends.c.codegen.canonical",
    "backends.c.checkpoint": "search.native.checkpoint",
    "backends.c.codegen.guided": "backends.c.codegen.steps",
    "backends.c.conversion": "backends.c.codegen.conversion",
    "backends.c.cooling": "search.native.spill",
    "backends.c.cycles": "search.temporal.shortcuts",
    "backends.c.deciders": "backends.c.codegen.deciders",
    "backends.c.driver": "search.native.binding",
    "backends.c.ends": "backends.c.codegen.ends",
    "backends.c.explore": "released.native_search",
    "backends.c.expressions": "backends.c.codegen.expressions",
    "backends.c.folds": "backends.c.codegen.folds",
    "backends.c.functions": "backends.c.codegen.functions",
    "backends.c.generate": "backends.c.codegen.generate",
    "backends.c.graphs": "search.temporal.native_builder",
    "backends.c.growth": "search.native.compiled",
    "backends.c.guided": "backends.c.codegen.steps",
    "backends.c.inside": "search.temporal.shortcuts",
    "backends.c.keeping": "search.native.checkpoint.checkpointer",
    "backends.c.layout": "backends.c.codegen.layout",
    "backends.c.liveness": "search.temporal",
    "backends.c.liveness.cycles": "search.temporal.shortcuts",
    "backends.c.liveness.graphs": "search.temporal.native_builder",
    "backends.c.liveness.inside": "search.temporal.shortcuts",
    "backends.c.liveness.whole": "search.temporal.native_graph",
    "backends.c.loops": "backends.c.codegen.loops",
    "backends.c.making": "backends.c.codegen.making",
    "backends.c.objects": "backends.c.toolchain.objects",
    "backends.c.ops": "backends.c.codegen.ops",
    "backends.c.partitioned": "search.cluster",
    "backends.c.partitioned.explore": "search.cluster.space",
    "backends.c.parts": "backends.c.codegen.parts",
    "backends.c.pool": "backends.c.codegen.pool",
    "backends.c.registers": "backends.c.codegen.registers",
    "backends.c.renaming": "backends.c.codegen.renaming",
    "backends.c.result": "search.native.compiled",
    "backends.c.search": "search.native",
    "backends.c.search.answers": "search.native.observers",
    "backends.c.search.checkpoint": "search.native.checkpoint",
    "backends.c.search.cooling": "search.native.spill",
    "backends.c.search.driver": "search.native.binding",
    "backends.c.search.explore": "released.native_search",
    "backends.c.search.former": "search.native.checkpoint.identity",
    "backends.c.search.growth": "search.native.compiled",
    "backends.c.search.keeping": "search.native.checkpoint.checkpointer",
    "backends.c.search.numbering": "search.native.checkpoint.numbering",
    "backends.c.search.result": "search.native.compiled",
    "backends.c.search.simulate": "search.native.simulation",
    "backends.c.search.told": "search.native.compiled",
    "backends.c.seeing": "backends.c.codegen.seeing",
    "backends.c.sequences": "backends.c.codegen.sequences",
    "backends.c.simulate": "search.native.simulation",
    "backends.c.statements": "backends.c.codegen.statements",
    "backends.c.steps": "backends.c.codegen.steps",
    "backends.c.tier": "backends.c.toolchain.tier",
    "backends.c.tinycc": "backends.c.toolchain.tinycc",
    "backends.c.told": "search.native.compiled",
    "backends.c.whole": "search.temporal.native_graph",
    "backends.c.writer": "backends.c.codegen.writer",
    "backends.connectives": "ir.connectives",
    "backends.families": "backends.c.codegen.steps",
    "backends.owed": "backends.fairness",
    "backends.python.graph": "released.liveness",
    "backends.python.guided": "backends.python.machine",
    "backends.tiers": "released.search",
    "bounded": "checker.strategies.bounded",
    "cache": "checker.cache",
    "cache.proofs": "checker.cache.store",
    "cap": "analyses.cap",
    "checker.bounded": "checker.strategies.bounded",
    "checker.cache.proofs": "checker.cache.store",
    "checker.explicit": "checker.strategies",
    "checker.explicit.announcing": "checker.run.announcing",
    "checker.explicit.apart": "checker.strategies.apart",
    "checker.explicit.attempt": "checker.plan.requests",
    "checker.explicit.auditing": "checker.plan.auditing",
    "checker.explicit.checking": "checker.strategies.explicit",
    "checker.explicit.checkpointing": "checker.run.checkpointing",
    "checker.explicit.costs": "checker.run.costs",
    "checker.explicit.covering": "checker.review.covering",
    "checker.explicit.hunts": "checker.run.hunts",
    "checker.explicit.incidents": "checker.run.incidents",
    "checker.explicit.journal": "checker.run.journal",
    "checker.explicit.memory": "checker.strategies.memory",
    "checker.explicit.merge": "checker.plan.totals",
    "checker.explicit.monitoring": "checker.run.reduced.search",
    "checker.explicit.placement": "checker.plan.placement",
    "checker.explicit.plan": "checker.plan.searches",
    "checker.explicit.preparing": "checker.run.preparing",
    "checker.explicit.quiescent": "checker.run.quiescent",
    "checker.explicit.reduced": "checker.run.reduced",
    "checker.explicit.reduced.ordering": "checker.run.preparing",
    "checker.explicit.reduced.parts": "checker.run.reduced.search",
    "checker.explicit.reduced.pausable": "checker.run.preparing",
    "checker.explicit.remote": "checker.run.remote",
    "checker.explicit.retry": "checker.plan.retry",
    "checker.explicit.runner": "checker.run.runner",
    "checker.explicit.subject": "checker.subject",
    "checker.explicit.supervisors": "checker.plan.supervisors",
    "checker.explicit.temporal": "checker.run.temporal",
    "checker.explicit.unordered": "checker.plan.unordered",
    "checker.explicit.variants": "checker.plan.variants",
    "checker.explicit.verdicts": "checker.verdicts",
    "checker.explosion": "checker.review.explosion",
    "checker.hazards": "checker.review.hazards",
    "checker.lineage": "checker.strategies.lineage",
    "checker.lineage.mentions": "ir.access",
    "checker.run.temporal": "checker.run.lassos",
    "checker.strategies.lineage.happening": "checker.strategies.lineage.supports",
    "checker.warnings": "checker.review.warnings",
    "classify": "analyses.classify",
    "cli.basis": "reports.basis",
    "cli.caching": "cli.commands.cache",
    "cli.capping": "cli.commands.cap",
    "cli.checking": "cli.commands.check",
    "cli.classifying": "cli.commands.classify",
    "cli.editing": "cli",
    "cli.encoding": "cli.process.encoding",
    "cli.exploring": "cli.commands.explore",
    "cli.files": "cli",
    "cli.history": "cli.commands.history",
    "cli.json_report": "reports.json",
    "cli.log_report": "reports.commands.log",
    "cli.logs": "cli.commands.log",
    "cli.mutating": "cli.commands.mutate",
    "cli.progress": "cli.process.progress",
    "cli.proving": "cli.commands.prove",
    "cli.salvage": "cli.process.salvage",
    "cli.selfchecking": "cli.commands.selfcheck",
    "cli.showing": "cli",
    "cli.simulating": "cli.commands.simulate",
    "cli.solving": "cli.commands.solve",
    "cli.stale_traces": "reports.stale_traces",
    "cli.streams": "cli.process.streams",
    "cli.suite.github": "reports.github",
    "cli.suite.junit": "reports.junit",
    "cli.suite.markdown": "reports.markdown",
    "cli.suite.sarif": "reports.sarif",
    "cli.supervisor": "cli.process.supervisor",
    "cli.testing": "cli.commands.test",
    "cli.text_report": "reports.commands.check",
    "cli.tolerance_report": "reports.commands.tolerate",
    "cli.tolerating": "cli.commands.tolerate",
    "cli.viewer.sections": "reports.html",
    "coverage": "checker.coverage",
    "diagnostics": "base.diagnostics",
    "engine.ignored": "released.search",
    "engine.interrupts": "base.limits",
    "engine.liveness.asked": "engine.liveness.properties",
    "engine.liveness.automaton": "engine.liveness.buchi",
    "engine.liveness.components": "engine.liveness.scc",
    "engine.liveness.decide": "released.liveness",
    "engine.liveness.fair": "engine.liveness.fairness",
    "engine.liveness.formula": "engine.liveness.ltl",
    "engine.liveness.graph": "engine.liveness.state_graph",
    "engine.liveness.near": "engine.liveness.prefixes",
    "engine.liveness.shapes": "engine.liveness.patterns",
    "engine.liveness.shorter": "engine.liveness.shortening",
    "engine.memory": "base.resources",
    "engine.milestones": "engine.progress",
    "engine.search": "released.search",
    "expectations": "checker.expectations",
    "files": "base.files",
    "formulas": "analyses.selfcheck_smt",
    "frontend.lower.fresh": "ir.fresh",
    "frozen": "base.frozen",
    "graph": "analyses.state_graph",
    "histories.blocks": "histories.linearization.blocks",
    "histories.causal": "histories.consistency.causal",
    "histories.choices": "histories.linearization.choices",
    "histories.commitment": "histories.observing.commitment",
    "histories.convergence": "histories.consistency.convergence",
    "histories.counters": "histories.linearization.counters",
    "histories.delivery": "histories.observing.delivery",
    "histories.hopes": "histories.linearization.lookahead",
    "histories.interleaving": "histories.consistency.interleaving",
    "histories.lazily": "histories.linearization.lazily",
    "histories.linearizability": "histories.linearization.linearizability",
    "histories.linearizable": "histories.linearization.linearizable",
    "histories.linearization.hopes": "histories.linearization.lookahead",
    "histories.narrowing": "histories.linearization.narrowing",
    "histories.observers": "histories.observing.observers",
    "histories.queues": "histories.linearization.queues",
    "histories.reading": "histories.formats.reading",
    "histories.reads_from": "histories.consistency.reads_from",
    "histories.recorded": "histories.observing.recorded",
    "histories.register_blocks": "histories.linearization.register_blocks",
    "histories.relation": "histories.consistency.relation",
    "histories.replication": "histories.observing.replication",
    "histories.sequential": "histories.consistency.sequential",
    "histories.session_guarantees": "histories.consistency.session_guarantees",
    "histories.sessions": "histories.consistency.sessions",
    "histories.sets": "histories.linearization.sets",
    "histories.sources": "histories.consistency.sources",
    "histories.text_blocks": "histories.linearization.text_blocks",
    "histories.transacting": "histories.observing.transacting",
    "histories.workloads": "histories.consistency.workloads",
    "histories.zones": "histories.linearization.zones",
    "lineage": "checker.strategies.lineage",
    "lineage.mentions": "ir.access",
    "liveness": "engine.liveness",
    "lives": "checker.run.temporal",
    "lower": "frontend.lower",
    "mutation": "analyses.mutation",
    "prelude": "frontend.prelude",
    "project": "frontend.project",
    "proofs": "analyses.prove",
    "reduce.access": "ir.access",
    "reduce.alike": "reduce.plan",
    "reduce.canonical": "reduce.symmetry.canonical",
    "reduce.cases": "reduce.plan",
    "reduce.commute": "reduce.symmetry.commute",
    "reduce.counted": "reduce.budgets",
    "reduce.dealing": "reduce.budgets",
    "reduce.fault_schedules": "reduce.budgets",
    "reduce.fault_schedules.budgets": "reduce.budgets",
    "reduce.fault_schedules.counted": "reduce.budgets",
    "reduce.fault_schedules.dealing": "reduce.budgets",
    "reduce.fault_schedules.firsts": "reduce.budgets",
    "reduce.fault_schedules.schedules": "reduce.budgets",
    "reduce.fault_schedules.slots": "reduce.budgets",
    "reduce.firsts": "reduce.budgets",
    "reduce.goals": "ir.connectives",
    "reduce.instances": "reduce.plan",
    "reduce.keys": "reduce.plan",
    "reduce.mentions": "ir.access",
    "reduce.order": "reduce.plan",
    "reduce.permute": "reduce.symmetry.permute",
    "reduce.por": "reduce.plan",
    "reduce.por.alike": "reduce.plan",
    "reduce.por.cases": "reduce.plan",
    "reduce.por.goals": "ir.connectives",
    "reduce.por.instances": "reduce.plan",
    "reduce.por.keys": "reduce.plan",
    "reduce.por.order": "reduce.plan",
    "reduce.por.questions": "reduce.plan",
    "reduce.por.queues": "reduce.plan",
    "reduce.por.stubborn": "reduce.plan",
    "reduce.possible": "reduce.plan",
    "reduce.proofs": "reduce.plan",
    "reduce.protocol.pacing": "reduce.saturation.choice",
    "reduce.protocol.saturation": "reduce.saturation.rewrite",
    "reduce.questions": "reduce.plan",
    "reduce.schedules": "reduce.budgets",
    "reduce.signature": "reduce.symmetry.signature",
    "reduce.slots": "reduce.budgets",
    "reduce.stubborn": "reduce.plan",
    "reduce.total": "ir.total",
    "reductions": "checker.run.reduced",
    "reductions.ahead": "checker.run.preparing",
    "reductions.foreseen": "checker.plan.supervisors",
    "reductions.ordering": "checker.run.preparing",
    "reductions.parts": "checker.run.reduced.search",
    "reductions.searching": "checker.plan.searches",
    "reductions.together": "checker.plan.totals",
    "reference": "cli.docgen",
    "results": "checker.results",
    "selfcheck": "analyses.selfcheck",
    "session": "checker.api",
    "session.alike": "checker.plan.variants",
    "session.apart": "checker.strategies.apart",
    "session.checking": "checker.strategies.explicit",
    "session.compiling": "frontend.compile",
    "session.memory": "checker.strategies.memory",
    "session.options": "checker.options",
    "session.repeated": "checker.plan.variants",
    "session.searching": "checker.run.runner",
    "session.subject": "checker.subject",
    "session.verdicts": "checker.verdicts",
    "settle": "checker.fault_analysis",
    "simulation": "analyses.simulation",
    "smt.effects": "smt.steps",
    "smt.relations": "smt.abstraction",
    "solve": "analyses.solve",
    "source": "base.source",
    "starter": "cli.starter",
    "syntax": "frontend.syntax",
    "terminal": "reports.commands.check",
    "traces.accesses": "traces.record.accesses",
    "traces.alike": "traces.runs.alike",
    "traces.anomaly": "traces.record.anomaly",
    "traces.awaited": "traces.wording.awaited",
    "traces.beginning": "traces.wording.beginning",
    "traces.blocked": "traces.wording.blocked",
    "traces.broken": "traces.explanation.lasso",
    "traces.causality": "traces.record.causality",
    "traces.causes": "traces.minimal.dependencies",
    "traces.changes": "traces.record.changes",
    "traces.cuts": "traces.record.cuts",
    "traces.diagnosis": "traces.wording.diagnosis",
    "traces.duplicates": "traces.lifting.duplicates",
    "traces.events": "traces.record.events",
    "traces.expand": "traces.lifting.expand",
    "traces.explain": "traces.wording.reasons",
    "traces.explanation.awaited": "traces.wording.awaited",
    "traces.explanation.beginning": "traces.wording.beginning",
    "traces.explanation.blocked": "traces.wording.blocked",
    "traces.explanation.diagnosis": "traces.wording.diagnosis",
    "traces.explanation.explain": "traces.wording.reasons",
    "traces.explanation.forever": "traces.wording.forever",
    "traces.explanation.growth": "traces.wording.growth",
    "traces.explanation.impossible": "traces.wording.impossible",
    "traces.explanation.refinement": "traces.wording.refinement",
    "traces.explanation.unproved": "traces.unproved",
    "traces.explanation.untaken": "traces.wording.untaken",
    "traces.explanation.waiting": "traces.wording.waiting",
    "traces.explanation.witness": "traces.wording.witness",
    "traces.faulty": "traces.record.faulty",
    "traces.flows": "traces.explanation.slicing",
    "traces.forever": "traces.wording.forever",
    "traces.forgery": "traces.record.forgery",
    "traces.growth": "traces.wording.growth",
    "traces.impossible": "traces.wording.impossible",
    "traces.labels": "traces.wording.states",
    "traces.ledger": "traces.record.messages",
    "traces.lift": "traces.lifting.lifter",
    "traces.lift_lasso": "traces.lifting.lasso",
    "traces.matching": "traces.scenarios.matching",
    "traces.operations": "traces.record.operations",
    "traces.queues": "traces.explanation.queues",
    "traces.refinement": "traces.wording.refinement",
    "traces.relevance": "traces.explanation.relevance",
    "traces.render.captions": "traces.story.captions",
    "traces.render.excerpts": "traces.story.excerpts",
    "traces.render.folding": "traces.story.folding",
    "traces.render.history_html": "traces.page.history",
    "traces.render.labels": "traces.wording.labels",
    "traces.render.state_tags": "traces.story.state_tags",
    "traces.render.story": "traces.story.build",
    "traces.render.tail": "traces.story.tail",
    "traces.render.thread_lanes": "traces.story.thread_lanes",
    "traces.render.values": "traces.wording.values",
    "traces.render.words": "traces.wording.words",
    "traces.scenario": "traces.scenarios.enact",
    "traces.scenario_export": "traces.scenarios.export",
    "traces.steps": "traces.record",
    "traces.steps.branches": "traces.wording.branches",
    "traces.steps.labels": "traces.wording.states",
    "traces.steps.titles": "traces.wording.titles",
    "traces.stepwise": "traces.lifting.stepwise",
    "traces.tail": "traces.story.tail",
    "traces.titles": "traces.wording.titles",
    "traces.untaken": "traces.wording.untaken",
    "traces.validate": "traces.runs.validate",
    "traces.values": "traces.record.values",
    "traces.waiting": "traces.wording.waiting",
    "traces.why": "traces.explanation.why",
    "typecheck": "frontend.typecheck",
}
#: For a current module, the names that its old paths offered, and where each is now.
RENAMED = {
    "backends.fairness": {
        "obligations": "backends.fairness:list_groups",
        "owed_by": "backends.fairness:get_group_name",
        "owed_of": "backends.fairness:decode_tag",
    },
    "checker.run.lassos": {
        "check_temporal": "search.temporal.api:check_temporal_in_python",
        "temporal": "engine.liveness.properties:list_temporal",
    },
    "engine.liveness.buchi": {"automaton": "engine.liveness.buchi:build_automaton"},
    "engine.liveness.ltl": {
        "alternatives": "engine.liveness.ltl:split_disjuncts",
        "broken": "engine.liveness.ltl:negate",
        "is_done": "engine.liveness.ltl:holds_on_lasso",
    },
    "engine.liveness.patterns": {
        "Shape": "engine.liveness.patterns:ViolationPattern",
        "shape_of": "engine.liveness.patterns:match_pattern",
    },
    "engine.liveness.prefixes": {
        "sizes": "engine.liveness.prefixes:list_prefix_sizes",
        "starts": "engine.liveness.prefixes:choose_roots",
    },
    "engine.liveness.properties": {
        "conditions_of": "engine.liveness.properties:list_predicates",
        "temporal": "engine.liveness.properties:list_temporal",
    },
    "engine.liveness.scc": {"components": "engine.liveness.scc:find_components"},
    "engine.liveness.shortening": {"shorter": "engine.liveness.shortening:shorten_lasso"},
    "engine.liveness.state_graph": {"NOBODY": "engine.liveness.state_graph:UNFAIR"},
}


def resolve(name: str) -> str | None:
    """Return the current path of a moved module, or None if it has not moved."""
    root, *parts = name.split(".")
    if root != "dsmc":
        return None
    for length in range(len(parts), 0, -1):
        if home := MOVED.get(".".join(parts[:length])):
            moved = ".".join((root, home, *parts[length:]))
            return resolve(moved) or moved  # it may have moved again
    return None


class AliasImporter:
    """Imports an old path as the same module object as the current one."""

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        """Claim the old paths whose module exists."""
        home = resolve(name)
        if home is None:
            return None
        from importlib.util import find_spec

        return find_spec(home) and ModuleSpec(name, self, origin=home)  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create a placeholder, which `exec_module` replaces."""

    def exec_module(self, placeholder: ModuleType) -> None:
        """Register the current module under the old name."""
        name = placeholder.__name__
        module = sys.modules[name] = importlib.import_module(str(resolve(name)))
        for old, home in RENAMED.get(module.__name__.removeprefix("dsmc."), {}).items():
            source, _, current = home.partition(":")
            setattr(module, old, getattr(importlib.import_module(f"dsmc.{source}"), current))
        for child, value in list(vars(module).items()):
            # Importing a submodule under its old path would replace a function of the same name.
            loaded = sys.modules.get(resolve(f"{name}.{child}") or "")
            if loaded is not None and loaded is not value:
                sys.modules.setdefault(f"{name}.{child}", loaded)
        if any(f"dsmc.{old}".startswith(f"{name}.") for old in MOVED):
            vars(module).setdefault("__path__", [])  # a package that became a plain module
            vars(module).setdefault(
                "__getattr__", functools.partial(_import_child, module.__name__)
            )


def _import_child(package: str, child: str) -> ModuleType:
    """Serve `from OLD import child`, for which Python looks below the package's current name."""
    for old, home in MOVED.items():
        parent, _, last = f"dsmc.{old}".rpartition(".")
        if last == child and resolve(parent) == package:
            return importlib.import_module(f"dsmc.{home}")
    raise AttributeError(f"module {package!r} has no attribute {child!r}")


def forward(module: str, home: str, *names: str, **others: str) -> Callable[[str], object]:
    """Return a module `__getattr__` that finds the given names in their current home.

    `others` gives the homes of further names.
    """
    homes = dict.fromkeys(names, home) | others

    def find(name: str) -> object:
        if name not in homes:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        return getattr(importlib.import_module(homes[name]), name)

    return find
