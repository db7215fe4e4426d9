"""Compares the verdicts by id with those of the whole system, on generated services and mutated logs.

`python -m tests.support.id_trials FIRST COUNT [SHAPE]` runs more seeds than the tests do.
"""

# ruff: noqa: T201

import sys
import tempfile
from collections import Counter
from contextlib import suppress
from functools import partial
from pathlib import Path
from random import Random

from dsmc.log.api import LogChecker
from dsmc.log.moves import Moves
from dsmc.log.reading import read_logs
from dsmc.log.search import Search
from dsmc.log.timeline import Timeline
from dsmc.log.whole import SystemChecker
from tests.support.generator import load_text
from tests.support.log_trials import TooHardError, has_run, mutate, simulate, write_log

MOST_STATES = 1500
IDS = ("symbols Id[SIZE]", "symbols Id[SIZE]", "type Id = 1..SIZE", "role Id[SIZE] {}")
FAULTS = (
    "restart A", "restart B", "restart A, B at most 1", "restart B at most 2 between steps",
    "crash B at most 1", "lose", "duplicate at most 1", "duplicate Ask", "partition",
)  # fmt: skip
BACKEND_FAULTS = (
    "",
    "restart A at most 1",
    "restart B at most 1",
    "restart A, B at most 2",
    "duplicate at most 1",
    "lose at most 1",
)
#: Members of role B that make the ids share state, or that just avoid it.
SHARING = (
    "var total: 0..1 = 0\n action bump(i in Id) when total == 0 { total := 1; emit got(i, true) }",
    "action peek(i in Id) when exists j in Id: seen[j] { emit got(i, true) }",
    "action wipe(i in Id) { seen := [j: false for j in Id]; emit got(i, false) }",
    "action pair(i in Id, j in Id) when seen[j] { emit got(i, false) }",
    "var last: option<Id> = none\n"
    " action mark(i in Id) when last == none { last := some(i); emit got(i, true) }",
    "action quiet(i in Id) when seen[i] { seen[i] := false; emit beat }",
    "action many(i in Id) when {j for j in Id if seen[j]}.len > 1 { emit got(i, false) }",
)
SEPARATE = (
    "action tick { emit beat }",
    "action flush { seen := [j: false for j in Id]; emit beat }",
    "action expire { for j in Id { seen[j] := false } }",
    "var open: bool = true\n action flip { open := not open; emit beat }\n"
    " action use(i in Id) when open and seen[i] { emit got(i, true) }",
    "var held: set<Id>\n action hold(i in Id) when i not in held { held += i; emit got(i, false) }\n"
    " action free(i in held) { held -= i }",
    "action tell(i in Id) when not seen[i] {"
    " seen[i] := true; emit got(i, true); send Answer(i, true) to A.1 }",
)


def write_spec(rng):
    """Return a client and a server with two or three ids, and whether the ids share state."""

    def maybe(text, chance=0.5):
        return text if rng.random() < chance else ""

    def declare_storage():
        return rng.choice(("stable", "stable", "volatile"))

    def announce(resend=""):
        return f"{maybe('start { emit up }')}\n on restart {{ {maybe('emit up;', 0.7)} {resend or 'skip'} }}"

    shares, ids = rng.random() < 0.2, rng.choice(IDS)
    extra = rng.choice(SHARING) if shares else maybe(rng.choice(SEPARATE), 0.6)
    resend = maybe("for j in Id { if stage[j] == 1 { send Ask(j) to B.1 } }", 0.3)
    text = f"""spec service
{ids.replace("SIZE", rng.choice("223"))}
event up
event beat
event began(i: Id)
event got(i: Id, ok: bool)
event ended(i: Id, ok: bool)
message Ask(i: Id)
message Answer(i: Id, ok: bool)
role A {{
 {declare_storage()} stage: map<Id, 0..2>
 {announce(resend)}
 action begin(i in Id) when stage[i] == 0 {{ stage[i] := 1; emit began(i); send Ask(i) to B.1 }}
 on Answer(i, ok) {maybe("when stage[i] == 1", 0.8)} {{ stage[i] := 2; emit ended(i, ok) }}
}}
role B {{
 {declare_storage()} seen: map<Id, bool>
 {announce()}
 on Ask(i) {{
  {maybe("if seen[i] { reply Answer(i, true); return }")}
  pick ok in bool
  seen[i] := true
  {maybe("emit got(i, ok)", 0.9)}
  reply Answer(i, ok)
 }}
 {extra}
}}
faults {{ {"; ".join({f.split()[0]: f for f in rng.sample(FAULTS, rng.randint(0, 2))}.values())} }}
"""
    return text, shares or (ids.startswith("role") and "partition" in text)


