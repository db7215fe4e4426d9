"""The observers of guarantees, and the checkers that they call. Each fault lets a violation pass."""

from tests.planted.edits import Edit, Fault, Skip

_TEST = "guarantees/observers/test_clauses_of_observers.py::test_only_the_last_event_violates"

_ANOMALIES = "histories.isolation.anomalies"
_ATTRIBUTION = "histories.observing.attribution"
_AXIOMS = "histories.isolation.axioms"
_CAUSAL = "histories.consistency.causal"
_COMMITMENT = "histories.observing.commitment"
_CYCLES = "histories.observing.database"
_DATABASE = "histories.observing.database"
_DELIVERY = "histories.observing.delivery"
_DEPENDENCIES = "histories.isolation.dependencies"
_DIRECT = "histories.isolation.direct"
_EFFECTS = "histories.observing.effects"
_EXPLANATIONS = "histories.observing.explanations"
_GRAPH = "histories.observing.database"
_LINEARIZABILITY = "histories.observing.linearizability"
_LONG_FORK = "histories.isolation.long_fork"
_OUTCOMES = "histories.observing.outcomes"
_READING = "histories.isolation.reading"
_RECORDED = "histories.observing.recorded"
_RECOVERY = "histories.observing.recovery"
_REPEATS = "histories.observing.saga_repeats"
_REPLICATION = "histories.observing.replication"
_SAGAS = "histories.observing.sagas"
_SEQUENTIAL = "histories.consistency.sequential"
_SESSIONS = "histories.consistency.session_guarantees"
_SINGLE = "histories.isolation.single"
_TRANSACTING = "histories.observing.transacting"
_UNCOMMITTED = "histories.observing.uncommitted"

