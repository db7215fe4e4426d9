"""A commit history with ids judges each transaction alone: `k[t].vote(yes)`."""

import pytest

from dsmc import Mistakes
from dsmc.backends.python.machine import PythonMachine
from dsmc.reduce.monitors.rewrite import add_monitors
from tests.support.common import system_of, words

DESIGN = """{ids}
history k: commit<Shard>
role Client[2] {{ }}
role Shard {{ process {{ {code} }} }}
guarantee {guarantee}
"""
IDS = {
    "numbers": ("", "1", "7"),
    "wide numbers": ("", "0", "1000000"),
    "symbols": ("symbols Tx[2]", "Tx.1", "Tx.2"),
    "members": ("enum Tx { buy, sell }", "buy", "sell"),
    "nodes": ("", "Client.1", "Client.2"),
    "nodes of any role": ("const ANY: Node = Shard.1", "Client.1", "ANY"),
}
COMMITS = "k[{a}].vote(true); k[{a}].decide(true); "


def write_spec(code, guarantee="atomicity(k)", ids="numbers"):
    declaration, a, b = IDS[ids]
    return DESIGN.format(ids=declaration, code=code.format(a=a, b=b), guarantee=guarantee)


def find_diagnosis(report):
    return next(result.trace.diagnosis for result in report.results if result.trace)


@pytest.mark.parametrize("ids", IDS)
@pytest.mark.parametrize(
    ("second", "verdict"),
    [("k[{b}].vote(false); k[{b}].decide(false)", "holds"), ("k[{b}].decide(true)", "violated")],
)
def test_each_transaction_has_its_own_votes(checked, ids, second, verdict):
    assert words(checked(write_spec(COMMITS + second, ids=ids)))["atomicity"] == verdict


@pytest.mark.parametrize(
    ("second", "guarantee", "sentence"),
    [
        ("k[{b}].decide(true)", "atomicity(k)", "Shard committed, although Shard had not voted"),
        ("k[{b}].vote(true); k[{b}].decide(false)", "atomic_commit(k, ac3)", "Shard aborted"),
        ("k[{b}].vote(true)", "no_blocking(k)", "Shard voted yes and never decides"),
        ("k[{b}].vote(false)", "atomic_commit(k, ac5)", "Shard never decides"),
    ],
)
def test_the_headline_names_the_transaction(explained, second, guarantee, sentence):
    report = explained(write_spec(COMMITS + second, guarantee))
    assert f"in transaction 7, {sentence}" in find_diagnosis(report).sentence


def test_an_id_without_events_needs_no_decision(checked):
    text = write_spec(COMMITS + "k[{b}].decide(false)", "atomic_commit(k, ac5)")
    assert words(checked(text))["atomic_commit_ac5"] == "holds"


@pytest.mark.parametrize(("ids", "has_monitor"), [("symbols", True), ("wide numbers", False)])
def test_few_ids_have_a_monitor(ids, has_monitor):
    system = system_of(write_spec(COMMITS + "k[{b}].decide(false)", ids=ids))
    monitored = add_monitors(system, range(len(system.properties)))
    assert (monitored is not None) == has_monitor
    assert PythonMachine(monitored.system if monitored else system).initial()[0]


@pytest.mark.parametrize(
    ("code", "message"),
    [
        ("k[1].vote(true); k.decide(true)", "names no transaction"),
        ("k.vote(true); k[1].decide(true)", "names no transaction"),
        ("k[1].vote(true); k[self].decide(true)", "but another of `k` is"),
        ("k[(self, 1)].vote(true)", "expected the id of a transaction"),
        ("k[1].vote(true); k[1].decide(true, 1)", "`decide` takes a `bool`"),
    ],
)
def test_wrong_ids_are_refused(lowered, code, message):
    with pytest.raises(Mistakes, match=message):
        lowered(write_spec(code))


@pytest.mark.parametrize(("first", "is_advised"), [("k.vote(true); ", True), ("", False)])
def test_a_second_vote_without_an_id_gets_advice(explained, first, is_advised):
    report = explained(write_spec(f"{first}k.vote(false); k.decide(true)"))
    details = find_diagnosis(report).details
    assert any("`k[t].vote(yes)`" in line for line in details) == is_advised


@pytest.mark.parametrize(("vetoed", "is_warned"), [(1, True), (2, False)])
def test_an_ignored_veto_counts_only_in_its_transaction(explained, vetoed, is_warned):
    report = explained(f"""history k: commit<Shard>
    role Coordinator {{ on start {{ k[{vetoed}].vote(false); k[3].vote(false) }} }}
    role Shard {{ on start {{ k[1].vote(true); k[1].decide(true) }} }}
    guarantee atomicity(k)""")
    assert any(warning.code == "D885" for warning in report.warnings) == is_warned
