"""A guarantee sees every recorded event in its order, or a warning says which one it has passed over."""

import pytest

import dsmc
from dsmc.base.frozen import replace
from dsmc.checker import api
from dsmc.reduce.plan import Reductions
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text
from tests.support.specs.unseen_events import (
    write_outbox,
    write_restored_replica,
    write_top_level_request,
    write_unfinished_writer,
)

PLAIN = dsmc.Options(engine="python", threads=1)
WAYS = {
    "python": PLAIN,
    "reduced c": replace(PLAIN, engine="c", compiler="tcc", reductions=Reductions(after=0)),
}


@pytest.fixture
def check(spec):
    def run(text, way="python"):
        (job,) = dsmc.load(spec(text))
        return api.check(job, WAYS[way])

    return run


def list_codes(report):
    return [warning.code for warning in report.warnings]


# ---------------------------------------------------------------- deferred deliveries

_DELIVER, _SEND = "b.deliver(question)", "b.send(answer, to: Reader.1)"
_SHOW = "send Show(answer) to Reader"
ANSWERS = {
    "outbox": f"db.begin(); {_DELIVER}; {_SEND}; db.commit(); {_SHOW}",
    "on commit": f"db.begin(); on commit {{ {_DELIVER} }}; {_SEND}; db.commit(); {_SHOW}",
    "atomic": f"db.begin(); {_DELIVER}; atomic {{ {_SEND} }}; db.commit(); {_SHOW}",
    "early message": f"db.begin(); {_DELIVER}; {_SEND}; {_SHOW}; db.commit()",
    "block and early message": f"db.begin(); on commit {{ {_DELIVER} }}; {_SEND}; {_SHOW}; db.commit()",
}


@pytest.mark.parametrize(
    ("answer", "way"), [*((answer, "python") for answer in ANSWERS), ("atomic", "reduced c")]
)
def test_a_waiting_delivery_causes_the_answer(check, answer, way):
    report = check(write_outbox(ANSWERS[answer]), way)
    assert report.result("causal_order").word == "violated"
    assert report.result("no_creation").word == "holds"


@pytest.mark.parametrize("code", ANSWERS.values(), ids=ANSWERS)
def test_a_reader_that_waits_for_the_question_keeps_causal_order(check, code):
    report = check(write_outbox(code, waits=True))
    assert report.result("causal_order").word == "holds"
    assert "D887" not in list_codes(report)


def test_a_delivery_in_one_of_two_transactions_causes_the_answer(check):
    code = f"db.begin(); {_DELIVER}; other.begin(); {_SEND}; other.commit(); {_SHOW}; db.commit()"
    report = check(write_outbox(code) + "use other: Database<bool, bool>")
    assert report.result("causal_order").word == "violated"


def test_an_answer_before_the_delivery_does_not_depend_on_it(check):
    report = check(write_outbox(f"db.begin(); {_SEND}; {_DELIVER}; db.commit(); {_SHOW}"))
    assert report.result("causal_order").word == "holds"


def test_a_rollback_erases_the_answer_with_its_cause(check):
    attempt = f"db.begin(); {_DELIVER}; {_SEND}"
    code = f"{attempt}; db.rollback(); {attempt}; db.commit(); {_SHOW}"
    report = check(write_outbox(code, waits=True))
    assert report.result("causal_order").word == "holds"
    assert not report.surprises


def test_an_answer_does_not_wait_if_another_database_can_carry_it(check):
    report = check(f"""
        import "std/database.dsm"
        enum Post {{ question, answer }}
        use db: Database<bool, bool>
        use other: Database<bool, bool>
        history b: broadcast<Post>
        var is_read: bool = false
        role Asker {{ on start {{ b.send(question) }} }}
        role Responder {{ process {{
          db.begin(); {_DELIVER}; {_SEND}; other.write(true, true); await is_read; db.commit()
        }} }}
        role Reader {{ process {{ await true in other.rows; b.deliver(answer); is_read := true }} }}
        guarantee causal_order(b)
    """)
    assert report.result("causal_order").word == "violated"


@pytest.mark.parametrize(
    "ending",
    ["atomic { b.deliver(3) }; db.commit()", "db.rollback(); send Go to self"],
    ids=["atomic delivery", "rollback"],
)
def test_an_answer_does_not_wait_if_it_can_be_delivered_without_the_commit(check, ending):
    report = check(f"""
        import "std/database.dsm"
        use db: Database<bool, bool>
        history b: broadcast<1..3>
        message Go
        role Peer {{
          process {{ b.send(1); b.send(2); db.begin(); b.deliver(1); b.send(3); {ending} }}
          on Go {{ b.deliver(3) }}
        }}
        guarantee fifo_order(b)
    """)
    assert report.result("fifo_order").word == "violated"


