"""Specs that send for ever, while messages with a delay bound pile up."""

import pytest

from dsmc.checker.api import check, load
from dsmc.checker.options import Limits, Options
from tests.support.common import words

RENEWALS = """spec renewals
message Renew
message Beat
network {network} delay at most 1
role Holder {{
  timer period: 0..2
  deadline renew when period == 0 {{ period := 2; {sends} }}
}}
role Store {{
  timer ttl: 0..{ttl} = {ttl}
  var expired: bool = false
  var heard: 0..9 = 0
  on Renew {{ heard := min(heard + 1, 1); if not expired {{ ttl := {ttl} }} }}
  on Beat {{ skip }}
  deadline expire when not expired and ttl == 0 {{ expired := true }}
}}
faults {{ {faults} }}
"""
STAYS = "invariant stays { Store.expired implies Store.ttl == 0 }"
ONE, TWO = "send Renew to Store", "send Renew to Store; send Beat to Store"
#: Minimising and finding unused handlers would take most of the time, and are tested elsewhere.
BRIEF = {"threads": 1, "minimise": False}


@pytest.fixture
def decide(spec):
    def run(properties, faults="partition at most 1", states=None, **parts):
        parts = {"network": "fifo", "sends": ONE, "ttl": 4, **parts}
        text = RENEWALS.format(faults=faults, **parts) + properties
        return check(*load(spec(text)), Options(limits=Limits(states=states), **BRIEF))

    return run


@pytest.mark.not_in_ci(but=["partition at most 1 heals-fifo", "restart Store at most 1-unordered"])
@pytest.mark.parametrize("network", ["fifo", "unordered"])
@pytest.mark.parametrize(
    "faults", ["partition at most 1 heals", "restart Store at most 1", "pause Store at most 1"]
)
def test_endless_renewals_are_decided(decide, network, faults):
    report = decide(STAYS, faults, network=network)
    assert set(words(report).values()) == {"holds"}
    assert any("merges identical messages" in note for note in report.notes)


def test_a_violation_far_beyond_the_growth_keeps_its_length(decide):
    properties = STAYS + "\ninvariant alive { not Store.expired }"
    report = decide(properties, ttl=60)
    bounded = decide(properties + "\nexplore while network.len <= 40", ttl=60)
    assert words(report)["stays"] == "holds"
    assert report.result("alive").steps == bounded.result("alive").steps > 60


def test_a_run_that_only_the_cap_allows_is_not_reported(spec):
    text = RENEWALS.format(network="fifo", sends=ONE, ttl=4, faults="partition at most 1 heals")
    text = text.replace("{ skip }", "{ beats := min(beats + 1, 9) }\nvar beats: 0..9 = 0")
    text = text.replace("timer period", f"start {{ {'send Beat to Store; ' * 3} }}\ntimer period")
    report = check(*load(spec(text + "invariant three { Store.beats <= 3 }")), Options(threads=1))
    assert words(report)["three"] == "holds"


@pytest.mark.parametrize(("heals", "verdict"), [("heals", "holds"), ("", "violated")])
def test_liveness_is_decided_while_messages_pile_up(decide, heals, verdict):
    report = decide("eventually reached { Store.heard > 0 }", f"partition at most 1 {heals}")
    assert words(report)["reached"] == verdict


@pytest.mark.not_in_ci("2000")
@pytest.mark.parametrize("states", [100, 2_000])
def test_growth_that_remains_names_its_sender(decide, states):
    report = decide(STAYS, sends=TWO, states=states)
    assert words(report)["stays"] == "unknown"
    assert any("`Holder renew` sends Renew, Beat" in note for note in report.notes)


LATE = """spec late
message Renew
message Beat
network fifo delay at most 1
role Holder {{
  timer period: 0..1
  {kind} renew when period == 0 {{ period := 1; {sends} }}
}}
role Store {{
  timer ttl: 0..{ttl}
  var granted: bool = false
  var count: 0..1 = 0
  on Renew {{ {renew} }}
  on Beat {{ skip }}
  timeout grant when not granted {{ granted := true; ttl := {ttl} }}
  timeout expire when granted and ttl == 0 and count == 0 {{ count += {added} }}
}}
faults {{ partition at most 1 }}
"""
#: The lease expires only after more messages have piled up than the brief search allows.
FAR = {
    "kind": "deadline",
    "sends": "; ".join([TWO] * 9),
    "ttl": 16,
    "renew": "if granted { ttl := 16 }",
}


@pytest.fixture
def check_late(spec):
    def run(rest, properties=(), states=20_000, **parts):
        parts = {"kind": "timeout", "ttl": 30, "renew": "skip", "added": "1", **parts}
        options = Options(properties=properties, limits=Limits(states=states), **BRIEF)
        return check(*load(spec(LATE.format(**parts) + rest)), options)

    return run


def test_only_the_users_limits_end_the_search_for_a_run(check_late):
    rest = "invariant alive { Store.count == 0 }\n"
    report = check_late(rest, ("alive",), states=5_000, **FAR)
    bounded = check_late(rest + "explore while network.len <= 400", ("alive",), **FAR)
    assert words(report)["alive"] == "violated"
    assert report.result("alive").steps == bounded.result("alive").steps


def test_no_higher_cap_delays_the_search_for_a_run_that_needs_no_merged_message(check_late):
    parts = {**FAR, "sends": "; ".join([ONE] * 18)}
    report = check_late("invariant alive { Store.count == 0 }", states=5_000, **parts)
    assert words(report) == {"alive": "violated", "deadline_renew": "holds"}
    variants = list(dict.fromkeys(attempt.variant for attempt in report.attempts))
    assert variants[1:4] == [
        "more than 2 identical messages merged",
        "at most 256 messages in each channel",
        "messages piling up",
    ]


def test_coverage_is_sought_beyond_the_growth(check_late):
    rest = "reachable low { Store.ttl == 15 }\nmodel m { expect covered }"
    report = check_late(rest, states=10_000, **FAR)
    unmet = {one.property for one in report.unmet_expectations}
    assert unmet == {"deadline_renew", "no_range_error"}


@pytest.mark.parametrize("sends", [ONE, TWO])
def test_a_late_expected_violation_ends_the_search_for_range_errors(check_late, sends):
    rest = "invariant under { Store.count != 1 }\nmodel m { expect under violated }"
    assert words(check_late(rest, sends=sends)) == {"under": "violated"}


@pytest.mark.not_in_ci(but=["send Renew to Store; send Beat to Store"])
@pytest.mark.parametrize("sends", [ONE, TWO])
def test_an_expected_range_error_is_sought_beyond_the_last_witness(check_late, sends):
    rest = "reachable low { Store.ttl == 1 }\nmodel m { expect no_range_error violated }"
    assert not check_late(rest, sends=sends, added="2 - count").unmet_expectations
