"""Clients of the standard `Store`, and consumers of a `Queue` with a visibility time."""

_EXPIRIES = ("", "const TTL = 1", "const TTL = 2; const PROMPT_EXPIRY = true")


def write_store_clients(rng):
    """Clients that lock, update or watch a key. Each uses a few features, which keeps it small."""
    constants, clients, members = rng.choice((_draw_lock, _draw_update, _draw_watch))(rng)
    return f"""spec store_clients
import "std/store.dsm"
use kv: Store<1..2, 1..2> {{ {constants} }}
role Client[{clients}] {{
var won: bool = false
var seen: option<1..2> = none
{members}
}}
"""


def _draw_lock(rng):
    constants = rng.choice(_EXPIRIES)
    acquire, finish = rng.choice(
        (
            ("let lease = kv.grant(); won := kv.put_if_absent(1, 1, lease)", "kv.renew(lease)"),
            ("let lease = kv.grant(); won := kv.put_if_absent(1, 1, lease)", "kv.revoke(lease)"),
            ("won := kv.put_if_absent(1, 1, kv.with_ttl)", "kv.delete_if_value(1, 1)"),
            ("won := kv.put_if_absent(1, 1, kv.with_ttl)", "kv.put(1, 2, kv.keep_ttl)"),
            ("won := kv.put_if_absent(1, 1)", "kv.expire(1)"),
        )
    )
    wait = rng.choice(("sleep 1; ", "")) if constants else ""
    declared = "punctual " if wait else ""
    return (
        constants,
        rng.choice((1, 2)),
        f"{declared}process {{ {acquire}; {wait}{finish}; won := false }}",
    )


def _draw_update(rng):
    versions = rng.choice(("const VERSIONS = 6", "const CONTENT_VERSIONS = true"))
    weakness = rng.choice(("UNKNOWN_OUTCOMES = 1", "STALE_READS = 1", "SNAPSHOT_LISTS = false"))
    write = rng.choice(("kv.put_if_version(1, 0, 2)", "kv.put_fenced(2, 0, 1, 2)"))
    read = rng.choice(("kv.get(1)", "kv.list().get(1)"))
    code = (
        f"try {{ if {write} != none {{ won := true }} }} catch {{ kv.delete(1) }}; seen := {read}"
    )
    return f"{versions}; const {weakness}", rng.choice((1, 2)), f"process {{ {code} }}"


def _draw_watch(rng):
    calls = ["kv.put(1, 1)", rng.choice(("kv.put(2, 2)", "kv.delete(1)"))]
    calls.insert(rng.randrange(3), rng.choice(("kv.watch()", "kv.watch(1)", "kv.watch(1, {1})")))
    members = f"""process {{ {"; ".join(calls)} }}
on kv.changed(_, value, _) {{ {rng.choice(("seen := value", "seen := value; kv.unwatch()"))} }}
on kv.compacted(oldest) {{ {rng.choice(("won := oldest > 2", "kv.watch(oldest)"))} }}"""
    return f"const VERSIONS = 6; const COMPACTIONS = {rng.randrange(2)}", 1, members


def write_joined_events(rng):
    """Clients that record the outcome of a write in the step of the store, which may execute it late."""
    write = rng.choice(
        (
            "kv.put_if_absent(1, wanted)",
            "kv.put_if_value(1, 1, 2)",
            "kv.put_if_version(1, 0, wanted) != none",
            "kv.delete(1)",
        )
    )
    record = rng.choice(
        (
            "if ok { tx.write(1, wanted); tx.commit } else { tx.abort }",
            "if ok { tx.commit; last := some(self) }",
            "last := if ok then some(self) else none",
        )
    )
    before = rng.choice(("", "kv.put(1, 1)", "tx.write(1, 2)"))
    on_timeout = rng.choice(("tx.unknown", "skip", "tx.unknown; tx.begin", "wanted := 2"))
    versions = 5 if "version" in write else 0
    budgets = ("0", "1", "1; const RESENDS = false")
    return f"""spec joined_events
import "std/store.dsm"
use kv: Store<1..1, 1..2> {{ const UNKNOWN_OUTCOMES = {rng.choice(budgets)}; const VERSIONS = {versions} }}
history tx: transactions<1..1, 0..2> = 0
ghost last: option<Client> = none
role Client[{rng.choice((1, 1, 2))}] {{
var won: bool = false
var wanted: 1..2 = 1
process {{
tx.begin
var ok = false
try {{
{before}
atomic {{ ok := {write}; {record} }}
}} catch {{ {on_timeout} }}
won := ok
}}
}}
{rng.choice(("", "guarantee serializable(tx)", "guarantee no_uncommitted_read(tx)"))}
"""


def write_visibility(rng):
    """Workers whose work may outlast the visibility time of their item."""
    work = rng.choice(("sleep 1", "sleep 2", "sleep 1; jobs.extend(item); sleep 1"))
    return f"""spec visibility
import "std/queue.dsm"
use jobs: Queue<Worker, 1..2> {{ const CAPACITY = 3; const VISIBILITY = 2 }}
role Producer {{
start {{ jobs.publish(1){rng.choice(("", "; jobs.publish(2)"))} }}
}}
role Worker[{rng.choice((1, 2))}] {{
var current: 0..2 = 0
punctual on jobs.deliver(item) {{ current := item; {work}; current := 0 }}
}}
"""