@pytest.mark.parametrize(
    "saving",
    ["db.write(true, true)", "db.begin(); db.write(true, true); db.commit()"],
    ids=["autocommit", "transaction"],
)
def test_an_answer_does_not_wait_if_a_write_after_its_rollback_can_carry_it(check, saving):
    report = check(f"""
        import "std/database.dsm"
        use db: Database<bool, bool>
        history b: broadcast<1..3>
        role Peer {{ process {{
          b.send(1); b.send(2); db.begin(); b.deliver(1); b.send(3); db.rollback(); {saving}
        }} }}
        role Reader {{ process {{ await true in db.rows; b.deliver(3) }} }}
        guarantee fifo_order(b)
    """)
    assert report.result("fifo_order").word == "violated"


_CELLS = """
component Cell {
  shared var is_set: bool = false
  proc start() { atomic { transaction.begin(true, undo) } }
  proc put() { atomic { is_set := true } }
  proc finish() { atomic { transaction.commit(true) } }
  atomic proc undo() { is_set := false; transaction.abort(true) }
}
use one: Cell
use two: Cell
"""


def write_sibling(signal, sibling, *, begin="db.begin()", commit="db.commit()", nodes=1):
    """Other code answers on a `signal` from a transaction, which commits only after the answer is read."""
    return f"""
        import "std/database.dsm"
        enum Post {{ question, answer }}
        use db: Database<bool, bool>
        history b: broadcast<Post>
        message Ask
        message Go
        message Show
        message Seen
        role Asker {{ on start {{ b.send(question); send Ask to Responder.1 }} }}
        role Responder[{nodes}] {{
          var is_ready: bool = false
          on Ask {{ {begin}; {_DELIVER}; {signal}; receive {{ Seen {{ skip }} }}; {commit} }}
          {sibling}; {_SEND}; send Show to Reader }}
        }}
        role Reader {{ on Show {{ b.deliver(answer); send Seen to Responder.1; {_DELIVER} }} }}
        guarantee causal_order(b)
    """


@pytest.mark.parametrize(
    "sibling",
    ["action relay when is_ready { is_ready := false", "process { await is_ready"],
    ids=["action", "process"],
)
def test_other_code_of_the_node_answers_a_waiting_delivery(check, sibling):
    report = check(write_sibling("is_ready := true", sibling))
    assert report.result("causal_order").word == "violated"


@pytest.mark.parametrize(("receiver", "verdict"), [(1, "violated"), (2, "holds")])
def test_a_waiting_delivery_is_a_cause_only_at_its_node(check, receiver, verdict):
    text = write_sibling(f"send Go to Responder.{receiver}", "on Go { skip", nodes=2)
    assert check(text).result("causal_order").word == verdict
    with open_text(text) as sample:
        assert compare(sample).agrees


def test_a_delivery_that_nobody_can_notice_causes_no_message_of_another_thread(check):
    report = check(write_sibling("db.write(true, true)", "process { skip"))
    assert report.result("causal_order").word == "holds"


@pytest.mark.parametrize("cell", ["one", "two"])
def test_a_component_of_the_user_may_show_a_waiting_delivery(check, cell):
    sibling = f"process {{ await {cell}.is_set"
    text = write_sibling(f"{cell}.put()", sibling, begin="one.start()", commit="one.finish()")
    assert check(text + _CELLS).result("causal_order").word == "violated"


def test_a_direct_write_of_the_rows_shows_a_waiting_delivery(check):
    report = check(write_sibling("db.rows[true] := true", "process { await true in db.rows"))
    assert report.result("causal_order").word == "violated"
    assert list_codes(report) == ["D857"]


_ROW = "init { db.rows[true] := false }"
_AFTER_A_MISS = "process { db.begin(); let job = db.claim(%s); await job == none"
#: What the thread with the delivery does, the code before the answer, and whether that code notices it.
NOTICES = {
    "skipped row": ("db.write(true, true)", _AFTER_A_MISS % "false", True),
    "row with another value": ("db.write(true, true)", _AFTER_A_MISS % "true", False),
    "hidden variable": ("skip", "process { await db.open != {}", True),
    "wait": (
        "db.write(true, true)",
        "process { is_ready := true; db.write(true, false); is_ready := false }\n"
        "process { await is_ready",
        True,
    ),
}


