"""The monitors that replace the observers of guarantees."""

from tests.planted.edits import Edit, Fault, Skip

_NOTICED = "guarantees/observers/test_monitor_checks.py::test_the_violation_is_noticed"
_TEST = "guarantees/observers/test_monitor_checks.py::test_"
_SEQUENTIAL = (
    "guarantees/observers/test_monitor_checks.py"
    "::test_a_session_without_a_thread_of_its_own_is_not_sequential"
)

_BROADCAST = "reduce.monitors.broadcast"
_COMMITMENT = "reduce.monitors.commitment"
_DEPENDENCIES = "reduce.monitors.dependencies"
_EFFECTS = "histories.observing.effect_monitor"
_MONITOR = "reduce.monitors.monitor"
_OUTCOMES = "histories.observing.outcome_monitors"
_REPLICAS = "reduce.monitors.replicas"
_REWRITE = "reduce.monitors.rewrite"
_SAGAS = "reduce.monitors.sagas"
_SESSIONS = "reduce.monitors.sessions"
_TRANSACTIONS = "reduce.monitors.transactions"
_STRICTER = (
    "guarantees/test_stricter_forms.py::test_only_a_broken_design_gets_a_line_that_exposes_it"
)
_OF_EFFECTS = "guarantees/transactions/test_effect_monitor.py::test_"
_EXACT = f"{_OF_EFFECTS}the_alarm_rings_exactly_for_a_violation"
_OF_OUTCOMES = "guarantees/transactions/test_outcome_monitors.py::test_"

