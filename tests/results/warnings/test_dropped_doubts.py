"""A doubt is dropped only by a variant that has every run of its hazard. Each mistake has a correct twin."""

import pytest

import dsmc
from dsmc.checker import api
from dsmc.checker.review.hazards import pitfalls


@pytest.fixture
def list_doubts(spec):
    def run(text):
        report = api.check(*dsmc.load(spec(text)))
        return sorted({found.code for found in report.warnings if not found.is_warning})

    return run


# D865

STORE = """history tx: transactions<1..2, 0..1> = 0
guarantee atomicity({subject})
faults {{ restart Store at most 1 }}
role Store {{
  stable rows: map<1..2, 0..1>
  stable log: set<1..2>
  stable undo: bool
  stable began: bool
  proc put(k: 1..2) {{ atomic {{ tx.write(k, 1); rows[k] := 1 }} }}
  on restart {{
    if undo {{ rows := [k: 0 for k in 1..2]; undo := false }}
    if log == {{1, 2}} {{ rows := [k: 1 for k in 1..2] }}
    tx.recover(rows)
  }}
  {kind} {{ if not began {{ {code} }} }}
}}
"""
BEGIN = "began := true; tx.begin"
COMMIT = "atomic { undo := false; tx.commit }"
LOG_EACH = "{ atomic { tx.write(k, 1); log += k } }; rows := [k: 1 for k in 1..2]; tx.commit"
LOGS = {
    "early undo": (f"{BEGIN}; undo := true; put(1); put(2); {COMMIT}", []),
    "late undo": (f"{BEGIN}; put(1); undo := true; put(2); {COMMIT}", ["D865"]),
    "optional write": (
        f"{BEGIN}; pick n in 1..2; put(1); undo := true; if n == 2 {{ put(2) }}; {COMMIT}",
        ["D865"],
    ),
    "cleared before the commit": (
        f"{BEGIN}; undo := true; put(1); put(2); undo := false; tx.commit",
        [],
    ),
    "cleared between the writes": (
        f"{BEGIN}; undo := true; put(1); undo := false; undo := true; put(2); {COMMIT}",
        ["D865"],
    ),
    "cleared before an abort": (
        f"{BEGIN}; undo := true; put(1); either {{ put(2); {COMMIT} }}"
        " or { undo := false; rows[1] := 0; tx.abort }",
        ["D865"],
    ),
    "last entry of a range commits": (f"{BEGIN}; for k in 1..2 {LOG_EACH}", []),
    "last entry of a sequence commits": (f"{BEGIN}; for k in [2, 1] {LOG_EACH}", []),
    "late undo in a loop": (
        f"{BEGIN}; for k in 1..2 {{ put(k); undo := true }}; {COMMIT}",
        ["D865"],
    ),
}


@pytest.mark.parametrize("kind", ["process", "on start"])
@pytest.mark.parametrize("name", LOGS)
def test_a_log_must_cover_every_crash_between_two_writes(list_doubts, name, kind):
    code, doubts = LOGS[name]
    assert list_doubts(STORE.format(subject="tx", kind=kind, code=code)) == doubts


@pytest.mark.parametrize("name", ["early undo", "late undo"])
def test_a_named_transaction_is_whole_at_its_commit(list_doubts, name):
    code, doubts = LOGS[name]
    text = STORE.format(subject="tx", kind="process", code=code)
    text = text.replace("stable began: bool", "stable began: bool; stable session: 1..2")
    assert list_doubts(name_session(text, "(self, session)")) == doubts


@pytest.mark.parametrize(("added", "doubts"), [(2, ["D865"]), (1, [])])
def test_other_code_may_add_a_key_just_before_the_writes(list_doubts, added, doubts):
    code = f"atomic {{ {BEGIN} }}; for k in keys {{ put(k) }}; tx.commit"
    kind = f"""var keys: set<1..2> = {{1}}
    action add when began {{ keys += {added} }}
    process"""
    assert list_doubts(STORE.format(subject="tx", kind=kind, code=code)) == doubts