#: By the case of the test that catches each.
_EDITS: dict[str, Edit | Skip] = {
    "commit: decisions agree": Skip(_COMMITMENT, "_check_agreement", "None"),
    "commit: all have voted": Skip(_COMMITMENT, "AtomicCommit._check_validity", "None"),
    "commit: a veto is final": Edit(_COMMITMENT, "Choice(node, False) not in self.votes", "True"),
    "commit: an abort has a reason": Skip(
        _COMMITMENT, "AtomicCommit._check_non_triviality", "None"
    ),
    "commit: an abort before the last vote": Edit(
        _COMMITMENT, "triviality(_record(state, event))", "triviality(state)"
    ),
    "commit: a decision is final": Skip(_COMMITMENT, "_check_irrevocability", "None"),
    "commit: all decide": Skip(_COMMITMENT, "AtomicCommit.find_omission", "None"),
    "commit: a restarted node decides": Edit(
        _COMMITMENT, "state.crashed - state.recovered", "state.crashed"
    ),
    "no_blocking: a yes voter decides": Edit(_COMMITMENT, "NO_BLOCKING in self._parts", "False"),
    "no_blocking: a later no vote frees nobody": Edit(
        _COMMITMENT, "Choice(node, True) in state.votes", "state.has_voted_yes(node)"
    ),
    "broadcast: no duplicate": Skip(_DELIVERY, "_check_duplication", "None"),
    "broadcast: a message was sent": Skip(_DELIVERY, "_check_creation", "None"),
    "broadcast: it was sent to the node": Edit(
        _DELIVERY, "traffic.excludes(message, log.node)", "False"
    ),
    "broadcast: exactly once has no duplicate": Edit(
        _DELIVERY, "_check_duplication(log, message) or", "None or"
    ),
    "broadcast: exactly once invents nothing": Edit(
        _DELIVERY, "or _check_creation(state, log, message)", "or None"
    ),
    "broadcast: exactly once loses nothing": Edit(
        _DELIVERY, '"uniform", "exactly_once")', '"uniform")'
    ),
    "broadcast: FIFO order": Skip(_DELIVERY, "_check_fifo", "None"),
    "broadcast: a sent message is a cause": Edit(
        _DELIVERY, "(*log.sent, *log.delivered, *log.acted_on)", "log.delivered"
    ),
    "broadcast: a delivered message is a cause": Edit(
        _DELIVERY, "(*log.sent, *log.delivered, *log.acted_on)", "log.sent"
    ),
    "broadcast: causes are transitive": Edit(_DELIVERY, "chains.append((cause, *chain))", "pass"),
    "broadcast: total order": Skip(_DELIVERY, "_check_total_order", "None"),
    "broadcast: no longer cycle": Edit(_DELIVERY, "if is_global and", "if False and"),
    "broadcast: no gap": Skip(_DELIVERY, "_check_prefix", "None"),
    "broadcast: no cycle without a gap": Edit(_DELIVERY, "return gap or", "return gap and"),
    "broadcast: a sent message arrives": Edit(_DELIVERY, "required.update(log.sent)", "pass"),
    "broadcast: a delivered message spreads": Edit(
        _DELIVERY, "required.update(log.delivered)", "pass"
    ),
    "broadcast: a crashed node's delivery counts": Edit(
        _DELIVERY, 'self._guarantee != "reliable"', "False"
    ),
    "broadcast: a restarted node catches up": Edit(
        _DELIVERY, 'has_crashed=event.kind == "crash"', "has_crashed=True"
    ),
    "broadcast: a destination outside the group": Edit(
        _DELIVERY, "sorted(nodes, key=repr)", "self._group"
    ),
    "per_key: each key keeps its order": Edit(_DELIVERY, "dict(state).get", "{}.get"),
    "strong_convergence: equal updates give equal values": Skip(
        _REPLICATION, "StrongConvergence.find_breach", "None"
    ),
    "strong_convergence: forgotten updates do not count": Edit(
        _REPLICATION, "state._replace(applied=others)", "state"
    ),
    "convergent: the last values agree": Edit(_REPLICATION, "one.value != other.value", "False"),
    "convergent: a silent replica has the default": Edit(
        _REPLICATION, "views[0].value != self._default", "False"
    ),
    "convergent: a silent replica misses an update": Edit(
        _REPLICATION, 'event.method == "apply"', "False"
    ),
    "saga: no saga rests half done": Skip(_SAGAS, "AllOrCompensated.find_omission", "None"),
    "saga: no step twice": Edit(_SAGAS, "if step in saga.active:", "if False:"),
    "saga: no step after its compensation": Edit(_SAGAS, "step in saga.undone", "False"),
    "saga: no overtaken step": Edit(_SAGAS, "step in saga.cancelled", "False"),
    "saga: no step after the end": Edit(_SAGAS, "elif saga.has_ended", "elif False"),
    "saga: the newest step is undone first": Skip(_SAGAS, "AllOrCompensated._check_order", "None"),
    "saga: success is final": Edit(_SAGAS, "saga.has_ended and saga.active", "False"),
    "saga: a failed saga is undone": Edit(_SAGAS, "(saga.has_failed or missing)", "missing"),
    "saga: success needs every step": Edit(
        _SAGAS, "(saga.has_failed or missing)", "saga.has_failed"
    ),
    "saga_once: no step twice": Edit(_REPEATS, "and is_performed", "and False"),
    "saga_once: no compensation twice": Edit(_REPEATS, "and is_compensated", "and False"),
    "saga_once: a cancellation compensates": Edit(
        _REPEATS, '("compensate", "cancel")', '("compensate",)'
    ),
    "saga_once: a compensation has a step": Edit(_REPEATS, "not is_performed", "False"),
    "linearizable: a result is legal": Edit(
        _LINEARIZABILITY, "if response in config.done", "if True"
    ),
    "linearizable: a refusal has no effect": Edit(
        _LINEARIZABILITY, "operation.client) is PENDING", "operation.client) or True"
    ),
    "linearizable: an open operation acts once": Edit(
        _LINEARIZABILITY, "operation.client not in already_linearized", "True"
    ),
    "linearizable: an abandoned operation acts once": Edit(
        _LINEARIZABILITY, "config.left[:place] + config.left[place + 1 :]", "config.left"
    ),
    "linearizable: a crash repeats no effect": Edit(
        _LINEARIZABILITY, "answer is not PENDING", "False"
    ),
    "strict: no effect after a timeout": Edit(_LINEARIZABILITY, "self._is_strict or ", ""),
    "strict: no effect after a crash": Edit(_LINEARIZABILITY, "node == crashed", "False"),
    "sessions: a refusal has no effect": Edit(
        _RECORDED, '("begin", "unknown")', '("begin", "unknown", "refused")'
    ),
    "sessions: every read is kept": Edit(
        _RECORDED, "return call.status is Status.OK", "return False"
    ),
    "sessions: a session survives a restart": Edit(
        _RECORDED, "if survives_crashes else", "if False else"
    ),
    "sessions: one order of all operations": Skip(_SEQUENTIAL, "sequential", "Holds()"),
    "sessions: no initial value after a write": Edit(
        _CAUSAL, 'explain_edges(one.seen, "WriteCOInitRead", says, to_read)', "Holds()"
    ),
    "sessions: no overwritten value": Edit(
        _CAUSAL, "after_source = {source}", "after_source = {None}"
    ),
    "sessions: one order of the writes": Skip(_CAUSAL, "_convergent", "_causal(one, budget)"),
    "sessions: one order for a session": Skip(_CAUSAL, "_memory", "_causal(one, budget)"),
    "sessions: PRAM": Skip(_CAUSAL, "_pram", "Holds()"),
    "sessions: read your writes": Skip(_SESSIONS, "_list_own_writes", "None"),
    "sessions: monotonic reads": Skip(_SESSIONS, "_list_earlier_reads", "None"),
    "sessions: a session's later write is newer": Skip(_SESSIONS, "_list_overwrites", "None"),
    "sessions: a later write is newer": Skip(_SESSIONS, "_list_real_time_order", "None"),
    "sessions: monotonic writes": Skip(_SESSIONS, "_list_write_order", "None"),
    "sessions: writes follow reads": Skip(_SESSIONS, "_list_read_dependencies", "None"),
    "isolation: an abort is judged": Edit(
        _TRANSACTING,
        'return event.method in ("commit", "abort")',
        'return event.method == "commit"',
    ),
    "isolation: real time": Edit(_TRANSACTING, "self._timed and tx.status", "False"),
    "isolation: a query misses a row": Edit(_TRANSACTING, "log.find_writers(key, predicate)", "()"),
    "isolation: an older source hides no lost update": Edit(
        _ATTRIBUTION, "name in _OF_ADJACENT_VERSIONS", "False"
    ),
    "isolation: an ambiguous read needs a source": Edit(
        _ATTRIBUTION, "len(chosen) == len(history.reads)", "True"
    ),
    "isolation: a value was written": Skip(_READING, "_Reader._unexplained", "None"),
    "isolation: a transaction sees its own write": Skip(_READING, "_Reader._check_own", "None"),
    "isolation: no intermediate read": Skip(_READING, "_Reader._check_source", "None"),
    "isolation: a read is repeatable": Skip(_READING, "repeats", "[]"),
    "isolation: write dependencies": Skip(_DEPENDENCIES, "_add_chains", "None"),
    "isolation: read dependencies": Edit(_DEPENDENCIES, "seen.writer != INITIAL", "False"),
    "isolation: anti-dependencies": Edit(_DEPENDENCIES, "next_ not in {None, node}", "False"),
    "isolation: session order": Skip(_DEPENDENCIES, "_add_sessions", "None"),
    "isolation: writers of a key do not overlap": Edit(
        _DEPENDENCIES, "if self.conflicts else", "if False else"
    ),
    "isolation: reads are monotonic": Skip(_AXIOMS, "read_committed", "None"),
    "isolation: no fractured read": Skip(_AXIOMS, "read_atomic", "None"),
    "isolation: the causal past is visible": Skip(_AXIOMS, "causal", "None"),
    "isolation: no single anti-dependency": Skip(_SINGLE, "parallel_snapshot", "Holds()"),
    "isolation: no lost update": Skip(_DIRECT, "lost_update", "None"),
    "isolation: no dirty write": Skip(_ANOMALIES, "_dirty_write", "None"),
    "isolation: no read skew": Skip(_ANOMALIES, "_read_skew", "None"),
    "isolation: no write skew": Skip(_ANOMALIES, "_write_skew", "None"),
    "isolation: no long fork": Skip(_LONG_FORK, "long_fork", "None"),
    "uncommitted: the writer commits": Skip(_UNCOMMITTED, "UncommittedReads.find_omission", "None"),
    "uncommitted: a later transaction is another": Edit(
        _UNCOMMITTED, "state = _close(state, client)", "pass"
    ),
    "uncommitted: an aborted write stays uncommitted": Edit(
        _UNCOMMITTED, "write.client != client", "True"
    ),
    "effects: an unfinished writer may count": Edit(
        _EFFECTS, "range(len(unfinished) + 1)", "range(1)"
    ),
    "effects: the rows decide who counts": Skip(_EFFECTS, "EffectObserver._produces_rows", "True"),
    "recovery: all writes or none": Edit(
        _RECOVERY, "if client not in candidate.counted:", "if True:"
    ),
    "recovery: no later write alone": Edit(_RECOVERY, "if is_first or", "if True or"),
    "recovery: no aborted write": Skip(
        _RECOVERY, "_abort", "_close(state, client, state.candidates)"
    ),
    "recovery: a commit is kept": Edit(_RECOVERY, "or is_omitted", "or False"),
    "recovery: a torn commit is lost": Edit(
        _RECOVERY, "rows[write.key] in write.values_since", "True"
    ),
    "outcomes: a shown transaction stays": Skip(_EXPLANATIONS, "Explanation._has_rows", "True"),
    "outcomes: a rollback is final": Skip(_EXPLANATIONS, "_is_interrupted_at", "False"),
    "outcomes: no commit after a rollback": Edit(
        _EXPLANATIONS, "not (is_rolled_back or", "not (False or"
    ),
    "outcomes: a shown transaction does not abort": Edit(
        _EXPLANATIONS, "if tx.outcome is not Outcome.COUNTED:", "if True:"
    ),
    "outcomes: a shown transaction is complete": Skip(
        _EXPLANATIONS, "Explanation._note_shown", "self"
    ),
    "outcomes: the source of a commit counts": Skip(
        _EXPLANATIONS, "Explanation._require_sources", "self"
    ),
    "outcomes: the source of a shown write counts": Edit(
        _EXPLANATIONS, "if lacks_source or", "if False or"
    ),
    "outcomes: sources are transitive": Edit(_EXPLANATIONS, "self.get(source).sources", "()"),
    "outcomes: no read of a rolled-back write": Edit(
        _EXPLANATIONS, "return is_rolled_back or", "return False or"
    ),
    "outcomes: no read of a forgotten write": Edit(
        _EXPLANATIONS, "[reader._replace(has_read_lost_write=True)]", "[reader]"
    ),
    "outcomes: the stores agree": Edit(_OUTCOMES, "recovery.rows | rows", "recovery.rows"),
    "outcomes: a torn commit violates both": Edit(
        _OUTCOMES,
        "is VIOLATED:\n            return VIOLATED",
        "is VIOLATED:\n            alone = state.alone",
    ),
    "database: anti-dependencies": Edit(
        _GRAPH, "self._add_edge(reader, next_writer, item.anti_dependency)", "pass"
    ),
    "database: write dependencies": Edit(
        _GRAPH, "self._add_edge(writer, next_writer, Edge(Kind.WW, item.row))", "pass"
    ),
    "database: read dependencies": Edit(
        _GRAPH, "self._add_edge(writer, readers, Edge(Kind.WR, item.row))", "pass"
    ),
    "database: a search sees an insert": Edit(
        _GRAPH, "self._add_edge(writer, readers, Edge(Kind.EXISTENCE_WR, item.row))", "pass"
    ),
    "database: session order": Edit(
        _GRAPH, "self._add_edge(connection, successors, Edge(Kind.SESSION))", "pass"
    ),
    "database: real time": Edit(_GRAPH, "self._copy_incoming(_NOT_YET_BEGUN, connection)", "pass"),
    "database: an empty search is a read": Skip(_GRAPH, "DependencyGraph.note_absence", "None"),
    "database: a snapshot shows old versions": Skip(
        _DATABASE, "_Tracker._keep_old_versions", "None"
    ),
    "database: a waiter sees a delete": Skip(_DATABASE, "_Tracker._wake_waiters", "{}"),
    "database: no cycle": Skip(_CYCLES, "_AnyCycle.join", "None"),
    "database: no read skew": Skip(_CYCLES, "_SingleAntiDependency.join", "None"),
    "database: reads come from a snapshot": Skip(
        _CYCLES, "_SeparatedAntiDependencies.forbids", "False"
    ),
    "database: no phantom": Skip(_CYCLES, "_Phantom.forbids", "False"),
    "database: no write skew": Skip(_CYCLES, "_WriteSkew.join", "None"),
    "database: no lost update": Skip(_CYCLES, "_LostUpdate.join", "None"),
    "database: a read is repeatable": Skip(_CYCLES, "_NonRepeatableRead._keeps_visible", "False"),
    "database: a read misses several versions": Edit(_CYCLES, "return missed, edge", "return None"),
    "database: no fractured read": Skip(_CYCLES, "_FracturedRead._keeps_visible", "False"),
    "database: the causal past is visible": Skip(
        _CYCLES, "_CausalityViolation._keeps_visible", "False"
    ),
    "database: no long fork": Skip(_CYCLES, "_LongFork.forbids", "False"),
    "database: a search counts as a read": Skip(_CYCLES, "_SearchesAsReads.classify", "edge"),
}

