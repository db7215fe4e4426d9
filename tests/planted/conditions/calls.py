"""One fault for each condition of the reductions, abstractions and budget of remote calls."""

from tests.planted.edits import Edit, Fault, Skip

_REPLIES = "reduce/messages/test_late_replies.py::test_"
_OTHERS = f"{_REPLIES}messages_that_others_use_are_neither_discarded_nor_merged"
_LOOPS = "components/calls/test_endless_calls.py::test_"
_BUDGET = "components/calls/test_slow_timeouts.py::test_"
_LATE = "reduce.protocol.late_replies"
_PRIVATE = "frontend.lower.analyses.remote_calls"
_SLOW = "frontend.lower.slow_calls"

FAULTS = {
    "remote calls: no other code uses the messages": Fault(
        f"{_OTHERS}[handler]", Edit(_PRIVATE, "instance.is_private and ", "")
    ),
    "remote calls: no property reads the messages": Fault(
        f"{_OTHERS}[property]", Edit(_PRIVATE, "observed.isdisjoint({requests, replies})", "True")
    ),
    "remote calls: no fault interferes": Fault(
        f"{_OTHERS}[fault]", Edit(_PRIVATE, "f.name in _INTERFERING", "False")
    ),
    "remote calls: there is no delay bound": Fault(
        f"{_OTHERS}[delay]", Edit(_PRIVATE, "not has_delay", "True")
    ),
    "remote calls: the number of a late reply is not shared": Fault(
        f"{_REPLIES}the_states_differ_only_in_their_replies[exceeded]",
        Edit(_LATE, "conj(is_unique, ", "conj("),
    ),
    "remote calls: the pending numbers are exact": Fault(
        f"{_REPLIES}the_pending_numbers_must_be_exact", Skip(_LATE, "_is_intact")
    ),
    "remote calls: nothing notices a dropped reply": Fault(
        f"{_REPLIES}a_probe_may_ask_for_the_step_that_drops_a_reply",
        Skip(_LATE, "_is_dropping_noticed", "False"),
    ),
    "remote calls: a stuttering step remains": Fault(
        f"{_REPLIES}a_transition_property_still_sees_a_step_without_effect",
        Edit(_LATE, "build_stuttering(system, Prover(system))", "[]"),
    ),
    "remote calls: late replies starve nothing": Fault(
        f"{_REPLIES}replies_that_can_starve_a_request_are_kept_for_liveness",
        Skip(_LATE, "_shares_fairness", "False"),
    ),
    "remote calls: only abandoned messages merge": Fault(
        f"{_LOOPS}a_guard_sees_every_copy_of_a_call_in_progress",
        Skip("frontend.lower.faults.copies", "is_abandoned", "x.TRUE"),
    ),
    "remote calls: an abandoned request may arrive again": Fault(
        f"{_LOOPS}resending_at_any_time_hides_no_violation[invariant]",
        Skip("frontend.lower.faults.copies", "_may_have_more", "x.FALSE"),
    ),
    "remote calls: a resent request is no work": Fault(
        f"{_LOOPS}resending_at_any_time_hides_no_violation[at rest]",
        Edit("frontend.lower.faults.copies", "elif has_duplicate:", "elif False:"),
    ),
    "remote calls: a run with resent requests does not count": Fault(
        f"{_LOOPS}an_abandoned_request_arrives_before_the_run_is_at_rest",
        Edit("checker.plan.variants.unbounded", "if not other.has_counterexample:", "if True:"),
    ),
    "remote calls: a timeout during a partition is free": Fault(
        f"{_BUDGET}a_cut_link_to_the_server_frees_the_timeout",
        Skip(_SLOW, "_SlownessTests._is_linked", "x.TRUE"),
    ),
    "remote calls: a timeout during a pause is free": Fault(
        f"{_BUDGET}a_timeout_after_a_fault_is_free[pause Server-2]",
        Skip(_SLOW, "_SlownessTests._is_running", "x.TRUE"),
    ),
    "remote calls: only the runs of `serve` can hold its locks": Fault(
        "components/calls/test_call_waits.py::test_a_blocked_call_does_not_wait_for_an_unrelated_run[stable]",
        Skip("frontend.lower.serve_waits", "_WaitAnalysis._are_locks_private", "True"),
    ),
    "remote calls: a timeout behind a failed call is free": Fault(
        f"{_BUDGET}a_fault_behind_the_server_frees_the_timeout[lose back.Call]",
        Skip(_SLOW, "_SlownessTests._has_failed_call", "x.FALSE"),
    ),
    "remote calls: a deadlock of `serve` frees no timeout before a fault": Fault(
        f"{_BUDGET}no_timeout_hides_a_deadlock_of_serve_before_the_first_fault",
        Skip("frontend.lower.serve_waits", "_WaitAnalysis._nests_mutexes", "False"),
    ),
    "remote calls: a timeout in a circle is free": Fault(
        "components/calls/test_call_waits.py::test_only_a_circle_frees_a_timeout_without_a_fault[workers]",
        Skip(_SLOW, "_SlownessTests._waits_for_circle", "x.FALSE"),
    ),
}