def test_a_commit_by_a_recovery_does_not_make_a_transaction_whole(list_doubts):
    text = """history tx: transactions<1..2, 0..1> = 0
    guarantee atomicity(tx)
    faults { restart Store at most 1 }
    role Store {
      stable rows: map<1..2, 0..1>
      stable stage: 0..2
      on restart { if stage == 1 { tx[self].commit; stage := 2 }; tx.recover(rows) }
      process {
        if stage == 0 {
          atomic { tx[self].begin; stage := 1 }
          for k in 1..2 { atomic { tx[self].write(k, 1); rows[k] := 1 } }
          atomic { tx[self].commit; stage := 2 }
        }
      }
    }"""
    assert list_doubts(text) == ["D865"]


@pytest.mark.parametrize(
    ("code", "doubts"),
    [
        ("tx.begin; put(1); put(2); atomic { began := true; tx.commit }", ["D865"]),
        (f"pick n in 1..2; {BEGIN}; for k in 1..n {{ put(k) }}; tx.commit", ["D865"]),
        (LOGS["early undo"][0], []),
        (LOGS["late undo"][0], []),
    ],
    ids=["overwritten", "like a whole one", "correct", "left to the reading"],
)
def test_rows_do_not_excuse_a_half_that_their_reading_misses(list_doubts, code, doubts):
    assert list_doubts(STORE.format(subject="tx, Store.rows", kind="process", code=code)) == doubts


def name_session(text, session):
    for method in ("begin", "write", "commit", "abort"):
        text = text.replace(f"tx.{method}", f"tx[{session}].{method}")
    return text


@pytest.mark.parametrize("name", LOGS)
def test_a_fixed_session_shows_its_last_write(list_doubts, name):
    code, doubts = LOGS[name]
    text = STORE.format(subject="tx", kind="process", code=code)
    assert list_doubts(name_session(text, "self")) == doubts


@pytest.mark.parametrize("name", ["early undo", "late undo"])
def test_rows_do_not_excuse_a_half_in_a_fixed_session(list_doubts, name):
    writes, doubts = {
        "early undo": ("undo := true; put(1); put(2)", []),
        "late undo": ("put(1); undo := true; put(2)", ["D865"]),
    }[name]
    text = f"""history tx: transactions<1..2, 0..1>
    guarantee atomicity(tx, Store.rows)
    faults {{ restart Store at most 1 }}
    role Store {{
      stable rows: map<1..2, 0..1>
      stable undo: bool
      stable open: bool
      stable began: bool
      var reset: bool
      proc put(k: 1..2) {{ atomic {{ tx.write(k, 1); rows[k] := 1 }} }}
      on restart {{
        if undo {{ rows := [k: 0 for k in 1..2]; undo := false }}
        tx.recover(rows)
        if open {{ atomic {{ tx[self].unknown; open := false }} }}
      }}
      process {{
        if not began {{
          atomic {{ began := true; tx.begin; open := true }}
          {writes}
          atomic {{ undo := false; open := false; tx.commit }}
        }}
        atomic {{ tx.begin; open := true; reset := true }}
      }}
      process {{
        await reset
        atomic {{
          tx.write(1, 0); tx.write(2, 0); rows := [k: 0 for k in 1..2]
          tx.commit; open := false; reset := false
        }}
      }}
    }}"""
    assert list_doubts(name_session(text, "self")) == doubts


# D881

PAGES = """faults {{ restart A at most {restarts} }}
role A {{
  stable disk: map<1..2, bool>
  var dirty: set<1..2> = {{1, 2}}
  {code}
}}
invariant checked {{ {condition} }}
"""
FLUSH = "for page in dirty { disk[page] := true }"
IN_ORDER = "A.disk[2] implies A.disk[1]"


@pytest.mark.parametrize(
    ("code", "restarts", "doubts"),
    [
        (f"process {{ {FLUSH} }}", 0, ["D881"]),
        (f"on start {{ {FLUSH} }}", 1, ["D881"]),
        (f"proc flush() {{ {FLUSH} }}\nprocess {{ flush(); atomic {{ flush() }} }}", 0, ["D881"]),
        (f"on start {{ {FLUSH} }}", 0, []),
        (f"process {{ atomic {{ {FLUSH} }} }}", 1, []),
    ],
    ids=["thread", "crash", "one copy of two", "one step", "atomic"],
)
def test_iterations_commute_only_within_one_step(list_doubts, code, restarts, doubts):
    assert list_doubts(PAGES.format(code=code, restarts=restarts, condition=IN_ORDER)) == doubts
    unordered = "A.dirty == {1, 2}"
    assert list_doubts(PAGES.format(code=code, restarts=restarts, condition=unordered)) == []


