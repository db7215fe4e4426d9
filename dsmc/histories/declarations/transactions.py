"""The guarantees of transactions: ACID, the isolation levels, and the absence of each anomaly."""

from __future__ import annotations

from functools import partial

from dsmc.histories.declarations.model import (
    ANSWERS,
    LASTING_PARTITION,
    Declaration,
    Family,
    Need,
    Premise,
    Reading,
    Subject,
)

_COMMIT = Need("no transaction commits", "does", ("commit",))
_ACCESS = Need("no transaction reads or writes", "does", ("read", "write", "read_where"))
ANY_READ = Need("no transaction reads", "does", ("read", "read_where"))
_WRITE = Need("no transaction writes", "does", ("write",))
_PREDICATE = Need("no transaction reads a predicate", "does", ("read_where",))
_COMMITTED_ACCESS = Need(
    "no transaction commits after a read or write", "does", ("commit",), after=_ACCESS
)
_RECOVERY = Need("no store recovers", "does", ("recover",))
_RECOVERY_AFTER_WRITE = Need("no store recovers after a write", "does", ("recover",), after=_WRITE)
_RECOVERY_AFTER_COMMIT = Need(
    "no store recovers after a commit", "does", ("recover",), after=_COMMIT
)

SERIALIZABLE_EFFECTS = "serializable_effects"
NO_LOST_EFFECT = "no_lost_effect"
NO_UNCOMMITTED_READ = "no_uncommitted_read"
_COMMITTED_WRITERS = Reading(
    "a transaction reads from one that never ends",
    NO_UNCOMMITTED_READ,
    premise=Premise.NO_ATOMICITY,
)
_STORED_EFFECTS = Reading(
    "a transaction without a commit takes effect out of order",
    SERIALIZABLE_EFFECTS,
    premise=Premise.UNANSWERED_READS,
)
#: For the guarantees that forbid a lost update, but allow some other unserializable runs.
_STORED_UPDATES = Reading(
    "a transaction without a commit takes effect, and an update is lost",
    NO_LOST_EFFECT,
    premise=Premise.UNANSWERED_READS,
)
_WHOLE_TRANSACTIONS = Reading(
    "half a transaction takes effect", premise=Premise.UNNAMED_KEYS, name="half_transaction"
)

_recovery = partial(
    Declaration, Subject.TRANSACTIONS, Family.RECOVERY, source="Härder and Reuter 1983"
)
_level = partial(
    Declaration,
    Subject.TRANSACTIONS,
    Family.ISOLATION,
    needs=(_COMMIT, _ACCESS, _COMMITTED_ACCESS),
    partly_needs=(ANY_READ,),
    stricter=(_COMMITTED_WRITERS,),
    unchecked=ANSWERS,
)
_session_level = partial(_level, uses_sessions=True)
_further_level = partial(_level, is_for_recordings=True)
_anomaly = partial(
    Declaration,
    Subject.TRANSACTIONS,
    Family.ANOMALY,
    needs=(_COMMIT, ANY_READ, _WRITE),
    unchecked=ANSWERS,
)

_availability = partial(
    Declaration,
    Subject.TRANSACTIONS,
    Family.AVAILABILITY,
    safety="",
    source="Bailis et al. 2013",
    needs=(Need("no transaction begins", "does", ("begin",)),),
    is_temporal=True,
    stricter=(LASTING_PARTITION,),
)

_ADYA = "Adya 1999"
_BISWAS = "Biswas and Enea 2019"
_CERONE = "Cerone, Bernardi and Gotsman 2015"
_CROOKS = "Crooks et al. 2017"
_ELLE = "Kingsbury and Alvaro 2020"
_SOVRAN = "Sovran et al. 2011"