@pytest.mark.parametrize(("signal", "sibling", "is_noticed"), NOTICES.values(), ids=NOTICES)
def test_a_dependency_through_a_lock_is_an_excuse(check, signal, sibling, is_noticed):
    report = check(write_sibling(signal, sibling) + _ROW)
    result = report.result("causal_order")
    assert result.word == "holds"
    assert ("D884" in list_codes(report)) == is_noticed


def test_a_delivery_of_a_waiting_answer_gets_a_warning(check):
    report = check("""
        import "std/database.dsm"
        use db: Database<bool, bool>
        history b: broadcast<1..3>
        var is_read: bool = false
        role Peer { process {
          b.send(1); b.send(2); db.begin(); b.deliver(1); b.send(3); await is_read; db.commit()
        } }
        role Reader { process { await db.open != {}; b.deliver(3); is_read := true } }
        guarantee fifo_order(b)
    """)
    assert report.result("fifo_order").word == "holds"
    assert list_codes(report) == ["D887"]


def test_a_delivery_may_wait_in_only_one_call_of_its_procedure(check):
    report = check("""
        import "std/database.dsm"
        use db: Database<bool, bool>
        history b: broadcast<1..2>
        var stage: 0..2 = 0
        proc take(post: 1..2) { b.deliver(post) }
        role Writer { process { b.send(1); await stage == 1; b.send(2); stage := 2 } }
        role Reader { process {
          db.begin(); atomic { take(2); stage := 1 }; await stage == 2; take(1); db.commit()
        } }
        guarantee fifo_order(b)
    """)
    assert report.result("fifo_order").word == "holds"
    assert "D887" in list_codes(report)


# ---------------------------------------------------------------- top-level clients


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize(
    "sender", ["role Peer { on start { %s } }", "fair action post when stage == 0 { %s }"]
)
@pytest.mark.parametrize(("rest", "verdict"), [("skip", "violated"), ("b.deliver(2)", "holds")])
def test_top_level_code_that_delivers_belongs_to_the_group(check, way, sender, rest, verdict):
    text = f"""
        history b: broadcast<1..2>
        var stage: 0..2 = 0
        {sender % "b.send(1); b.send(2); stage := 1"}
        fair action take when stage == 1 {{ b.deliver(1); {rest}; stage := 2 }}
        guarantee reliable(b)
    """
    assert check(text, way).result("reliable").word == verdict


@pytest.mark.parametrize(("message", "verdict"), [(1, "violated"), (2, "holds")])
def test_top_level_code_must_deliver_its_own_message(check, message, verdict):
    report = check(f"""
        history b: broadcast<1..2>
        var stage: 0..2 = 0
        role Peer {{ on start {{ b.send(1); b.deliver(1) }} }}
        action post when stage == 0 {{ b.send(2); stage := 1 }}
        fair action take when stage == 1 {{ b.deliver({message}); stage := 2 }}
        guarantee available(b)
    """)
    assert report.result("available").word == verdict


@pytest.mark.parametrize(("shows", "verdict"), [("false", "violated"), ("true", "holds")])
def test_top_level_code_that_shows_is_a_replica(check, shows, verdict):
    report = check(f"""
        history c: replicas<1..1, 0..1>
        var is_done: bool = false
        role Site {{ on start {{ c.apply(1); c.show(1) }} }}
        fair action take when not is_done {{ is_done := true; if {shows} {{ c.apply(1); c.show(1) }} }}
        guarantee convergent(c)
    """)
    assert report.result("convergent").word == verdict


@pytest.mark.parametrize("kind", ["operation", "transaction", "update"])
@pytest.mark.parametrize(("is_answered", "verdict"), [(False, "violated"), (True, "holds")])
def test_a_top_level_request_needs_a_response(check, kind, is_answered, verdict):
    text = write_top_level_request(kind, is_answered=is_answered) + "guarantee available(h)"
    assert check(text).result("available").word == verdict
    with open_text(text) as sample:
        assert compare(sample).agrees


def test_a_top_level_update_answers_a_role_that_is_no_replica(check):
    report = check("""
        history c: replicas<bool, bool>
        var asked: bool = false
        role User { on start { c.request; asked := true } }
        fair action update when asked { c.apply(true); asked := false }
        guarantee available(c)
    """)
    assert report.result("available").word == "holds"


