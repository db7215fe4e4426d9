"""Faults in the definition of control flow, and in the warnings about misleading verdicts."""

from __future__ import annotations

from tests.planted.edits import Edit, Fault, Skip

_PATHS = "ir/test_flow.py::test_the_paths_are_those_of_the_executions"
_RACE = (
    "components/databases/test_isolation_pitfalls.py::test_each_spelling_of_a_race_gets_the_warning"
)
_SPELLINGS = "results/warnings/test_pitfall_spellings.py::test_"
_EXAMPLE = "language/errors/test_diagnostics.py::test_the_example_of_a_page_is_refused_and_mended"
_DOUBTS = "results/warnings/test_doubts.py::test_"
_DROPPED = "results/warnings/test_dropped_doubts.py::test_"
_CONFIRMING = "checker.review.hazards.pitfalls"
_LAST_WRITES = "frontend.pitfalls.last_writes"
_SET_ORDER = "checker.review.set_order"
_GROUPING = "language/syntax/test_formula_grouping.py::test_"
_COUNTS = "language/messages/test_message_counts.py::test_"
_REPEATS = "language/messages/test_quorum_diagnostics.py::test_"
_RUN_COUNTS = "frontend.pitfalls.run_counts"
_DEPENDENCES = "frontend.pitfalls.isolation"
_ISOLATION = "frontend.pitfalls.isolation"

#: For each warning, the module and the function without which its example no longer gets it.
_CHECKS = {
    "D804": ("quorums", "check_competition"),
    "D805": ("quorums", "check_subsets"),
    "D885": ("votes", "check_votes"),
    "D886": ("surviving_events", "check_surviving_events"),
    "D887": ("late_sends", "check_sends"),
    "D810": ("liveness", "check_undefined"),
    "D811": ("quorums", "check_repeats"),
    "D812": ("scenarios", "check_partitions"),
    "D841": ("effects", "check_histories"),
    "D842": ("effects", "check_labels"),
    "D844": ("constants", "check_conditions"),
    "D848": ("outages", "check_outages"),
    "D850": ("transactions", "check_transactions"),
    "D851": ("transactions", "_check_instance"),
    "D852": ("threads", "check_sessions"),
    "D853": ("sessions", "check_clients"),
    "D857": ("rollbacks", "check_rollbacks"),
    "D858": ("shared_steps", "check_node_use"),
    "D866": ("rows", "check_missing_rows"),
    "D867": ("databases", "check_direct_writes"),
    "D868": ("rows", "_check_guarantee"),
    "D872": ("isolation", "check_boundaries"),
    "D875": ("stores", "_check_direct_writes"),
    "D876": ("stores", "_check_watches"),
    "D877": ("stores", "_check_version_reads"),
    "D883": ("broadcasts", "_check_group"),
    "D892": ("s3", "_Bucket.check_calls"),
    "D895": ("transactions", "check_failed_transactions"),
}