FAULTS = {
    "monitors: every run has outcomes": Fault(
        f"{_OF_OUTCOMES}a_vanished_transaction_rings_the_alarm",
        Skip(_OUTCOMES, "PromptMonitor._is_violated", "False"),
    ),
    "monitors: no shown transaction aborts": Fault(
        f"{_OF_OUTCOMES}a_single_store_rings_where_recoveries_must_be_compared",
        Edit(_OUTCOMES, "owner == node", "False"),
    ),
    "monitors: a store runs no transaction": Fault(
        f"{_OF_OUTCOMES}a_single_store_rings_where_recoveries_must_be_compared",
        Edit(_OUTCOMES, "node in state.nodes", "False"),
    ),
    "monitors: a serial order explains every read": Fault(
        f"{_EXACT}[stale read]", Edit(_EFFECTS, "visible[key] != value", "False")
    ),
    "monitors: no write comes too late for its place": Fault(
        f"{_EXACT}[write skew]", Edit(_EFFECTS, "key in place.touched", "False")
    ),
    "monitors: only reads keep a key from earlier writers": Fault(
        f"{_OF_EFFECTS}two_blind_writes_leave_one_order",
        Edit(_EFFECTS, "writer.touched | {key}", "writer.touched"),
    ),
    "monitors: merged places forget their reads": Fault(
        f"{_EXACT}[two ended neighbours]",
        Edit(_EFFECTS, "previous.touched | place.touched", "previous.touched"),
    ),
    "monitors: any guess fits a commit or an abort": Fault(
        f"{_EXACT}[committed reader]", Edit(_EFFECTS, "(client in guess.counted) == counts", "True")
    ),
    "monitors: keys are serialized one by one": Fault(
        f"{_EXACT}[write skew]", Edit(_EFFECTS, "guarantee == NO_LOST_EFFECT", "True")
    ),
    "monitors: any guess explains the rows": Fault(
        f"{_EXACT}[lost update]", Edit(_EFFECTS, "event.value <= _list_rows(guess)", "True")
    ),
    "monitors: no event of a transaction is misplaced": Fault(
        f"{_OF_EFFECTS}too_many_running_transactions_raise_the_alarm_at_the_next_recovery",
        Edit(_EFFECTS, "reject_out_of_turn(event, is_open=client in state.running)", "pass"),
    ),
    "monitors: every history is well-formed": Fault(
        f"{_NOTICED}[sent twice]", Skip(_MONITOR, "Monitor.reject_if", "when(x.FALSE)")
    ),
    "monitors: no transaction reads by a predicate": Fault(
        f"{_TEST}a_predicate_read_has_no_monitor", Edit(_TRANSACTIONS, "not has_predicates", "True")
    ),
    "monitors: the weakest level implies the guarantee": Fault(
        f"{_NOTICED}[lost update]", Skip(_TRANSACTIONS, "choose_level", "levels[0]")
    ),
    "monitors: the object is built in": Fault(
        f"{_TEST}only_built_in_objects_and_isolation_levels_have_monitors",
        Edit(_REWRITE, "observer.history.definition is not None", "False"),
    ),
    "monitors: no guarantee is about recoveries": Fault(
        f"{_TEST}only_built_in_objects_and_isolation_levels_have_monitors",
        Edit(_TRANSACTIONS, "not can_check(observer.promise.guarantee)", "False"),
    ),
    "monitors: a store is one register": Fault(
        f"{_TEST}a_guarantee_of_one_register_is_not_checked_key_by_key",
        Edit(_SESSIONS, 'if observer.history.object == "register":', "if True:"),
    ),
    "monitors: only processes record events": Fault(
        f"{_SEQUENTIAL}[no process]", Skip(_REWRITE, "is_sequential")
    ),
    "monitors: one process records the events": Fault(
        f"{_SEQUENTIAL}[two processes]", Edit(_REWRITE, "len(processes) == 1", "True")
    ),
    "monitors: a node records its own events": Fault(
        f"{_SEQUENTIAL}[another node]", Skip(_REWRITE, "_is_own_event")
    ),
    "monitors: no early event changes real-time order": Fault(
        f"{_TEST}real_time_order_forbids_early_events",
        Edit(_DEPENDENCIES, "not self._has_real_time", "True"),
    ),
    "monitors: a delivered message was sent": Fault(
        f"{_NOTICED}[never sent]", Edit(_BROADCAST, "x.negation(was_sent)", "x.FALSE")
    ),
    "monitors: no predecessor is skipped": Fault(
        f"{_NOTICED}[overtaken]", Skip(_BROADCAST, "BroadcastMonitor._skips_predecessor", "x.FALSE")
    ),
    "monitors: a delivery causes no send": Fault(
        f"{_NOTICED}[cause]", Edit(_BROADCAST, 'if "causal" in self.checks:', "if False:")
    ),
    "monitors: a sender has delivered all causes": Fault(
        f"{_NOTICED}[indirect cause]",
        Edit(
            _BROADCAST,
            "code.append(self._inherit_predecessors(self._predecessors, causes, message))",
            "pass",
        ),
    ),
    "monitors: the place of a message can be forgotten": Fault(
        f"{_NOTICED}[opposite orders]", Skip(_BROADCAST, "BroadcastMonitor._is_pending", "x.FALSE")
    ),
    "monitors: deliveries are prefixes of each other": Fault(
        f"{_NOTICED}[no prefix]", Skip(_BROADCAST, "BroadcastMonitor._diverges", "x.FALSE")
    ),
    "monitors: the orders of nodes have no cycle": Fault(
        f"{_NOTICED}[cycle of three]",
        Skip(_BROADCAST, "BroadcastMonitor._check_global_order", "()"),
    ),
    "monitors: only destinations deliver": Fault(
        f"{_NOTICED}[stray delivery]", Edit(_BROADCAST, 'checks.add("sent")', "pass")
    ),
    "monitors: every message is delivered": Fault(
        f"{_NOTICED}[undelivered]", Skip(_BROADCAST, "BroadcastMonitor._lags_behind", "x.FALSE")
    ),
    "monitors: a crashed node obliges no other": Fault(
        f"{_TEST}a_delivery_by_a_crashed_node_obliges_the_others",
        Edit(_BROADCAST, 'if "uniform" in self.checks:', "if False:"),
    ),
    "monitors: decisions agree": Fault(
        f"{_NOTICED}[disagreement]", Edit(_COMMITMENT, "alarm_if(disagrees)", "alarm_if(x.FALSE)")
    ),
    "monitors: all have voted yes": Fault(
        f"{_NOTICED}[missing vote]", Skip(_COMMITMENT, "CommitMonitor._all_voted_yes", "x.TRUE")
    ),
    "monitors: an abort has a reason": Fault(
        f"{_NOTICED}[needless abort]",
        Edit(_COMMITMENT, "conj(has_aborted, is_needless)", "x.FALSE"),
    ),
    "monitors: all have decided": Fault(
        f"{_NOTICED}[undecided]", Skip(_COMMITMENT, "CommitMonitor.is_unfinished", "x.FALSE")
    ),
    "monitors: no node votes yes": Fault(
        f"{_NOTICED}[blocked]", Edit(_COMMITMENT, "(when(is_yes, approve),)", "()")
    ),
    "monitors: the number of a step is small": Fault(
        f"{_NOTICED}[large steps]",
        Edit(_SAGAS, "x.equal(step, number)", "x.equal(step, x.number(0))"),
    ),
    "monitors: a saga has all its steps": Fault(
        f"{_NOTICED}[missing step]", Skip(_SAGAS, "_has_all_steps", "x.TRUE")
    ),
    "monitors: no step takes effect twice": Fault(
        f"{_NOTICED}[repeated step]", Edit(_SAGAS, "disj(is_in_effect, is_late,", "disj(is_late,")
    ),
    "monitors: the latest step is compensated": Fault(
        f"{_NOTICED}[wrong compensation]",
        Edit(_SAGAS, "conj(is_in_effect, is_out_of_order)", "x.FALSE"),
    ),
    "monitors: no effect is late": Fault(
        f"{_NOTICED}[late effect]", Edit(_SAGAS, "disj(is_compensated, has_ended)", "x.FALSE")
    ),
    "monitors: no success is undone": Fault(
        f"{_NOTICED}[undone success]",
        Edit(_SAGAS, "conj(has_ended, is_nonempty(in_effect))", "x.FALSE"),
    ),
    "monitors: no saga ends with partial effects": Fault(
        f"{_NOTICED}[partial effects]", Skip(_SAGAS, "SagaMonitor._is_partial", "x.FALSE")
    ),
    "monitors: no effect is left over": Fault(
        f"{_NOTICED}[open effects]", Skip(_SAGAS, "SagaMonitor.is_unfinished", "x.FALSE")
    ),
    "monitors: no step is repeated": Fault(
        f"{_NOTICED}[step not exactly once]",
        Edit(_SAGAS, "is_subset(this_step, read(self._performed, *saga))", "x.FALSE"),
    ),
    "monitors: every compensation has its step": Fault(
        f"{_STRICTER}[empty refund-False]", Edit(_SAGAS, "x.negation(is_in_effect)", "x.FALSE")
    ),
    "monitors: no session survives a restart": Fault(
        f"{_STRICTER}[lost session-False]",
        Edit(_SESSIONS, "RECOVERED in observer.promise.words", "False"),
    ),
    "monitors: real time orders no writes": Fault(
        f"{_STRICTER}[skewed clock-False]",
        Edit(_SESSIONS, "REAL_TIME in observer.promise.words", "False"),
    ),
    "monitors: replicas show the same value": Fault(
        f"{_NOTICED}[divergence]", Edit(_REPLICAS, "differs(other_value, shown)", "x.FALSE")
    ),
    "monitors: no replica is silent": Fault(
        f"{_NOTICED}[silent replica]", Edit(_REPLICAS, "is_nonempty(read(self._silent))", "x.FALSE")
    ),
    "monitors: no replica can match the sample": Fault(
        f"{_NOTICED}[same updates]", Edit(_REPLICAS, "unless(is_useful,", "unless(x.FALSE,")
    ),
    "monitors: no replica forgets": Fault(
        f"{_NOTICED}[forgotten updates]", Edit(_REPLICAS, "if can_forget:", "if False:")
    ),
    "monitors: a value identifies its write": Fault(
        f"{_TEST}a_monitor_rings_when_it_loses_track[value]",
        Edit(_SESSIONS, "disj(is_initial, is_repeated)", "x.FALSE"),
    ),
    "monitors: a value that is read was written": Fault(
        f"{_NOTICED}[unwritten value]", Edit(_SESSIONS, "x.negation(was_written)", "x.FALSE")
    ),
    "monitors: the initial value may be read": Fault(
        f"{_NOTICED}[initial value]", Edit(_SESSIONS, "alarm_if(knows_write)", "alarm_if(x.FALSE)")
    ),
    "monitors: a read of `none` is right": Fault(
        f"{_NOTICED}[no value]", Edit(_SESSIONS, "alarm_if(x.TRUE)", "alarm_if(x.FALSE)")
    ),
    "monitors: no read is stale": Fault(
        f"{_NOTICED}[stale value]", Edit(_SESSIONS, "alarm_if(is_stale)", "alarm_if(x.FALSE)")
    ),
    "monitors: no known write overwrites the one read": Fault(
        f"{_NOTICED}[overwritten value]",
        Edit(_SESSIONS, "alarm_if(is_overwritten)", "alarm_if(x.FALSE)"),
    ),
    "monitors: sessions see one order": Fault(
        f"{_NOTICED}[two orders]", Skip(_SESSIONS, "SessionMonitor._order_after", "()")
    ),
    "monitors: a transaction reads its own write": Fault(
        f"{_NOTICED}[own write]", Edit(_TRANSACTIONS, "differs(own_write, value)", "x.FALSE")
    ),
    "monitors: a read is current or from the snapshot": Fault(
        f"{_NOTICED}[no version]",
        Edit(_TRANSACTIONS, "disj(is_ambiguous, is_unexplained)", "is_ambiguous"),
    ),
    "monitors: no aborted write has the initial value": Fault(
        f"{_TEST}a_monitor_rings_when_it_loses_track[aborted twin]",
        Skip(_TRANSACTIONS, "TransactionMonitor._withdraw", "()"),
    ),
    "monitors: a commit has no conflict": Fault(
        f"{_NOTICED}[lost update]", Edit(_TRANSACTIONS, "is_empty(conflicts)", "x.TRUE")
    ),
    "monitors: all reads are from the snapshot": Fault(
        f"{_NOTICED}[read skew]", Edit(_TRANSACTIONS, "x.negation(is_in_snapshot)", "x.FALSE")
    ),
    "monitors: writers of a key do not overlap": Fault(
        f"{_NOTICED}[overlap]", Edit(_TRANSACTIONS, "when(has_written_key,", "when(x.FALSE,")
    ),
    "monitors: no open write has the value read": Fault(
        f"{_TEST}a_monitor_rings_when_it_loses_track[dirty twin]",
        Edit(_TRANSACTIONS, "when(may_be_dirty,", "when(x.FALSE,"),
    ),
    "monitors: no other writer can commit": Fault(
        f"{_TEST}a_monitor_rings_when_it_loses_track[dirty twin]",
        Skip(_TRANSACTIONS, "TransactionMonitor._may_commit", "x.FALSE"),
    ),
    "monitors: a doomed transaction never commits": Fault(
        f"{_NOTICED}[doomed writer]",
        Edit(_TRANSACTIONS, "disj(read(self._doomed, *client), fits_nowhere)", "fits_nowhere"),
    ),
    "monitors: no newer version has the value read": Fault(
        f"{_TEST}a_monitor_rings_when_it_loses_track[newer twin]",
        Edit(_TRANSACTIONS, "when(repeats_snapshot,", "when(x.FALSE,"),
    ),
    "monitors: the graph's transactions read their own writes": Fault(
        f"{_NOTICED}[graph own write]", Edit(_DEPENDENCIES, "differs(own_write, value)", "x.FALSE")
    ),
    "monitors: each read has a writer": Fault(
        f"{_NOTICED}[graph no version]", Edit(_DEPENDENCIES, "is_empty(writers)", "x.FALSE")
    ),
    "monitors: a withdrawn version was not read": Fault(
        f"{_NOTICED}[graph aborted]", Edit(_DEPENDENCIES, "when(has_read_it,", "when(x.FALSE,")
    ),
    "monitors: only committed transactions count": Fault(
        f"{_NOTICED}[graph uncommitted]",
        Skip(_DEPENDENCIES, "DependencyMonitor._add_sources", "readers"),
    ),
    "monitors: a value identifies its version": Fault(
        f"{_TEST}a_monitor_rings_when_it_loses_track[graph twin]",
        Edit(_DEPENDENCIES, "disj(is_initial, is_repeated)", "x.FALSE"),
    ),
    "monitors: the graph has no cycle": Fault(
        f"{_NOTICED}[graph overlap]", Skip(_DEPENDENCIES, "DependencyMonitor._has_cycle", "x.FALSE")
    ),
    "monitors: there is no anti-dependency": Fault(
        f"{_NOTICED}[graph lost update]",
        Skip(_DEPENDENCIES, "DependencyMonitor._misses", "x.FALSE"),
    ),
    "monitors: no read is fractured": Fault(
        f"{_NOTICED}[graph fracture]",
        Skip(_DEPENDENCIES, "DependencyMonitor._is_fractured", "x.FALSE"),
    ),
    "monitors: each transaction has a slot": Fault(
        f"{_NOTICED}[graph full]", Edit(_DEPENDENCIES, "read(self._is_full)", "x.FALSE")
    ),
    "monitors: session order adds no edge": Fault(
        f"{_NOTICED}[graph session]",
        Skip(_DEPENDENCIES, "DependencyMonitor._is_in_session_order", "x.FALSE"),
    ),
    "monitors: real time adds no edge": Fault(
        f"{_NOTICED}[graph real time]", Edit(_DEPENDENCIES, "checks.add(_REAL_TIME)", "pass")
    ),
}