def write_backend(rng, has_database):
    """Return a spec whose threads pass two ids through a queue, and whether the ids share state."""

    def choose(*texts):
        return rng.choice(texts)

    store = choose("done += i", "done += i; emit got(i, false)")
    work = "if i in done { emit got(i, false) } else { done += i; emit ended(i, true) }"
    sharing = ["jobs.publish_ordered(0, i)", "last := not last", "pick j in Id; done -= j"]
    if has_database:
        level = choose("", "snapshot_isolation")
        store = choose(
            "db.insert(left(i), true)",
            f"db.begin({level}); db.write(left(i), true); emit got(i, false); db.commit()",
            f"db.begin({level}); db.write(right(i), true); db.write(left(i), true); db.rollback()",
        )
        work = choose(
            "let ok = db.insert_if_absent(right(i), true); emit ended(i, ok)",
            "let row = db.read(left(i)); emit got(i, row != none); db.delete(left(i))",
            f"try {{ db.begin({level}); db.update(left(i), false); db.insert(right(i), true);"
            " db.commit(); emit ended(i, true) } catch { emit ended(i, false) }",
            "db.begin(); db.read_for_update(left(i)); emit got(i, true); count[i] := true;"
            " either { throw } or { db.commit() }",
        )
        sharing += [
            "db.scan()",
            "db.claim(true)",
            "db.begin(serializable); db.commit()",
            "db.begin()",
        ]
    shares = rng.random() < 0.15
    steps = rng.sample(["jobs.publish(i)", "emit began(i)", store], 3)
    text = f"""spec backend
import "std/queue.dsm"
{'import "std/database.dsm"' * has_database}
symbols Id[2]
enum Row {{ left(i: Id), right(i: Id) }}
use jobs: Queue<B, Id> {{ const TIMEOUTS = {choose(0, 1)}; const WORKERS = {choose(1, 1, 2)} }}
{"use db: Database<Row, bool>" * has_database}
var done: set<Id>
var last: bool
ghost count: map<Id, bool>
event up
event began(i: Id)
event got(i: Id, ok: bool)
event ended(i: Id, ok: bool)
role A {{
 stable seen: set<Id>
 on restart {{ emit up }}
 {choose("action", "timeout[1]", "timeout[2]")} begin(i in Id) when i not in seen {{
  seen += i; {"; ".join(steps)}; {rng.choice(sharing) if shares else "skip"}
 }}
}}
role B[{choose(1, 2)}] {{
 on restart {{ {choose("emit up", "emit up", "skip")} }}
 on jobs.deliver(i) {{
  {choose("", "emit got(i, true)", "jobs.ack()")}
  {work}
  {choose("", "", "either { throw } or { skip }")}
 }}
}}
faults {{ {choose(*BACKEND_FAULTS)} }}
"""
    return text, shares


SHAPES = {
    "service": write_spec,
    "queue": partial(write_backend, has_database=False),
    "database": partial(write_backend, has_database=True),
}