FAULTS = {
    "flow: a loop runs once": Fault(_PATHS, Edit("ir.flow", "if ended <= at_head:", "if True:")),
    "flow: a `break` ends its path": Fault(
        _PATHS, Edit("ir.flow", "broken | self.test_loop", "self.test_loop")
    ),
    "flow: no path takes `else`": Fault(_PATHS, Edit("ir.flow", "if_true | if_false", "if_true")),
    "flow: a handler starts where its body ends": Fault(
        _PATHS, Edit("ir.flow", "self.follow(handler, thrown)", "self.follow(handler, ended)")
    ),
    "flow: a `try` catches every error": Fault(
        _PATHS, Edit("ir.flow", " and outer.catches(error)", "")
    ),
    "flow: a jump leaves any scope": Fault(_PATHS, Edit("ir.flow", " and outer.name == name", "")),
    "flow: a jump goes to its outermost target": Fault(
        _PATHS, Edit("ir.flow", "max(depths", "min(depths")
    ),
    "flow: a throw undoes nothing": Fault(
        _PATHS, Edit("ir.flow", "self.follow(undo, facts)", "facts")
    ),
    "flow: nothing interrupts": Fault(_PATHS, Edit("ir.flow", "if self._interrupts:", "if False:")),
    "flow: a path that returns is lost": Fault(_PATHS, Edit("ir.flow", " | self._jumped[0]", "")),
    "D871: a test decides no jump": Fault(
        f"{_RACE}[nested exit]", Edit(_DEPENDENCES, " and not _may_jump_out(code)", "")
    ),
    "D871: a test decides no assignment": Fault(
        f"{_RACE}[flag]", Edit(_DEPENDENCES, "sources | find_tested(facts)", "sources")
    ),
    "D871: polling is no wait": Fault(
        f"{_RACE}[polling]", Edit(_DEPENDENCES, " or self.only_polls(code)", "")
    ),
    "D871: a new transaction continues the last": Fault(
        f"{_RACE}[new begin]",
        Edit(_ISOLATION, "_end_transaction(facts, call.database) - ", "facts - "),
    ),
    "D871: a `begin` on one path is enough": Fault(
        f"{_RACE}[optional begin]", Edit(_ISOLATION, " and call.database not in facts", "")
    ),
    "D871: any test validates a value": Fault(
        f"{_RACE}[other test]", Edit(_ISOLATION, "compared if is_copied else retested", "retested")
    ),
    "D871: threads share no variable": Fault(
        f"{_RACE}[other thread]", Edit(_ISOLATION, "map(_make_old, other.stored)", "()")
    ),
    "D865: an open transaction ends with its code": Fault(
        f"{_SPELLINGS}a_commit_ends_only_its_own_path",
        Edit("frontend.pitfalls.recovery", " | still_open", ""),
    ),
    "D865: a transaction is whole between its writes": Fault(
        f"{_DROPPED}a_log_must_cover_every_crash_between_two_writes[optional write-process]",
        Edit(_LAST_WRITES, " - self._before_write", ""),
    ),
    "D865: named rows excuse every half": Fault(
        f"{_DROPPED}rows_do_not_excuse_a_half_that_their_reading_misses[overwritten]",
        Edit("frontend.pitfalls.recovery", "elif can_crash and ", "elif False and "),
    ),
    "D881: the steps of a thread commute": Fault(
        f"{_DROPPED}iterations_commute_only_within_one_step[thread]",
        Edit(_SET_ORDER, " or span in in_threads", ""),
    ),
    "D881: the copy without a crash decides": Fault(
        f"{_DROPPED}iterations_commute_only_within_one_step[crash]",
        Edit(_SET_ORDER, "any(clash(", "all(clash("),
    ),
    "D881: a send records no event": Fault(
        f"{_DROPPED}a_synchronous_handler_records_the_order_of_a_loop",
        Edit(_SET_ORDER, " | s.Send | s.Broadcast", ""),
    ),
    "doubts: an unreachable goal is not compared": Fault(
        f"{_DROPPED}that_no_run_exists_may_rely_on_the_order",
        Edit("checker.review.hazards.examination", "relies_on_all_runs([result])", "False"),
    ),
    "D853: every operation joins the common session": Fault(
        f"{_DROPPED}an_overlap_hides_no_later_operation",
        Edit("frontend.pitfalls.sessions", "(x.TRUE, x.FALSE)", "(x.TRUE,)"),
    ),
    "D853: one role has a common session": Fault(
        f"{_DROPPED}a_violation_may_need_the_sessions_of_two_roles",
        Edit("frontend.pitfalls.sessions", "in program.roles\n", "in program.roles[:1]\n"),
    ),
    "D806: one `start` is deferred": Fault(
        f"{_DROPPED}a_violation_may_need_faults_in_two_starts",
        Edit("frontend.pitfalls.faults", "frozenset(suspects)", "frozenset(list(suspects)[:1])"),
    ),
    "D806: a run without faults hides one with a crash": Fault(
        f"{_DROPPED}a_run_without_faults_hides_no_crash_before_start",
        Edit(_CONFIRMING, " or is_about_progress(result.prop)", ""),
    ),
    "D881: a loop reads its set one step early": Fault(
        f"{_DROPPED}other_code_may_fill_a_set_just_before_its_loop",
        Edit(_SET_ORDER, "left.type, elements).at(loop.span)", "left.type, elements)"),
    ),
    "D865: a loop reads its keys one step early": Fault(
        f"{_DROPPED}other_code_may_add_a_key_just_before_the_writes",
        Edit("frontend.pitfalls.last_writes", "loop.domain).at(loop.span)", "loop.domain)"),
    ),
    "D865: a named session has no last write": Fault(
        f"{_DROPPED}a_fixed_session_shows_its_last_write[cleared before the commit]",
        Edit(_LAST_WRITES, " and not self._has_fixed_session", ""),
    ),
    "D865: named rows excuse a half in a fixed session": Fault(
        f"{_DROPPED}rows_do_not_excuse_a_half_in_a_fixed_session[late undo]",
        Skip(_LAST_WRITES, "has_one_session", "False"),
    ),
    "doubts: each kind is tried alone": Fault(
        f"{_DROPPED}a_violation_may_need_two_kinds_of_doubt[both]",
        Edit(_CONFIRMING, "range(2, len(kinds) + 1)", "range(0)"),
    ),
    "D811: one kind of repeat is discarded at a time": Fault(
        f"{_DROPPED}a_violation_may_need_two_kinds_of_repeat_to_be_discarded",
        Edit("frontend.pitfalls.quorums", "if len(kinds) > 1:", "if False:"),
    ),
    "D811: a sample without a repeat refutes it": Fault(
        f"{_DROPPED}a_sample_without_a_repeat_clears_no_quorum",
        Edit(
            _CONFIRMING,
            "if suspect.safe_form:\n            return True",
            "if suspect.safe_form:\n            return suspect.likely",
        ),
    ),
    "doubts: an error lets a check pass": Fault(
        f"{_DOUBTS}no_command_passes[check]",
        Edit("base.diagnostics", " if not found.is_warning", " if False"),
    ),
    "doubts: the cache ignores that an `allow` is gone": Fault(
        f"{_DOUBTS}the_cache_keeps_no_acceptance",
        Edit("checker.review.hazards.examination", "(verdicts, unaccepted, ", "(verdicts, "),
    ),
    "doubts: a sample without the situation refutes it": Fault(
        f"{_DOUBTS}a_search_finds_what_the_sample_misses[D805]",
        Edit("checker.review.hazards.pitfalls", "if has_seen_all or ", "if True or "),
    ),
    "doubts: a safe form forgets its violated reading": Fault(
        "guarantees/test_shared_readings.py::test_a_safe_form_is_searched_with_its_readings",
        Edit("checker.review.hazards.searches", "if is_violated or all(", "if True or all("),
    ),
    "D887: a guarantee that shares the search holds": Fault(
        "guarantees/test_shared_readings.py::test_the_main_search_refutes_a_late_send",
        Edit(
            "checker.review.hazards.pitfalls",
            "if witness.refuted_by in searches.proved:",
            "if witness.refuted_by:",
        ),
    ),
    "D811: a loop sends once": Fault(
        f"{_COUNTS}a_bound_is_exact[loop]", Edit(_RUN_COUNTS, "elif any(inner):", "elif False:")
    ),
    "D811: the network copies nothing": Fault(
        f"{_COUNTS}a_bound_is_exact[duplicate]",
        Edit(_RUN_COUNTS, "if self._faults <= _KEEPING_MESSAGES:", "if True:"),
    ),
    "D811: a flag is never reset": Fault(
        f"{_COUNTS}a_bound_is_exact[flag that is reset]",
        Edit(_RUN_COUNTS, "if all(_falsifies(", "if any(_falsifies("),
    ),
    "D811: a restart keeps a flag": Fault(
        f"{_COUNTS}a_bound_is_exact[flag and restart]",
        Edit(_RUN_COUNTS, "if role in self._restarting or not", "if not"),
    ),
    "D811: a quorum survives a restart": Fault(
        f"{_REPEATS}a_repeat_stays_suspect[restart]",
        Edit("frontend.pitfalls.saved_repeats", "code.role in list_restarting(program) or ", ""),
    ),
    "D811: two quorums are one": Fault(
        f"{_REPEATS}a_repeat_stays_suspect[two quorums]",
        Edit("frontend.pitfalls.saved_repeats", "kind, counts) > 1", "kind, counts) > 2"),
    ),
    "D806: a mutable local is constant": Fault(
        f"{_SPELLINGS}two_sends_on_one_path_of_start",
        Edit("frontend.pitfalls.faults", " | mutable_locals", ""),
    ),
    "D819: a `require` tests nothing": Fault(
        f"{_SPELLINGS}any_test_can_discard_a_late_reply",
        Edit("frontend.pitfalls.sagas", " | s.Require(condition)", ""),
    ),
    "D884: branches never follow each other": Fault(
        f"{_SPELLINGS}a_side_channel_may_stand_before_the_event",
        Edit("frontend.pitfalls.broadcasts", "later | at_end", "later"),
    ),
    "D804: a call has one value": Fault(
        f"{_SPELLINGS}any_receiver_can_compete_with_a_quorum",
        Edit("frontend.pitfalls.values", "if _has_varying_call(condition)", "if False"),
    ),
    "D804: the guards of two quorums keep them apart": Fault(
        "language/messages/test_quorum_diagnostics.py::test_a_quorum_that_can_miss_a_message_is_reported",
        Edit(
            "frontend.pitfalls.quorums",
            "if isinstance(rival, _Quorum):",
            "if False:",
        ),
    ),
    "D851: no event follows a commit": Fault(
        "guarantees/sagas/test_saga_late_events.py::test_an_event_that_stands_for_the_rows_is_reported",
        Skip("frontend.pitfalls.late_steps", "_LateEvents._note_event", "facts"),
    ),
    "D111: an operator may precede the quantifier": Fault(
        f"{_GROUPING}the_error_shows_both_readings",
        Edit("frontend.syntax.grouping", "set() if construct in self._operands else ", ""),
    ),
    "D111: every operand has a value": Fault(
        f"{_GROUPING}the_groupings_differ_if_an_earlier_operand_may_be_undefined",
        Skip("frontend.typecheck.expressions.regrouping", "refuse_undefined_operand"),
    ),
    "D827: a reply answers any handler": Fault(
        f"{_SPELLINGS}a_reply_belongs_to_its_own_handler",
        Edit(
            "frontend.pitfalls.quorums",
            "return _may_send_to_self(code, request.kind, followed | {kind})",
            "return True",
        ),
    ),
}
FAULTS |= {
    f"{code}: the check finds nothing": Fault(
        f"{_EXAMPLE}[{code}]", Skip(f"frontend.pitfalls.{module}", function, "[]")
    )
    for code, (module, function) in _CHECKS.items()
}