def test_locks_in_the_order_of_a_set_avoid_a_deadlock(list_doubts):
    text = """var locked: map<1..2, bool>
    role Worker[2] {
      var keys: set<1..2> = {1, 2}
      process {
        for k in keys { atomic { await not locked[k]; locked[k] := true } }
        locked := [k: false for k in 1..2]
      }
    }"""
    assert list_doubts(text) == ["D881"]


@pytest.mark.parametrize(("number", "doubts"), [("k", ["D881"]), ("if got then 2 else 1", [])])
def test_a_synchronous_handler_records_the_order_of_a_loop(list_doubts, number, doubts):
    text = f"""history c: replicas<1..2, bool>
    history b: broadcast<1..2>
    guarantee fifo_order(b)
    message M(k: 1..2) synchronous
    role A {{ on start {{ b.send(1); b.send(2); for k in {{1, 2}} {{ c.apply(k); send M(k) to B }} }} }}
    role B {{ var got: bool
      on M(k) {{ b.deliver({number}); got := true }} }}"""
    assert list_doubts(text) == doubts


@pytest.mark.parametrize(("page", "doubts"), [(2, ["D881"]), (3, [])])
@pytest.mark.parametrize(
    "claim",
    [
        "reachable alone { A.seen == {PAGE} }\nmodel m { expect alone unreachable }",
        "scenario alone impossible {\n...\nexpect A.seen == {PAGE}\n}",
    ],
    ids=["goal", "scenario"],
)
def test_that_no_run_exists_may_rely_on_the_order(list_doubts, claim, page, doubts):
    text = """role A { var seen: set<1..3>
      process { for k in {1, 2} { seen += k } } }
    invariant small { 3 not in A.seen }
    """
    assert list_doubts(text + claim.replace("PAGE", str(page))) == doubts


@pytest.mark.parametrize(("pages", "doubts"), [("{1, 2}", ["D881"]), ("{1}", [])])
def test_other_code_may_fill_a_set_just_before_its_loop(list_doubts, pages, doubts):
    code = f"""var asked: bool
    var todo: set<1..2>
    action fill when asked {{ todo := {pages} }}
    process {{ asked := true; for page in todo {{ disk[page] := true }} }}"""
    assert list_doubts(PAGES.format(restarts=0, code=code, condition=IN_ORDER)) == doubts


@pytest.mark.parametrize(
    ("steps", "seen", "doubts"), [(2, "{2}", ["D881"]), (3, "{2}", ["D881"]), (3, "{1, 2}", [])]
)
def test_a_loop_in_any_order_takes_the_steps_that_a_scenario_counts(
    list_doubts, steps, seen, doubts
):
    text = f"""role A {{ var seen: set<1..3>
      process {{ for k in {{1, 2}} {{ seen += k }} }} }}
    invariant small {{ 3 not in A.seen }}
    scenario early impossible {{ {"A step; " * steps}expect A.seen == {seen} }}
    """
    assert list_doubts(text) == doubts


# D853


def write_operation(name, stage, call, result=""):
    method, _, _ = call.partition("(")
    return (
        f"action {name} when stage == {stage} {{ begin h.{call}; await stage == {stage};"
        f" end h.{method}{result}; stage := {stage + 1} }}"
    )


@pytest.mark.parametrize(("value", "doubts"), [(0, ["D853"]), (1, [])])
def test_an_overlap_hides_no_later_operation(list_doubts, value, doubts):
    text = f"""history h: register<0..1> = 0
    guarantee read_your_writes(h)
    var stage: 0..4
    role A {{
      action watch when stage == 0 {{
        begin h.read; stage := 1; await stage == 3; end h.read -> 1; stage := 4
      }}
      {write_operation("put", 1, "write(1)")}
      {write_operation("get", 2, "read", f" -> {value}")}
    }}"""
    assert list_doubts(text) == doubts