DECLARATIONS = (
    _level(
        "strict_serializable",
        "A serial order that respects real time explains all reads",
        "Papadimitriou 1979",
        ("serializable", "strong_snapshot_isolation"),
        synonyms=("strong_serializable", "pl_ss"),
        stricter=(_COMMITTED_WRITERS, _STORED_EFFECTS),
    ),
    _session_level(
        "serializable",
        "A serial order that respects session order explains all reads",
        "Papadimitriou 1979",
        ("snapshot_isolation", "pl_3"),
        synonyms=("strong_session_serializable", "ser"),
        stricter=(_COMMITTED_WRITERS, _STORED_EFFECTS),
    ),
    _level(
        "pl_3",
        "Adya's PL-3: some serial order explains all reads",
        _ADYA,
        ("generalized_snapshot_isolation", "repeatable_read"),
        synonyms=("conflict_serializable",),
        stricter=(_COMMITTED_WRITERS, _STORED_EFFECTS),
    ),
    _level(
        "strong_snapshot_isolation",
        "Snapshot isolation in which each snapshot includes all earlier commits in real time",
        _CROOKS,
        ("snapshot_isolation",),
        stricter=(_COMMITTED_WRITERS, _STORED_UPDATES),
    ),
    _session_level(
        "snapshot_isolation",
        "Each transaction reads from a snapshot that includes its session's earlier commits, and"
        " concurrent transactions write disjoint keys",
        _CERONE,
        ("prefix_consistency", "parallel_snapshot_isolation", "generalized_snapshot_isolation"),
        synonyms=("strong_session_snapshot_isolation", "si"),
        stricter=(_COMMITTED_WRITERS, _STORED_UPDATES),
    ),
    _level(
        "generalized_snapshot_isolation",
        "Snapshot isolation in which a snapshot may miss the session's earlier commits",
        _CROOKS,
        ("read_committed",),
        synonyms=("gsi", "pl_si"),
        stricter=(_COMMITTED_WRITERS, _STORED_UPDATES),
    ),
    _session_level(
        "parallel_snapshot_isolation",
        "Causal consistency in which, of any two writers of a key, one observes the other",
        _SOVRAN,
        ("causal",),
        synonyms=("psi",),
        stricter=(_COMMITTED_WRITERS, _STORED_UPDATES),
    ),
    _session_level(
        "prefix_consistency",
        "Each transaction reads from a prefix of one commit order",
        _CERONE,
        ("causal",),
        synonyms=("pc", "prefix"),
    ),
    _level(
        "repeatable_read",
        "Adya's PL-2.99: serializable except for predicate reads",
        _ADYA,
        ("read_committed",),
        synonyms=("repeatable_reads", "pl_2_99", "rr"),
        stricter=(_COMMITTED_WRITERS, _STORED_UPDATES),
    ),
    _session_level(
        "causal",
        "Each transaction observes its entire causal past",
        _BISWAS,
        ("read_atomic",),
        synonyms=("causal_consistency", "tcc", "cc", "causal_cerone"),
    ),
    _session_level(
        "read_atomic",
        "A transaction sees all writes of another, or none of them",
        _BISWAS,
        ("read_committed_monotonic",),
        synonyms=("ra",),
    ),
    _session_level(
        "read_committed_monotonic",
        "Read committed as defined by Biswas and Enea: reads within a transaction are monotonic",
        _BISWAS,
        ("read_committed",),
        synonyms=("monotonic_read_committed",),
    ),
    _level(
        "read_committed",
        "Adya's PL-2: no G0, G1a, G1b or G1c",
        _ADYA,
        ("read_uncommitted",),
        synonyms=("pl_2", "rc"),
    ),
    _level(
        "read_uncommitted",
        "Adya's PL-1: no G0",
        _ADYA,
        synonyms=("pl_1", "ru"),
        partly_needs=(),
        stricter=(),
    ),
    _further_level(
        "consistent_view", "Adya's PL-2+: no G1 and no G-single", _ADYA, synonyms=("pl_2_plus",)
    ),
    _further_level(
        "strong_session_read_uncommitted",
        "PL-1, with session order as additional dependencies",
        _ELLE,
        synonyms=("strong_session_pl_1",),
    ),
    _further_level(
        "strong_session_read_committed",
        "PL-2, with session order as additional dependencies",
        _ELLE,
        synonyms=("strong_session_pl_2",),
    ),
    _further_level(
        "strong_read_uncommitted",
        "PL-1, with real-time order as additional dependencies",
        _ELLE,
        synonyms=("strong_pl_1",),
    ),
    _further_level(
        "strong_read_committed",
        "PL-2, with real-time order as additional dependencies",
        _ELLE,
        synonyms=("strong_pl_2",),
    ),
    _further_level(
        "cursor_stability",
        "PL-CS: holds if consistent_view holds, and is violated if read_committed is",
        _ADYA,
        synonyms=("pl_cs",),
    ),
    _further_level(
        "monotonic_view",
        "PL-2L: holds if consistent_view holds, and is violated if read_committed is",
        _ADYA,
        synonyms=("pl_2l",),
    ),
    _further_level(
        "monotonic_atomic_view",
        "MAV: holds if consistent_view holds, and is violated if read_committed is",
        "Bailis et al. 2013",
    ),
    _further_level(
        "monotonic_snapshot_read",
        "PL-MSR: holds if generalized_snapshot_isolation holds, and is violated if read_committed is",
        _ADYA,
        synonyms=("pl_msr",),
    ),
    _further_level(
        "forward_consistent_view",
        "PL-FCV: holds if generalized_snapshot_isolation holds, and is violated if consistent_view is",
        _ADYA,
        synonyms=("pl_fcv",),
    ),
    _further_level(
        "update_serializable",
        "PL-3U: holds if pl_3 holds, and is violated if consistent_view is",
        _ADYA,
        synonyms=("pl_3u",),
    ),
    _recovery(
        "atomicity",
        "The stores have all or none of each transaction's writes, and none of one that was rolled back",
        needs=(_RECOVERY, _WRITE, _RECOVERY_AFTER_WRITE),
        stricter=(_WHOLE_TRANSACTIONS,),
    ),
    _recovery(
        "durability",
        "The stores keep every transaction that has committed, or whose writes have been relied on",
        needs=(_RECOVERY, _WRITE, _COMMIT, _RECOVERY_AFTER_COMMIT),
    ),
    _recovery(
        SERIALIZABLE_EFFECTS,
        "Some serial order explains the reads of all transactions that took effect, committed or not",
        implies=(NO_LOST_EFFECT,),
        needs=(_RECOVERY, _WRITE, _RECOVERY_AFTER_WRITE),
    ),
    _recovery(
        NO_LOST_EFFECT,
        "There is no lost update among the transactions that took effect, committed or not",
        needs=(_RECOVERY, _WRITE, _RECOVERY_AFTER_WRITE),
    ),
    _recovery(
        "acid",
        "`atomicity`, `serializable` and `durability`, each as a property of that name",
        stands_for=("atomicity", "serializable", "durability"),
    ),
    Declaration(
        Subject.TRANSACTIONS,
        Family.COMPLETION,
        NO_UNCOMMITTED_READ,
        "",
        "Bernstein, Hadzilacos and Goodman 1987 (recoverability), weakened",
        needs=(_COMMIT, ANY_READ, _WRITE),
        progress="Every value that a committed transaction has read is initial, or its writer has committed",
    ),
    _availability(
        "available",
        progress="Each transaction of a live client commits or cancels, and none is refused",
        implies=("available majority", "available sticky"),
    ),
    _availability("available majority", progress="As for operations"),
    _availability("available sticky", progress="As for operations"),
    _anomaly(
        "dirty_write",
        "G0: a cycle of write dependencies",
        _ADYA,
        synonyms=("g0",),
        needs=(_COMMIT, _WRITE),
    ),
    _anomaly(
        "dirty_read",
        "G1a or G1b: an aborted read or an intermediate read",
        _ADYA,
        stricter=(_COMMITTED_WRITERS,),
    ),
    _anomaly(
        "aborted_read",
        "G1a: a read from an aborted transaction",
        _ADYA,
        synonyms=("g1a",),
        stricter=(_COMMITTED_WRITERS,),
    ),
    _anomaly(
        "intermediate_read",
        "G1b: a read of a value that its writer later overwrote",
        _ADYA,
        synonyms=("g1b",),
    ),
    _anomaly(
        "circular_information_flow",
        "G1c: a cycle of read and write dependencies",
        _ADYA,
        synonyms=("g1c",),
    ),
    _anomaly("non_repeatable_read", "A transaction read two versions of a key", _ADYA),
    _anomaly(
        "lost_update",
        "P4: two transactions read the same version of a key, and both wrote the key",
        _ADYA,
        synonyms=("p4",),
        stricter=(_STORED_UPDATES,),
    ),
    _anomaly(
        "read_skew",
        "G-single: a cycle with exactly one anti-dependency",
        _ADYA,
        synonyms=("g_single",),
    ),
    _anomaly(
        "write_skew",
        "Each of two transactions overwrote a different key that the other read",
        _ADYA,
    ),
    _anomaly(
        "long_fork", "Two readers observed writes to different keys in opposite orders", _SOVRAN
    ),
    _anomaly("g2_item", "A cycle with an item anti-dependency", _ADYA),
    _anomaly(
        "phantom",
        "A cycle with a predicate anti-dependency",
        _ADYA,
        synonyms=("phantom_read",),
        needs=(_COMMIT, _PREDICATE, _WRITE),
    ),
    _anomaly("g2", "A cycle with an item or predicate anti-dependency", _ADYA),
)
