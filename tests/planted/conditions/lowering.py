"""Faults in the lowering passes. Each changes the verdict of the small spec that its pass has."""

from __future__ import annotations

from tests.planted.edits import Edit, Fault, Skip

_TEST = "language/lowering/test_verdicts_of_passes.py::test_verdict"

#: Each name begins with that of a pass. The modules are relative to `dsmc.frontend.lower`.
_EDITS: dict[str, Edit | Skip] = {
    "locate_servers: two servers count as one": Edit("servers", ">= 2:", "> 2:"),
    "note_recorders: dead code makes no member": Edit(
        "recorders", "set(program.recorders)", "set()"
    ),
    "fail: a lost reply has no effect": Skip("faults.fail", "_without_result", "()"),
    "procs: `return` also ends the caller": Skip("procs", "redirect_returns", "block"),
    "requests: there are no servers": Edit(
        "requests", "property, topology.servers", "property, ()"
    ),
    "record_late_events: a late request records nothing": Edit(
        "late_events", "return statement, requests.save(slot)", "return (statement,)"
    ),
    "transactions: a commit drops the deferred effects": Edit(
        "transactions",
        "mark.kind == Transact.COMMIT:\n            name",
        "False:\n            name",
    ),
    "jumps: a step goes on after `return`": Edit(
        "procs", "return (s.Leave().at(statement.span),)", "return ()"
    ),
    "roles: a request is work": Edit("roles", "else Kind.REQUEST", "else Kind.ACTION"),
    "quorums: one more sender is needed": Edit(
        "quorums", "Op.GE, self.number", "Op.GT, self.number"
    ),
    "deviations: a mutated step obeys its guard": Edit(
        "faults.deviations", "x.negation(code.guard)", "code.guard"
    ),
    "deadlines: the guard is tested with the wrong sign": Edit(
        "deadlines", "apply(Op.NOT, due)", "due"
    ),
    "processes: a thread is strongly fair": Edit(
        "processes", "Fairness.WEAK if origin", "Fairness.STRONG if origin"
    ),
    "detach_shared_steps: every step needs a node": Skip("shared_steps", "_needs_node"),
    "schedule: nothing waits for `on start`": Edit("scheduling", "x.negation(pending)", "x.TRUE"),
    "pause: a paused node meets its deadlines": Edit(
        "faults.pause", "x.negation(is_paused)", "x.TRUE"
    ),
    "detectors: no running node is suspected": Edit("detectors", "conj(unstable, up)", "x.FALSE"),
    "crash: no step is interrupted": Skip("faults.crash", "_Fault.is_whole"),
    "signatures: a Byzantine node signs nothing": Edit(
        "signatures", "(sign_everything(node), statement)", "(statement,)"
    ),
    "slow: a slow node stays fair": Edit(
        "faults.slow", "elif step.origin.kind.is_work:", "elif False:"
    ),
    "clocks: `drift` leaves them synchronised": Edit(
        "clocks", "clock.drifting(fault.limit)", "clock"
    ),
    "partition: each one heals": Skip("faults.partition", "must_heal"),
    "histories: no observer sees an event": Edit(
        "histories", "return self._event(statement)", "return ()"
    ),
    "network: a message crosses a partition": Edit("network.unordered", "conj(passes, ", "conj("),
    "limit_slow_timeouts: every call is only slow": Skip(
        "slow_calls", "_SlownessTests._can_be_answered", "x.TRUE"
    ),
    "note_serve_waits: no statement blocks": Skip(
        "serve_waits", "_WaitAnalysis._never_blocks", "True"
    ),
    "record_faults: no fault is recorded": Skip("faults.occurred", "_record", "action"),
    "slow_receivers: the sender stays fair": Edit(
        "faults.slow", "elif action.origin.kind.is_work:", "elif False:"
    ),
    "component_faults: a line must name its instance": Edit(
        "faults.components", 'in ("", instance)', "== instance"
    ),
    "lose: `lossy` has no effect": Edit("faults.channel", "if decl.lossy:", "if False:"),
    "omit: the budget counts messages": Edit(
        "faults.omit", "disj(omits, budget.left)", "budget.left"
    ),
    "corrupt: every field must change": Edit(
        "faults.corrupt",
        "s.Require(other)",
        "*(s.Require(apply(Op.NE, *pair)) for pair in zip(was, said))",
    ),
    "duplicate: no copy is added": Edit("faults.channel", " message.with_copy())", ")"),
    "reorder: the second message cannot overtake": Edit(
        "faults.channel", "message.place, x.number(0)", "message.place, x.number(1)"
    ),
    "delay: a late message keeps its bound": Edit(
        "faults.channel", "default(remaining.type)", "remaining"
    ),
    "outages: two nodes are never both interrupted": Edit(
        "faults.outage", "roles.values()) < 2", "roles.values()) < 3"
    ),
    "stagger_outages: time passes within an outage": Skip(
        "faults.staggered", "_needs_time", "False"
    ),
    "suspend_properties: an invariant sees half an outage": Skip(
        "faults.staggered", "suspend_properties", "program"
    ),
    "flip_once: two flips cancel out": Skip("flips", "_flip_from_saved_value", "body"),
    "cascade: a node's load is what it has sent": Edit(
        "faults.cascade", "_sender, receiver, *_", "receiver, *_"
    ),
    "timers: a ghost timer drifts too": Edit(
        "timers", " and variable.storage is not Storage.GHOST", ""
    ),
    "excuses: every step is one": Skip("faults.excuses", "_is_excuse"),
    "in_flight: `old` reads the present messages": Edit(
        "in_flight", "if is_inside_old:", "if False:"
    ),
    "specialise: a new value changes no earlier result": Skip(
        "specialise", "_Code.is_outdated", "self.assumed is None"
    ),
    "scratch: a local outlives its step": Edit("scratch", "(*body, *resets)", "body"),
    "enabled: a `require` reads the old state": Skip("enabled", "Precondition._bind", "then"),
    "unforce_faults: a throw is work": Edit("faults.unforced", "(emits or may_be_forced)", "emits"),
    "share_fairness: each handler has its own": Skip("fairness", "_join_handlers", "program"),
    "detect_standstill: no state is remembered": Edit("standstill", "((), remember)", "((),)"),
    "drain_backlogs: no backlog runs out": Skip("backlogs", "_mark_drain", "action"),
    "cap_copies: a full entry has exactly K copies": Edit(
        "network.capping", "_take(write, is_full, accounting)", "write"
    ),
    "limit_load: a channel at the limit is over it": Edit(
        "network.capping", "Op.GT, _length(read(variable))", "Op.GE, _length(read(variable))"
    ),
    "simplified: no property reads a message of `start`": Edit(
        "simplify", " if not channel.observed", ""
    ),
    "emits: no argument can fail": Edit("emits", "errors(mark.args,", "errors((),"),
    "refinements: an unassigned variable may change": Edit(
        "refinements", "conj(unchanged, ", "conj("
    ),
    "count_merges: the bit keeps its value": Edit("merged_sends", "x.negation(_BEFORE)", "_BEFORE"),
}


def _build_fault(name: str, edit: Edit | Skip) -> Fault:
    lowering_pass, _, _ = name.partition(":")
    return Fault(f"{_TEST}[{lowering_pass}]", edit._replace(module=f"frontend.lower.{edit.module}"))


FAULTS = {f"lowering: {name}": _build_fault(name, edit) for name, edit in _EDITS.items()}
FAULTS["lowering: note_features: a program has none"] = Fault(
    f"{_TEST}[note_features]",
    Edit("ir.features", "features=list_features(program)", "features=frozenset()"),
)