@pytest.mark.parametrize(("value", "doubts"), [(1, ["D853"]), (2, [])])
def test_a_violation_may_need_the_sessions_of_two_roles(list_doubts, value, doubts):
    text = f"""history h: register<0..2> = 0
    guarantee sequential(h)
    var stage: 0..4
    role A {{
      {write_operation("put", 0, "write(1)")}
      {write_operation("get", 2, "read", " -> 2")}
    }}
    role B {{
      {write_operation("put", 1, "write(2)")}
      {write_operation("get", 3, "read", f" -> {value}")}
    }}"""
    assert list_doubts(text) == doubts


# D806


@pytest.mark.parametrize(("crashes", "doubts"), [("crash A; crash B", ["D806"]), ("crash A", [])])
def test_a_violation_may_need_faults_in_two_starts(list_doubts, crashes, doubts):
    text = f"""message M
    message N
    role A {{ start {{ broadcast M to C }} }}
    role B {{ start {{ broadcast N to C }} }}
    role C[2] {{
      var has_m: bool
      var has_n: bool
      on M {{ has_m := true }}
      on N {{ has_n := true }}
    }}
    faults {{ {crashes} }}
    quiescent one_agrees {{ C.1.has_m == C.2.has_m or C.1.has_n == C.2.has_n }}"""
    assert list_doubts(text) == doubts


def test_a_run_without_faults_hides_no_crash_before_start(list_doubts):
    text = """message M
    var has_sent: bool
    var storms: 0..5
    action storm when storms < 5 { storms += 1 }
    role A { start { send M to B; has_sent := true } }
    role B {
      var got: bool
      var is_early: bool
      on start { is_early := not has_sent }
      on M { got := true }
    }
    faults { crash A when storms == 5 }
    quiescent arrives { B.got and not B.is_early }"""
    assert list_doubts(text) == ["D806"]


# D811


def test_a_sample_without_a_repeat_clears_no_quorum(list_doubts, monkeypatch):
    monkeypatch.setattr(pitfalls, "_SITUATION_STATES", 1)
    text = """message M
    role A[2] { on start { send M to B; send M to B } }
    role B {
      var done: bool
      process { receive 2 of M { skip }; receive { M { skip } }; receive { M { done := true } } }
    }
    quiescent finishes { B.done }"""
    assert list_doubts(text) == ["D811"]


@pytest.mark.parametrize(
    ("condition", "doubts"),
    [
        ("C.p == 2 or C.q == 2", ["D811"]),
        ("C.p == 2 or C.q < 2", ["D811"]),
        ("C.p >= 1 and C.q >= 1", []),
    ],
    ids=["both kinds", "one kind only", "neither"],
)
def test_a_violation_may_need_two_kinds_of_repeat_to_be_discarded(list_doubts, condition, doubts):
    text = """message P
    message Q
    role S[2] { start { send P to C; send P to C; send Q to C; send Q to C } }
    role C { var p: 0..2; var q: 0..2
      on 2 of P { p += 1 }
      on 2 of Q { q += 1 } }
    """
    assert list_doubts(text + f"quiescent finishes {{ {condition} }}") == doubts


# Several kinds


@pytest.mark.parametrize(
    ("condition", "doubts"),
    [
        ("B.first == 2 implies A.sent", ["D806", "D881"]),
        ("B.first != 2", ["D881"]),
        ("B.first != 0 implies B.got", []),
    ],
    ids=["both", "one", "neither"],
)
def test_a_violation_may_need_two_kinds_of_doubt(list_doubts, condition, doubts):
    text = """message M
    role A { stable sent: bool; start { send M to B; sent := true } }
    role B { var got: bool; var todo: set<1..2> = {1, 2}; var first: 0..2
      on M { got := true; for k in todo { if first == 0 { first := k } } } }
    faults { crash A at most 1 }
    """
    assert list_doubts(text + f"invariant checked {{ {condition} }}") == doubts


@pytest.mark.parametrize(
    ("undo", "doubts"), [("k == 1", ["D865", "D881"]), ("true", [])], ids=["one key", "every key"]
)
def test_a_half_transaction_may_need_another_order_of_its_writes(list_doubts, undo, doubts):
    code = f"{BEGIN}; for k in {{1, 2}} {{ if {undo} {{ undo := true }}; put(k) }}; undo := false; tx.commit"
    assert list_doubts(STORE.format(subject="tx", kind="process", code=code)) == doubts