FAULTS = {f"observers, {case}": Fault(f"{_TEST}[{case}]", edit) for case, edit in _EDITS.items()}
FAULTS["observers, refinement: an abstract step fits"] = Fault(
    "properties/refinement/test_refinement.py::test_a_crash_that_only_the_mapping_sees",
    Edit("backends.tracking", "frozenset(reached) or VIOLATED", "frozenset(reached) or states"),
)
FAULTS["observers, refinement: too many states prove nothing"] = Fault(
    "properties/refinement/test_refinement.py::test_too_many_hidden_states_give_unknown",
    Edit("backends.tracking", "return UNDECIDED", "return states"),
)
FAULTS["observers, rows: a doubt at rest proves nothing"] = Fault(
    "guarantees/transactions/test_acid_outcomes.py::test_rows_that_the_observer_cannot_judge_are_unknown",
    Edit("histories.observing.effects", "return UNDECIDED", "return state"),
)

_COMPLETENESS = "histories.observing.completeness"
_READINESS = (
    "guarantees/transactions/test_ready_unknown_and_late_events.py"
    "::test_readiness_follows_its_definition"
)
_MIRRORS = "guarantees/transactions/test_mirrors.py"
_LAG = "guarantees/transactions/test_ready_unknown_and_late_events.py::test_a_mirror_may_only_lag"
FAULTS |= {
    "observers, ready: a commit needs it": Fault(
        _READINESS, Skip(_COMPLETENESS, "Readiness._may_commit", "True")
    ),
    "observers, ready: the named keys are written": Fault(
        _READINESS, Edit(_COMPLETENESS, "promised=promised", "promised=frozenset()")
    ),
    "observers, ready: a write that is read counts": Fault(
        "guarantees/transactions/test_ready_unknown_and_late_events.py"
        "::test_an_overwritten_half_counts_if_it_was_read",
        Skip(_COMPLETENESS, "_read", "state"),
    ),
    "observers, late events: a late write is aborted": Fault(
        "guarantees/transactions/test_ready_unknown_and_late_events.py::test_a_late_write_never_counts",
        Skip("histories.observing.transacting", "TransactionRecorder._write_late", "log"),
    ),
    "observers, mirrors: each keeps what it has shown": Fault(
        _LAG, Edit("histories.observing.mirrors", "views.get(node) is not None", "True")
    ),
    "observers, mirrors: a lag must end": Fault(
        f"{_MIRRORS}::test_a_mirror_must_catch_up[at rest]",
        Edit("histories.observing.mirrors", "lagging |= {node}", "pass"),
    ),
    "observers, mirrors: a busy run must catch up too": Fault(
        f"{_MIRRORS}::test_a_mirror_must_catch_up[busy]",
        Edit("frontend.mirrors", "ProgressForm.NEVER_STUCK", "ProgressForm.QUIESCENT"),
    ),
    "observers, mirrors: durability needs them to catch up too": Fault(
        f"{_MIRRORS}::test_a_stale_mirror_violates_the_guarantee_that_needs_its_lag[durability]",
        Edit("ir.history", 'in ("atomicity", "durability")', '== "atomicity"'),
    ),
    "observers, mirrors: no lag under a bound": Fault(
        f"{_MIRRORS}::test_a_mirror_must_catch_up[bounded]",
        Edit("frontend.mirrors", "program.within != x.TRUE", "False"),
    ),
    "observers, sagas: a saga that has begun must end": Fault(
        "guarantees/sagas/test_saga_begin.py::test_the_definition[at rest]",
        Edit(_SAGAS, "if saga.is_underway:", "if False:"),
    ),
    "observers, sagas: a saga does not begin after its end": Fault(
        "guarantees/sagas/test_saga_begin.py::test_the_definition[repeated after the end]",
        Edit(_SAGAS, "is_underway=not saga.has_ended", "is_underway=True"),
    ),
    "observers, sagas: `begin` forbids a stuck loop": Fault(
        "guarantees/sagas/test_saga_begin.py::test_the_definition[in a loop]",
        Edit("frontend.guarantees", " or find_history(program, promise).is_saga", ""),
    ),
    "observers, sagas: a monitor knows what has begun": Fault(
        "guarantees/sagas/test_saga_begin.py::test_the_monitors_agree[at rest]",
        Edit("reduce.monitors.sagas", "x.negation(read(self._ended, *saga))", "x.FALSE"),
    ),
    "observers, mirrors: the owner decides": Fault(
        _LAG, Edit(_OUTCOMES, "node == recovery.store", "False")
    ),
    "observers, mirrors: a rollback is final": Fault(
        _LAG,
        Edit(
            _OUTCOMES,
            "self._fits_other_stores(state._replace(recovered=frozenset()), recovery)",
            "True",
        ),
    ),
}