def test_a_top_level_read_keeps_its_own_key(check):
    report = check("""
        history h: kv<bool, 0..1>
        var is_reading: bool = false
        fair action ask when not is_reading { is_reading := true; begin h.get(true) }
        fair action answer when is_reading { is_reading := false; end h.get -> 1 }
        role Client { process { loop { begin h.get(false); end h.get -> 0 } } }
        guarantee convergent(h)
    """)
    assert report.result("convergent").word == "holds"


@pytest.mark.parametrize(
    ("read", "is_vacuous"), [("skip", True), ("begin h.read; end h.read -> 1", False)]
)
def test_a_top_level_write_is_not_in_the_session_of_a_node(check, read, is_vacuous):
    report = check(f"""
        history h: register<0..1>
        var is_written: bool = false
        action write when not is_written {{ is_written := true; begin h.write(1); end h.write; {read} }}
        role Client {{ process {{ await is_written; begin h.read; end h.read -> 0 }} }}
        guarantee read_your_writes(h)
    """)
    assert bool(report.result("read_your_writes").vacuity) == is_vacuous


# ---------------------------------------------------------------- late accesses


@pytest.mark.parametrize(
    ("late_access", "guarantee", "verdict"),
    [
        ("tx.write(2, 2)", "guarantee read_committed", "violated"),
        ("tx.write(1, 2)", "no lost_update", "violated"),
        ("tx.read(1, 2)", "guarantee read_committed", "violated"),
        ("tx.read_where(1, 2, 1..2)", "guarantee read_committed", "violated"),
        ("tx.read(2, 1)", "guarantee read_committed", "holds"),
    ],
)
def test_an_access_of_a_transaction_that_counts_is_judged(check, late_access, guarantee, verdict):
    report = check(write_unfinished_writer(late_access, guarantee))
    name = guarantee.removeprefix("guarantee ").replace(" ", "_")
    assert report.result(name).word == verdict


def test_the_monitors_see_a_late_access(check):
    text = write_unfinished_writer("tx.write(2, 2)", "guarantee read_committed")
    assert check(text, "reduced c").result("read_committed").word == "violated"


def test_an_access_of_a_transaction_that_no_other_has_read_is_not_judged(check):
    text = write_unfinished_writer("tx.write(1, 2)", "no lost_update", is_read=False)
    assert check(text).result("no_lost_update").word == "holds"


# ---------------------------------------------------------------- restarted replicas


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize(("syncs", "excuses"), [(False, ["convergent_recovered"]), (True, [])])
def test_a_search_decides_whether_a_restarted_replica_is_excused(check, syncs, excuses, way):
    result = check(write_restored_replica(syncs=syncs), way).result("convergent")
    assert result.word == "holds"
    assert [excuse.name for excuse in result.excuses] == excuses


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize(("syncs", "verdict"), [(False, "violated"), (True, "holds")])
def test_recovered_covers_a_restarted_replica(check, syncs, verdict, way):
    text = write_restored_replica(syncs=syncs, words=", recovered")
    assert check(text, way).result("convergent_recovered").word == verdict


@pytest.mark.parametrize("way", WAYS)
def test_replicas_that_are_all_silent_after_an_update_do_not_converge(check, way):
    text = """
        history c: replicas<1..1, 0..1>
        role Site[2] { action look when false { c.show(1) }; on start { c.apply(1) } }
        guarantee convergent(c, recovered)
    """
    assert check(text, way).result("convergent_recovered").word == "violated"


# ---------------------------------------------------------------- nested options


@pytest.mark.parametrize(
    ("type", "form"),
    [
        ("seq<Nested, 1>", "[{}]"),
        ("set<Nested>", "{{{}}}"),
        ("option<seq<Nested, 1>>", "some([{}])"),
        ("seq<option<Nested>, 1>", "[some({})]"),
        ("seq<seq<Nested, 1>, 1>", "[[{}]]"),
        ("(Nested, bool)", "({}, true)"),
    ],
)
def test_none_differs_from_some_none(check, type, form):
    text = f"""
        type Nested = option<option<bool>>
        history c: replicas<1..1, {type}>
        role A {{ on start {{ c.apply(1); c.show({form.format("none")}) }} }}
        role B {{ on start {{ c.apply(1); c.show({form.format("some(none)")}) }} }}
        guarantee convergent(c)
    """
    assert check(text).result("convergent").word == "violated"


def test_a_register_tells_nested_options_apart(check):
    text = """
        history h: register<seq<option<option<bool>>, 1>> = [none]
        role A { process { begin h.read; end h.read -> [some(none)] } }
        guarantee linearizable(h)
    """
    assert check(text).result("linearizable").word == "violated"


