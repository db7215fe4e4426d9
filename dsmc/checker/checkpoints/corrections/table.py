"""A row for each wrong result of an earlier version, with the detector of the specs that it may affect.

Any change of states or verdicts must be listed here, or a wrong proof would be reused. That includes
changes of the library, because a resumed check uses the library text with which it began. A change of the
lowering that only removes runs with a fault needs no row: the proofs stay right, and a run of another system
is always searched for again (see `inherited`).
"""

from __future__ import annotations

from collections.abc import Callable

from dsmc.backends.choices import may_count_beyond_32_bits
from dsmc.base.frozen import Frozen
from dsmc.checker.checkpoints.corrections.detectors import (
    affected_code,
    affected_components,
    affected_faults,
    affected_guarantees,
    lost_paths,
    overflows,
    spellings,
)
from dsmc.checker.checkpoints.corrections.detectors.affected_code import may_miscount_calls
from dsmc.checker.checkpoints.corrections.detectors.affected_components import (
    may_have_extra_timeouts,
    may_lack_timeouts,
)
from dsmc.checker.checkpoints.corrections.detectors.spec_features import enables_constant
from dsmc.frontend.project import Job
from dsmc.ir.system import System


class Correction(Frozen):
    """An error of earlier versions. Its `name` is stored, so it never changes."""

    name: str
    text: str
    applies: Callable[[Job, System], object]
    #: Whether the error was in the library or the lowering. Work on a system that is still the same
    #: stays valid then. An error of an observer, a reduction or an engine does not show in the system.
    is_in_system: bool = True
    #: Whether the text of the library may have had it. Otherwise a saved library can be lowered anew.
    may_be_in_library: bool = True
    #: If there are any, it concerns only searches with one of these reductions.
    switches: tuple[str, ...] = ()


#: Before this correction, a checkpoint could hold a placeholder for the state of a failed observer.
FAILED_OBSERVER = Correction(
    "failed-observer",
    "a lack of memory in the observer of a history could hide a violation from a resumed check",
    affected_guarantees.may_hide_failed_observer,
    is_in_system=False,
)