def scramble(lines, rng):
    """Mutate a log, or give one of its lines to another id."""
    at, other = rng.randrange(len(lines)), rng.choice(lines)
    if rng.random() < 0.8 or not (lines[at].values and other.values):
        return mutate(lines, rng)
    changed = lines[at]._replace(values=(other.values[0], *lines[at].values[1:]))
    return [*lines[:at], changed, *lines[at + 1 :]]


def can_finish(whole, paths, skew):
    """Does a short search of the whole system find a run for the logs that ends without work?"""

    def is_quiescent(point):
        steps = whole.machine.list_raw_steps(point.state)
        return not any(whole.system.actions[step[0]].origin.kind.is_work for step in steps)

    timeline = Timeline(whole.system, read_logs(paths, whole.system), skew)
    search = Search(Moves(whole.machine, timeline, accepts=is_quiescent, keeps_messages=True))
    search.resume(MOST_STATES, MOST_STATES)
    return search.found is not None


def run_trial(seed, folder, shape="service"):
    """Check the logs of one spec both ways. Returns how often each pair of verdicts occurred."""
    rng, counts = Random(seed), Counter()
    text, shares = SHAPES[shape](rng)
    job, complete = load_text(text), rng.random() < 0.3
    whole = SystemChecker(job, complete=complete, partial=not complete)
    # Without a declared count, a role of two or three ids is not taken for a fixed cluster.
    by_id = LogChecker(
        job if shares else load_text(text.replace("Id[2]", "Id[1]").replace("Id[3]", "Id[1]")),
        complete=complete,
        partial=not complete,
    )
    for _ in range(6 if shape == "database" else 2):  # that compiles slowly
        lines = simulate(whole.machine, rng, rng.randint(5, 12) * (1 if shape == "service" else 2))
        for number in range(4 if lines else 0):
            log, skew = scramble(lines, rng) if number else lines, rng.choice((None, None, 0, 2))
            if not log:
                continue
            paths = [write_log(whole.system, log, folder / "log.jsonl")]
            found = by_id.check(paths, None, skew, MOST_STATES)
            context = f"seed {seed}, {skew=}, {complete=}\n{text}\n{paths[0].read_text()}\n{found}"
            if shares:
                assert found.ids is None, context
                return Counter(["shared"])
            assert found.ids or shape == "service" or not found.sharing, context
            expected = whole.check(read_logs(paths, whole.system), skew, MOST_STATES)
            verdict = (
                "skipped" if found.ids and found.ids.skipped and found.conforms else found.verdict
            )
            if found.unexplained and found.unexplained[0].is_missing:
                assert found.verdict == "unknown" or not can_finish(whole, paths, skew), context
                verdict = "conforms"  # but for the work that is left
            verdict = "skipped" if any("late" in text for text in found.assumptions) else verdict
            pair = str(verdict), "limit" if "limit" in expected.reason else str(expected.verdict)
            if pair == ("diverges", "unknown") and shape != "service":  # its search may give up
                with suppress(TooHardError):
                    assert not has_run(whole.machine, log, skew, may_overrun=True), context
                pair = "diverges", "limit"
            # The whole system looks for a late start only if its first line is stuck.
            late = ("diverges",) * (shape != "service" and not complete)
            agreeing = {"skipped": ("conforms", "unknown", *late)}.get(pair[0], (pair[0],))
            assert pair[0] == "unknown" or pair[1] in (*agreeing, "limit"), f"{context}\n{expected}"
            assert number or (
                verdict != "skipped" and (verdict == "conforms" or not expected.conforms)
            ), context
            counts[pair] += 1
    return counts


if __name__ == "__main__":
    total = Counter()
    with tempfile.TemporaryDirectory() as name:
        for seed in range(int(sys.argv[1]), int(sys.argv[1]) + int(sys.argv[2])):
            try:
                total += run_trial(seed, Path(name), *sys.argv[3:])
            except AssertionError as error:
                total["failed"] += 1
                print(error)
    print("by id, whole system:", dict(total))
    sys.exit(total["failed"] > 0)