# ---------------------------------------------------------------- the reference interpreter


@pytest.mark.parametrize(
    "text",
    [
        *map(write_outbox, ANSWERS.values()),
        write_unfinished_writer("tx.write(2, 2)", "guarantee read_committed"),
        write_restored_replica(syncs=False, words=", recovered"),
        write_restored_replica(syncs=True, words=", recovered"),
    ],
    ids=[*ANSWERS, "late access", "lost update", "synced update"],
)
def test_the_interpreter_agrees(text):
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


# ---------------------------------------------------------------- warnings


@pytest.mark.parametrize(
    ("coordinator", "codes"),
    [
        ("pick yes in bool; k.vote(yes); send Go(true) to Shard", ["D885"]),
        ("pick yes in bool; k.vote(yes); send Go(yes) to Shard", []),
        ("k.vote(true); send Go(true) to Shard", []),
    ],
)
def test_a_commit_after_an_ignored_veto_gets_a_warning(check, coordinator, codes):
    report = check(f"""
        history k: commit<Shard>
        message Yes
        message Go(commit: bool)
        role Shard {{ on start {{ k.vote(true); send Yes to Boss }}; on Go(commit) {{ k.decide(commit) }} }}
        role Boss {{ on Yes {{ {coordinator} }} }}
        guarantee atomicity(k)
    """)
    assert report.result("atomicity").word == "holds"
    assert list_codes(report) == codes


@pytest.mark.parametrize(
    ("code", "faults", "codes"),
    [
        ("db.write(1, 1); c.show(1); save: db.commit()", "fail save", ["D886"]),
        ("c.show(1); db.write(1, 1); save: db.commit()", "fail save", ["D886"]),
        ("db.write(1, 1); c.show(1); db.commit()", "crash Site", ["D886"]),
        ("db.write(1, 1); k.decide(true); db.rollback()", "", ["D886"]),
        ("db.write(1, 1); c.show(1); db.commit()", "", []),
        ("db.write(1, 1); save: db.commit(); c.show(1)", "fail save", []),
        ("db.write(1, 1); atomic { c.show(1) }; db.rollback()", "", []),
        ("db.write(1, 1); k.vote(true); k.decide(false); db.rollback()", "", []),
        (
            "db.write(1, 1); pick yes in bool; k.decide(yes); if yes { db.commit() } else { db.rollback() }",
            "",
            [],
        ),
        ("let row = db.read(1); c.show(0); db.rollback()", "", []),
    ],
)
def test_an_event_that_survives_a_rollback_gets_a_warning(check, code, faults, codes):
    report = check(f"""
        import "std/database.dsm"
        use db: Database<1..1, 0..1>
        history c: replicas<1..1, 0..1>
        history k: commit<Site>
        role Site {{ process {{ try {{ db.begin(); {code} }} catch {{ skip }} }} }}
        faults {{ {faults} }}
        guarantee convergent(c)
        guarantee atomic_commit(k, ac1)
    """)
    assert [found for found in list_codes(report) if found == "D886"] == codes


@pytest.mark.parametrize(
    ("network", "sender", "codes"),
    [
        ("synchronous", "on start { for n in 1..2 { send M(n) to R; b.send(n) } }", ["D887"]),
        ("synchronous", "on start { for n in 1..2 { b.send(n); send M(n) to R } }", []),
        ("fifo", "on start { for n in 1..2 { send M(n) to R; b.send(n) } }", []),
        (
            "fifo",
            "process { send M(1) to R; await arrived; b.send(1); b.send(2); send M(2) to R }",
            ["D887"],
        ),
        ("fifo", "on start { send M(1) to R }; process { await arrived; b.send(1) }", ["D887"]),
        ("fifo", "on start { send M(1) to R; b.send(2) }", []),
        (
            "fifo",
            "process { b.send(1); send M(2) to R; await arrived; b.send(2); send M(1) to R }",
            ["D887"],
        ),
    ],
)
@pytest.mark.parametrize("shares_search", [False, True])
def test_a_delivery_before_its_send_gets_a_warning(spec, network, sender, codes, shares_search):
    text = f"""
        history b: broadcast<1..2>
        message M(n: 1..2) {network}
        var arrived: bool = false
        role S {{ {sender} }}
        role R {{ on M(n) {{ b.deliver(n); arrived := true }} }}
        guarantee fifo_order(b)
    """
    report = api.check(*api.load(spec(text)), ends_early=shares_search)
    assert report.result("fifo_order").word == "holds"
    assert list_codes(report) == codes
