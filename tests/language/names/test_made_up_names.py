"""A name that dsmc makes up is never taken for one of the spec."""

import pytest

from dsmc import load
from dsmc.backends.c.codegen.pool import Pool
from dsmc.backends.c.codegen.registers import Registers
from dsmc.base.frozen import replace
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job, program_of
from dsmc.frontend.lower import lower
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.fresh import Fresh
from dsmc.ir.names import escape_name, written
from tests.support.common import words
from tests.support.laws.renaming import list_generated_stems

pytestmark = pytest.mark.verdicts

#: For a made-up name, a spec that violates a property, whatever its NAME is.
NAMESAKES = {
    "rest": """var todo: set<1..3> = {1, 2}
    var out: 0..3 = 0
    proc work() {
      let NAME = todo
      for k in todo { out := k }
      out := 1 + NAME.len
    }
    role R { process { work() } }
    invariant small { out < 3 }""",
    "locked": """var m: map<0..1, mutex>
    role R { var k: 0..1 = 1; var z: 0..1; var n: 0..1
      proc work(NAME: 0..1) { lock m[z] { n := NAME } }
      process { work(k) } }
    invariant i { R.n == 0 }""",
    "had": """var m: rwlock
    role R { var k: bool = false; var n: bool = true
      proc work(NAME: bool) { lock m shared { lock m shared { n := NAME } } }
      process { work(k) } }
    invariant i { R.n }""",
    "said": """message M
    role S[2] { on start { send M to R } }
    role R { var k: 0..1 = 1; var n: 0..1
      proc work(NAME: 0..1) { receive 2 of M { n := NAME } }
      process { work(k) } }
    invariant i { R.n == 0 }""",
    "result": """component Call { var failed: bool = false
      callback should_abort(NAME: (bool, bool)): bool
      action finish { if should_abort((true, true)) { failed := true } } }
    role R { use c: Call
      on c.should_abort((late, lost)) { return late and lost } }
    invariant never_fails { not R.c.failed }""",
}


def name_corrections(path):
    (job,) = load(path)
    return [found.name for found in list_corrections(job, compile_job(job))]


@pytest.mark.parametrize("is_taken", [False, True])
@pytest.mark.parametrize("name", NAMESAKES)
def test_a_local_may_have_a_made_up_name(spec, checked, name, is_taken):
    text = NAMESAKES[name].replace("NAME", name if is_taken else "other")
    assert "violated" in words(checked(text)).values()
    assert ("made-up-names" in name_corrections(spec(text))) == is_taken


def test_the_law_of_renaming_draws_the_made_up_names():
    assert {*NAMESAKES, "timer", "slow", "checked"} <= list_generated_stems()


def test_a_new_name_differs_from_the_local_of_a_hidden_procedure():
    name = Fresh([(s.Let("slow~1~", x.TRUE),)]).make_own("slow")
    assert name != "slow~1~"
    assert written(name) == "slow"


def test_the_credit_of_a_merged_message_is_no_variable_of_a_role(spec):
    text = """message up
    role credit[2] { timeout again { broadcast up to others }; on up { } }
    faults { crash credit at most 1 }"""
    (job,) = load(spec(text))
    system = lower(replace(program_of(job), most_copies=1, counts_merges=True))
    names = [variable.name for variable in system.variables]
    assert list(map(written, names)).count("credit.up") == 2
    assert len(set(names)) == len(names)


def test_a_local_hides_no_table_or_function_in_c():
    pool = Pool()
    tables = [pool.wide(code, 2) for code in (1, 2)]
    assert Registers(pool).bind("wide") not in tables
    assert Registers(pool).bind("f_next") != Registers(pool).function("next_1")


def test_escaped_names_stay_distinct():
    names = ["c.f", "c_2e_f", "c_5f_2e_f", "c_2e.", "c.2e_", "f~1", "f_7e_1"]
    assert len(set(map(escape_name, names))) == len(names)


@pytest.mark.parametrize("senders", ["_ in S", "S"])
def test_a_sender_without_a_name_is_not_collected(spec, checked, senders):
    text = """message M(v: 0..1)
    role S[2] { on start { send M(1) to R } }
    role R { var differ: bool = true
    on 2 of M(v) from SENDERS as acks { differ := {a for a in acks}.len > 1 } }
    invariant i { R.differ }""".replace("SENDERS", senders)
    assert words(checked(text))["i"] == "violated"
    assert ("unnamed-sender" in name_corrections(spec(text))) == (senders != "S")
