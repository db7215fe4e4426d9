"""Events that one node records in another's transaction."""

import pytest

from dsmc.base.diagnostics import Mistakes
from tests.support.agreement import assert_agree, assert_c_agrees
from tests.support.common import system_of, words

pytestmark = pytest.mark.verdicts

#: Optimistic concurrency control. Without validation, an update is lost.
SERVED = """spec served
const VALIDATES = true
message Finish(seen: 0..2)
history tx: transactions<0..0, 0..2> = 0
var store: 0..2 = 0
role Client[2] {
  on start { atomic { tx.begin; tx.read(0, store); send Finish(store) to Server.1 } }
}
role Server {
  on Finish(seen) from c {
    if VALIDATES and seen != store { tx[c].abort; return }
    store := c.index + 1
    tx[c].write(0, store)
    tx[c].commit
  }
}
no lost_update(tx)
reachable orphaned { store == 1 and not Client.1.up }
faults { crash Client }
"""
BROKEN = SERVED.replace("= true", "= false")


def test_a_transaction_outlives_its_client(checked):
    assert set(words(checked(SERVED)).values()) == {"holds", "reachable"}


def test_the_anomaly_is_that_of_the_clients(checked):
    (trace,) = (r.trace for r in checked(BROKEN).results if r.word == "violated")
    assert {name for name, _ in trace.anomaly.transactions} == {"Client.1", "Client.2"}
    assert trace.steps[-1].said[-1] == "Client.2: commits"


def test_the_anomaly_can_follow_a_crash(checked):
    text = BROKEN.replace("from c {", "from c when c in down {") + "var down: set<Client> = {}"
    text = text.replace("role Client[2] {", "role Client[2] {\n on crash { down += self }")
    (trace,) = (r.trace for r in checked(text).results if r.word == "violated")
    assert len(trace.anomaly.dependencies) == 2


@pytest.mark.parametrize("text", [SERVED, BROKEN], ids=["correct", "broken"])
def test_the_engines_agree_with_the_oracle(text):
    assert_agree(system_of(text))
    assert_c_agrees(system_of(text))


def test_a_second_commit_is_an_error(checked):
    assert words(checked(SERVED, "duplicate at most 1"))["no_range_error"] == "violated"


def test_sessions_of_one_node_can_overlap(checked):
    text = """history tx: transactions<0..0, 0..2> = 0
    role A { on start {
      for n in 1..2 { tx[(self, n)].begin; tx[(self, n)].read(0, 0) }
      for n in 1..2 { tx[(self, n)].write(0, n); tx[(self, n)].commit }
    } }
    no lost_update(tx)
    """
    assert list(words(checked(text)).values()) == ["violated"]


@pytest.mark.parametrize(
    "event", ["tx[1].abort", "tx[(c, -1)].abort", "tx[(c, 0, 0)].abort", "k[c].show(true)"]
)
def test_misuse(lowered, event):
    with pytest.raises(Mistakes) as caught:
        lowered(SERVED.replace("tx[c].abort", event) + "history k: replicas<bool, bool>")
    assert [problem.code for problem in caught.value.diagnostics] == ["D531"]


@pytest.mark.parametrize("owner", ["Shop", "(Shop, 0)"])
def test_a_role_with_one_node_names_that_node(checked, owner):
    report = checked(f"""history s: saga<1..1>
        role Shop {{ on start {{ s[self].begin; s[{owner}].step(1); s[self].end(false) }} }}
        guarantee all_or_compensated(s)""")
    assert report.result("all_or_compensated").word == "violated"