CORRECTIONS: tuple[Correction, ...] = (
    Correction(
        "failure-as-progress",
        "a lost connection, a delivery timeout or a rebalance could hide a deadlock",
        affected_components.may_hide_deadlock,
    ),
    Correction(
        "forced-cancellation",
        "the cancellation of a handler counted as progress",
        affected_components.may_force_cancellation,
    ),
    Correction(
        "interrupted-quorum",
        "`try … or` did not interrupt a quorum, and lost the label of a waiting statement",
        affected_code.may_miss_interruption,
    ),
    Correction(
        "late-duplicate",
        "a duplicate could not arrive after a `Queue` had looked empty",
        affected_components.duplicates_items,
    ),
    Correction(
        "starved-component",
        "other messages could starve those of a component",
        affected_components.may_starve_component,
    ),
    Correction(
        "transaction-effects",
        "transactions mishandled some deferred ghost updates, events and failing statements",
        affected_components.has_transaction_effects,
    ),
    Correction(
        "stray-reply",
        "a `RemoteCall` accepted a reply from a node that it had not called",
        affected_components.may_accept_stray_reply,
    ),
    Correction(
        "revoked-after-throw",
        "a consumer of a `Topic` that threw left its group at once, without running `revoked`",
        affected_components.may_throw_in_consumer,
    ),
    Correction(
        "constant-condition",
        "some conditions over constants took a step, or did not turn off a `sleep` or `timeout after`",
        affected_code.may_miss_constant_condition,
    ),
    Correction(
        "awaited-fault",
        "time waited for a deadline or a handler that could run only with a fault",
        affected_code.may_wait_for_fault,
    ),
    Correction(
        "read-after-own-write",
        "a read could hide an isolation anomaly if its transaction had written the key",
        affected_guarantees.observes_anomaly,
        is_in_system=False,
    ),
    Correction(
        "pending-results",
        "`sequential` was unknown if pending operations had many possible results",
        affected_guarantees.may_choose_pending_results,
        is_in_system=False,
    ),
    Correction(
        "undefined-start",
        "a mapping that is undefined in an initial state was a range error",
        affected_guarantees.has_undefined_start,
        is_in_system=False,
    ),
    Correction(
        "unselected-mapping",
        "`no_range_error` did not cover the mapping of an unselected `refines`",
        affected_guarantees.has_unselected_mapping,
    ),
    Correction(
        "rest-after-alarm",
        "a monitor could miss the quiescent states after a violation of its guarantee",
        affected_guarantees.checks_whole_guarantee,
        is_in_system=False,
        switches=("monitors",),
    ),
    Correction(
        "inferred-requests",
        "`available` took some sends as requests, or aborts as refusals, by how they were written",
        affected_guarantees.infers_availability,
    ),
    Correction(
        "counted-field-names",
        "a quorum could compare the wrong field of a `counted` message that a handler also took",
        affected_code.shares_counted_name,
    ),
    Correction(
        "forced-abort",
        "`available` took some aborts as responses, although a partition had forced them",
        affected_guarantees.infers_availability,
    ),
    Correction(
        "integer-overflow",
        "the C engine could overflow on large integers",
        overflows.may_overflow_in_c,
        is_in_system=False,
    ),
    Correction(
        "sum-overflow",
        "a `sum` beyond 2^62 could get a wrong value",
        overflows.has_large_sum,
    ),
    Correction(
        "symbolic-order",
        "the symbolic engine visited a collection of collections in another order",
        affected_code.may_order_symbolically,
        is_in_system=False,
    ),
    Correction(
        "inferred-punctuality",
        "a thread that waits for a duration was punctual without a declaration",
        affected_code.has_undeclared_timed_thread,
    ),
    Correction(
        "untorn-disk",
        "a disk kept no unsynced write unless the fault said `with torn writes`",
        affected_faults.tears_by_default,
    ),
    Correction(
        "unnamed-success",
        "a saga's success that names no steps needed none of them",
        affected_guarantees.has_unnamed_success,
    ),
    Correction(
        "mutated-empty-action",
        "`mutate` ran no code for a component's action that the constants turn off",
        affected_components.mutates_component,
    ),
    Correction(
        "crash-before-start",
        "a crash before the first statement of `on start` or `on restart` could skip that code",
        affected_faults.may_crash_before_hook,
    ),
    Correction(
        "moved-crash",
        "a crash point was omitted although a sender, an outage, fairness or a property could tell",
        affected_faults.may_miss_crash_point,
    ),
    Correction(
        "jump-past-crash-point",
        "a crash point was missing after a `try`, or after a jump out of an `atomic` block",
        affected_faults.may_jump_past_crash_point,
        may_be_in_library=False,
    ),
    Correction(
        "staggered-outage",
        "no whole step could follow a step that an outage interrupted",
        affected_faults.has_staggered_outage,
    ),
    Correction(
        "merged-call",
        "a call that lost its reply was one step although others could come between its statements",
        affected_faults.may_merge_call,
    ),
    Correction(
        "variant-out-of-range",
        "a value outside its range in a variant or record of a pattern was a range error",
        affected_code.compares_constructor,
    ),
    Correction(
        "bound-overflow",
        "the C engine could skip values of a choice that was compared with large integers",
        overflows.may_narrow_wrongly,
        is_in_system=False,
    ),
    Correction(
        "failed-calls",
        "after many range errors in the functions of a condition, the C engine let every call fail",
        may_miscount_calls,
        is_in_system=False,
    ),
    Correction(
        "rebound-alternative",
        "a name that the alternatives of a message pattern bind could change its value",
        spellings.compares_in_alternatives,
    ),
    Correction(
        "dropped-member",
        "a false constant could remove a role from the group of a history",
        spellings.has_idle_member,
    ),
    Correction(
        "indexed-set",
        "an index into a set of nodes, as in `others[0]`, ignored the set",
        spellings.indexes_set_of_nodes,
    ),
    Correction(
        "skipped-operand",
        "a comparison or a set operator could skip an operand, and so miss its range error",
        spellings.skips_operand,
    ),
    Correction(
        "aliased-role",
        "a role that a component passed on under a type alias did not get its `role` block",
        spellings.passes_alias_in_component,
    ),
    Correction(
        "abstract-component",
        "`refines` could ignore the `WORKERS` or the `DELAY` that it gave to the abstract spec",
        spellings.refines_component,
    ),
    Correction(
        "narrowed-node-variable",
        "a variable that several roles have was narrowed to its type in the first of them",
        spellings.narrows_node_variable,
    ),
    Correction(
        "captured-name",
        "a name in a top-level declaration could take its meaning from the code that used it",
        spellings.may_capture_name,
    ),
    Correction(
        "imported-name",
        "a call or a fault in an imported file could mean another declaration of its name",
        spellings.may_capture_imported_name,
    ),
    Correction(
        "hidden-built-in",
        "a standard component could call the user's function instead of a built-in one",
        spellings.hides_built_in,
    ),
    Correction(
        "nested-log",
        "unsynced appends never survived in a sequence inside a buffered variable",
        spellings.has_nested_log,
    ),
    Correction(
        "stalled-server",
        "a database, queue or topic did nothing while its clients were down or paused",
        spellings.may_stall_server,
    ),
    Correction(
        "atomic-repetition",
        "a client that repeats history operations in `atomic` counted as deadlocked",
        spellings.repeats_atomic_events,
    ),
    Correction(
        "shared-step-without-node",
        "a `shared` step could stop with its nodes, or run unnoticed by properties",
        affected_components.may_miss_shared_step,
    ),
    Correction(
        "deadline-cycle",
        "deadlines that enable each other could stop time unnoticed",
        affected_code.checks_deadline_cycles,
    ),
    Correction(
        "stray-response",
        "`available` took the end of another operation as a response",
        affected_guarantees.records_pending_operation,
    ),
    Correction(
        "saved-variable",
        "partial-order reduction could confuse a variable with a `let` of its earlier value",
        lost_paths.compares_saved_variable,
        is_in_system=False,
        switches=("partial_order",),
    ),
    Correction(
        "saved-local",
        "code could seem unreachable if it compared a local `var` or a message with an earlier copy",
        lost_paths.compares_saved_local,
    ),
    Correction(
        "jump-within-loop",
        "symmetry reduction could lose a branch of `either` in a loop of a fault",
        lost_paths.jumps_twice_in_choice,
        is_in_system=False,
        switches=("any_order",),
    ),
    Correction(
        "stored-first-name",
        "symmetry reduction could overlook that a thread stored the first node or symbol of a type",
        lost_paths.stores_first_name,
        is_in_system=False,
        switches=("symmetry", "any_order"),
    ),
    Correction(
        "client-on-both-sides",
        "`partition servers` let a client that needs several servers reach both sides",
        affected_faults.splits_servers,
    ),
    FAILED_OBSERVER,
    Correction(
        "missed-row",
        "some guarantees of a database ignored that a scan had found a row absent",
        affected_guarantees.depends_on_absent_rows,
        is_in_system=False,
    ),
    Correction(
        "one-outcome",
        "`atomicity` and `durability` did not compare the recoveries of a run",
        affected_guarantees.judges_several_recoveries,
        is_in_system=False,
    ),
    Correction(
        "late-access",
        "isolation was not checked at an access of a transaction that already counted as committed",
        affected_guarantees.may_access_late,
        is_in_system=False,
    ),
    Correction(
        "nested-option",
        "a history took `none` and `some(none)` in a collection for equal",
        affected_guarantees.observes_nested_options,
        is_in_system=False,
    ),
    Correction(
        "deferred-cause",
        "a `send` could overtake a delivery that waited for the commit of its transaction",
        affected_guarantees.may_defer_cause,
    ),
    Correction(
        "top-level-client",
        "`available` and `convergent` did not tell top-level code from the nodes of a history",
        affected_guarantees.has_top_level_events,
    ),
    Correction(
        "overlapped-request",
        "a second request could hide the first from `available` once another guarantee was violated",
        affected_guarantees.tracks_overlaps,
    ),
    Correction(
        "top-level-member",
        "top-level code did not have to deliver a broadcast, or to show a replica's value",
        affected_guarantees.has_top_level_member,
    ),
    Correction(
        "mirrored-rows",
        "a mirror could recover from some rows, and catch up in others",
        affected_guarantees.recovers_different_rows,
    ),
    Correction(
        "untimed-pl-ss",
        "`pl_ss` did not record the real-time order of transactions",
        affected_guarantees.states_pl_ss,
        is_in_system=False,
    ),
    Correction(
        "links-of-clients",
        "`partition servers` cut a client off from the server that it asked first, or spared one that"
        " needs several",
        affected_faults.splits_servers,
    ),
    Correction(
        "long-observer-query",
        "C could confuse events of a history whose arguments have half a megabyte or more",
        overflows.has_long_observer_query,
        is_in_system=False,
    ),
    Correction(
        "wrapped-pick",
        "the C engine skipped values of a `pick` among 2^32 or more",
        lambda _, system: may_count_beyond_32_bits(system),
        is_in_system=False,
    ),
    Correction(
        "unskipped-batch",
        "with `COMMIT_ON_THROW`, a consumer of a `Topic` did not commit the rest of its batch",
        lambda job, _: enables_constant(job, "topic", "COMMIT_ON_THROW"),
    ),
    Correction(
        "last-copy",
        "an unlimited `duplicate` could hide a fair run in which another step takes the last copy",
        affected_faults.may_miss_last_copy,
    ),
    Correction(
        "postponed-corruption",
        "`corrupt` struck a duplicate only at the head of a FIFO queue, although its time could matter",
        affected_code.may_postpone_corruption,
        is_in_system=False,  # it may show only in the variant that merges growing messages
    ),
    Correction(
        "cancelled-flips",
        "`convergent` and `available` could overlook two events in one step",
        affected_code.may_cancel_flips,
    ),
    Correction(
        "quorum-cycles",
        "quorum handlers for synchronous messages could stop time unnoticed",
        affected_code.may_cycle_quorums,
    ),
    Correction(
        "clocks-apart",
        "drifting clocks that start at different times could stop each other",
        affected_code.has_clocks_apart,
    ),
    Correction(
        "common-tick",
        "the fault `drift` removed runs, such as those in which all clocks tick at once",
        affected_code.may_lack_declared_ticks,
    ),
    Correction(
        "server-by-timer",
        "`partition servers` let a client reach both sides although a timer could change its server",
        affected_code.may_change_server_unassigned,
    ),
    Correction(
        "hidden-timer",
        "a `shared` step that waits for a hidden timer did not run while its nodes were down",
        affected_code.waits_for_hidden_timer,
    ),
    Correction(
        "held-up-handler",
        "`SLOW_TIMEOUTS` could exclude a timeout although a fault had held up a wait in `serve`",
        affected_components.records_fault_occurrence,
    ),
    Correction(
        "first-fault",
        "a duplicate in flight, or a fault of a merged copy, did not free a timeout under `SLOW_TIMEOUTS`",
        affected_components.records_fault_occurrence,
        is_in_system=False,  # it may show only in the variant that merges growing messages
    ),
    Correction(
        "fault-of-late-reply",
        "a late reply was discarded although its loss or duplication could allow a timeout under"
        " `SLOW_TIMEOUTS`",
        affected_components.records_faults_of_replies,
        is_in_system=False,
        switches=("dead_messages",),
    ),
    Correction(
        "undefined-for-late-reply",
        "a late reply was discarded although the condition of a fault could have a range error for it",
        affected_components.has_undefined_fault_of_reply,
        is_in_system=False,
        switches=("dead_messages",),
    ),
    Correction(
        "visible-call-number",
        "`ENDLESS` was turned on although the spec reads the numbers of calls",
        affected_components.reads_call_numbers,
    ),
    Correction(
        "blocked-server",
        "`SLOW_TIMEOUTS` could exclude a timeout after a fault, although the server could not go on",
        affected_components.may_block_server,
    ),
    Correction(
        "blocked-by-own-lock",
        "`SLOW_TIMEOUTS` could exclude a timeout if `serve` was blocked by its own locks or rows, or if"
        " another server's reply had the same number",
        may_lack_timeouts,
    ),
    Correction(
        "joined-arm",
        "in a component with `hide`, no step could come between taking a message or timeout and the"
        " `atomic` block after it",
        affected_components.has_hidden_arm,
    ),
    Correction(
        "blocked-client",
        "a thread that records operations in a loop counted as terminated while it waited for a message"
        " or for `on start`",
        affected_code.may_wait_to_record,
    ),
    Correction(
        "idle-in-quorum",
        "a timeout that had received part of a quorum counted as idle",
        affected_code.collects_in_timeout,
    ),
    Correction(
        "skipped-argument",
        "an undefined argument was no range error if a procedure of a component with `hide` did not use it",
        affected_components.has_hidden_code,
    ),
    Correction(
        "first-test",
        "at the start of a branch, an evident condition took no step, and a constant `match` took one",
        affected_code.may_miscount_first_test,
    ),
    Correction(
        "timeout-without-circle",
        "`SLOW_TIMEOUTS` allowed timeouts because of calls for which the server did not wait",
        may_have_extra_timeouts,
    ),
    Correction(
        "altered-call-number",
        "`ENDLESS` was turned on although a fault or the spec could alter or store the number of a call",
        affected_components.reads_call_numbers,
    ),
    Correction(
        "unveiled-name",
        "a pattern or a call in a top-level procedure took a name for a member of the calling role",
        spellings.unveils_name,
    ),
    Correction(
        "quorum-of-nodes",
        "`quorum of` from a `set<Node>` waited for a majority of all roles",
        spellings.has_quorum_of_nodes,
    ),
    Correction(
        "mixed-partitions",
        "a second kind of partition took runs away from the first, or could not replace it",
        affected_faults.mixes_partitions,
    ),
    Correction(
        "borrowed-link",
        "under `partition servers`, a thread received over a link that a client kept for another",
        affected_faults.keeps_links_of_sessions,
    ),
    Correction(
        "late-answer",
        "a client counted as a server if its answer came from a timeout or an action",
        affected_faults.infers_servers,
    ),
    Correction(
        "shared-answer",
        "under `partition servers`, an operation reached the other side through another of its client",
        affected_faults.infers_servers,
    ),
    Correction(
        "widened-history",
        "a proof by widening ignored an inconclusive history, or the alarm of a monitor",
        affected_guarantees.may_widen_history,
        is_in_system=False,
    ),
    Correction(
        "opening-match",
        "a `match` on the node or the thread's number took a step at the start of a process",
        affected_code.begins_in_arm,
    ),
    Correction(
        "quantified-match",
        "a `match` on the node or the thread's number took a step if its value had a quantifier",
        affected_code.matches_quantifier,
    ),
    Correction(
        "reordered-broadcast",
        "a crash in a synchronous broadcast was missing if its step blocked in another order of receivers",
        affected_faults.may_reorder_broadcast,
    ),
    Correction(
        "unjudged-way-out",
        "`never stuck` counted rows that an observer could not judge as a way out",
        affected_guarantees.judges_rows_before_rest,
        is_in_system=False,
    ),
    Correction(
        "plain-action-as-work",
        "a plain top-level `action` counted as work",
        affected_code.may_rest_earlier,
        is_in_system=False,
    ),
    Correction(
        "unresent-write",
        "the client of a `Store` never resent a write that got no answer",
        lambda job, _: enables_constant(job, "store", "UNKNOWN_OUTCOMES"),
    ),
    Correction(
        "abstract-fields",
        "`refines` built an abstract variant from the fields of its concrete namesake",
        spellings.maps_to_namesake,
    ),
    Correction(
        "scenario-namesakes",
        "a scenario missed a parameter that had a namesake, or took an action for a fault",
        spellings.scripts_namesake,
    ),
    Correction(
        "nested-type-parameter",
        "the parameter of a generic type was taken for a function's type parameter of the same name",
        spellings.nests_type_parameter,
    ),
    Correction(
        "joint-label",
        "joined instances shared a label that had the name of a `joint` member",
        spellings.labels_like_joint_member,
    ),
    Correction(
        "label-as-action",
        "a property took a labelled step for the action of the same name",
        spellings.labels_like_action,
    ),
    Correction(
        "compared-namesake",
        "a comparison in a pattern took a value for the member of an enum that is spelled alike",
        spellings.compares_with_namesake,
    ),
    Correction(
        "own-handled",
        "a component's own `handled` was taken for the test of another component's callback",
        spellings.calls_own_handled,
    ),
    Correction(
        "built-in-namesakes",
        "a declaration changed code that meant `Node`, `each` or a built-in function of its name",
        spellings.declares_built_in_name,
    ),
    Correction(
        "made-up-names",
        "a local or the parameter of a callback was taken for a name that dsmc had made up",
        spellings.declares_made_up_name,
    ),
    Correction(
        "generated-namesakes",
        "in the generated code, a local could hide a table, and one function could replace another",
        spellings.collides_in_generated_code,
        is_in_system=False,
    ),
    Correction(
        "unnamed-sender",
        "`from _` put the sender among the values that a quorum collects",
        spellings.collects_unnamed_sender,
    ),
    Correction(
        "missing-host",
        "a role did not get an instance that named it by an alias, or that it named in a case or a type",
        spellings.names_host_indirectly,
    ),
    Correction(
        "names-of-other-spec",
        "`refines` read a function or a default of one spec among the names of the other",
        spellings.shares_name_with_other_spec,
    ),
    Correction(
        "misread-names",
        "a local named like a built-in type, a second `_` or a library overload changed what code meant",
        spellings.declares_misread_name,
    ),
    Correction(
        "built-ins-of-components",
        "a component took its process for the word `majority`, or a role's function for a built-in method",
        spellings.hides_built_in_from_component,
    ),
    Correction(
        "operation-as-delivery",
        "in a transaction, the operation `deliver` of a custom object waited for the commit",
        spellings.names_operation_like_delivery,
    ),
    Correction(
        "member-of-other-role",
        "a member of one role changed what a component or a fault's condition called in another role",
        spellings.redeclares_built_in_twice,
    ),
    Correction(
        "instance-named-transaction",
        "a component took a member of the instance `transaction` for a built-in statement",
        spellings.names_instance_transaction,
    ),
    Correction(
        "mapped-defaults",
        "`refines` ignored the field defaults of a concrete type in the abstract spec",
        spellings.maps_type_with_defaults,
    ),
    Correction(
        "untorn-elements",
        "a crash could not keep some unsynced elements of a set or bag, and lose others",
        affected_faults.tears_elements,
    ),
    Correction(
        "one-stale-read",
        "one lag of a cache made only one read of a `Store` stale",
        lambda job, _: enables_constant(job, "store", "STALE_READS"),
    ),
    Correction(
        "unrepeated-item",
        "the fault `duplicate` did not write an item of a `Topic` twice",
        affected_components.duplicates_topic,
    ),
    Correction(
        "same-number",
        "`refines` took a message in a constant, or a node in a key, for another with its number",
        spellings.converts_by_number,
    ),
    Correction(
        "plain-saga",
        "a saga whose events name no orchestrator could repeat a step",
        affected_guarantees.observes_plain_saga,
        is_in_system=False,
    ),
    Correction(
        "lost-entry",
        "`refines` dropped the entries of a map or a set that the abstract type could not hold",
        spellings.may_lose_entry,
    ),
)
