"""A small instance of every shipped spec."""

from __future__ import annotations

from contextlib import nullcontext

from tests.support.common import ROOT, SPECS, jobs_of, stated
from tests.support.meaning.sample import Sample, open_text

NAMES = [str(path.relative_to(ROOT / "specs").with_suffix("")) for path in SPECS]
_NONE = "faults {}"
#: The lines of a model, for specs whose own models are large or do not state their size.
SIZES = {
    "approval_threshold": "const MAX_CENTS = 3; const THRESHOLD = 1",
    "async_paxos": "explore while network.len <= 6 and forall a in Acceptor: a.index == 0 or a.promised <= 1",
    "async_raft": "const TERMS = 1",
    "byzantine_vote": _NONE,
    "causal_peers": "const N = 2",
    "causal_store": "const OPERATIONS = 1",
    "coffee_can": "const BEANS = 10",
    "commit_cleanup": "",
    "expired_leader": "",
    "commit_wait": "const UNCERTAINTY = 1",
    "commit_wait_ms": "const MAX_MS = 3; const MAX_ERROR = 1; const WAIT_FOR_BOTH = false",
    "concurrent_sagas": "const SAGAS = 1; const STEPS = 2",
    "dedup_before_persist": "",
    "etcd_election": "const SERVERS = 2; const TERMS = 1; explore while network.len <= 3",
    "etcd_read_index": "const SERVERS = 2; const TERMS = 1",
    "full_raft": "faults {}; explore while network.len <= 2 and forall s in Server: s.log.len == 0",
    "gossip_members": "explore while network.len <= 2",
    "guide/fenced_lock": "const LEASE = 1; faults {}",
    "guide/order_saga": _NONE,
    "guide/outbox": "",
    "guide/quorum_reads": "const N = 2",
    "guide/sharded_transfer": "const LOG_FIRST = false; faults { restart Coordinator at most 1 }",
    "guide/trip_saga": "",
    "inventory": "const ORDERS = 1; faults { lose }; explore while network.len <= 3",
    "isolation": "const KEYS = 1; explore while Tx.2.left > 0",
    "kafka_truncation": "const RECORDS = 1",
    "lease_renew_forever": "const LEASE_DURATION = 2; const RENEW_DEADLINE = 1; "
    "explore while api.rows[lease].version < 1",
    "multi_paxos": "const BALLOTS = 1",
    "op_based_set": "const OPERATIONS = 1",
    "op_based_set_reliable": "const OPERATIONS = 1",
    "order_service": "const FAILURES = 0; const api.RETRIES = 0; const bank.RETRIES = 0; faults {}",
    "ordered_messaging": "const PEERS = 2; const MESSAGES = 1",
    "outbox_sequence_gap": "faults {}; explore while last_id <= 1 or Relay.1.sent != {}",
    "paxos_refinement": "const PROPOSERS = 1",
    "pbft": "faults {}; explore while network.len <= 7",
    "pbft_view_change": "faults {}; explore while network.len <= 9",
    "percolator": "",
    "polling_commit": "const N = 2; faults {}; explore while network.len <= 2",
    "quorum_register": "faults {}; explore while network.len <= 3",
    "quorum_store": "const N = 2",
    "raft": "const SERVERS = 2; const TERMS = 1",
    "redlock": "const NODES = 1; const TTL = 1",
    "refund_rounding": "const MAX_CENTS = 1; const RATE = 1; const SCALE = 2",
    "retry_behind_queue": "",
    "saga_barrier": "faults {}; const rpc.SLOW_TIMEOUTS = 1; "
    "explore while run(credit) not in barriers.rows",
    "saga_late_compensation": "",
    "saga_publish_before_save": "",
    "semaphore_lost_wakeup": "explore while not Job.2.at(running) and blocked(Job.2) not in db.rows "
    "and (db.rows[semaphore] == 0 or blocked(Job.1) in db.rows)",
    "stuck_commit": "const SHARDS = 1; explore while network.len <= 2",
    "stuck_consumer": "",
    "stuck_refund": "explore while network.len <= 2",
    "sequential_store": "const READS = 1",
    "session_guarantees": "const OPERATIONS = 2",
    "stale_controller": "",
    "stale_offset_store": "const events.REBALANCES = 1",
    "std_causal_broadcast": "const N = 2",
    "std_database": "",
    "std_queue": "",
    "std_reliable_broadcast": "const N = 2",
    "std_retry": "",
    "std_rpc": "",
    "tcc_fence_deadlock": "explore while fence not in db.rows",
    "tendermint": "faults {}; explore while network.len <= 4 "
    "and forall v in Validator: v.index < 3 or v.step == propose",
    "transaction_manager": "const TRANSACTIONS = 1; const SHARDS = 1",
    "treiber_stack": "const CALLS = 1",
    "tunable_register": "const REPLICAS = 1; const CLIENTS = 1",
    "viewstamped": "faults {}; explore while network.len <= 3",
}


def open_shipped(name):
    """Return a context with the sample of a spec: its row of `SIZES`, or else its smallest model."""
    if name in SIZES:
        return open_text(f'model small of "{ROOT}/specs/{name}.dsm" {{ {SIZES[name]} }}\n')
    path = ROOT / "models" / f"{name}.dsm"
    return nullcontext(Sample(path, min(jobs_of(path), key=stated).name))
