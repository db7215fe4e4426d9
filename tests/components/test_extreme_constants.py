"""The constants of the standard components accept their extreme values."""

import pytest

from dsmc.frontend.compile import load
from dsmc.frontend.prelude.components import COMPONENTS
from dsmc.frontend.typecheck.program import check_spec
from dsmc.ir import types as t
from tests.support.common import words
from tests.support.component_uses import write_use

LARGEST = 2**63 - 1
#: The limit on the size of a spec allows a little more, depending on the spec's length.
MOST_THREADS = 500_000
#: The least and greatest values that compile, while the other constants have their defaults.
EXTREMES = {
    ("CausalBroadcast", "POSTS"): (1, 4096),
    ("Database", "DISCONNECTS"): (0, 4095),
    ("Queue", "CAPACITY"): (1, LARGEST),
    ("Queue", "MAX_VISIBILITY"): (0, LARGEST),
    ("Queue", "TIMEOUTS"): (0, LARGEST),
    ("Queue", "VISIBILITY"): (0, LARGEST),
    ("Queue", "WORKERS"): (1, MOST_THREADS),
    ("ReliableBroadcast", "POSTS"): (1, LARGEST),
    ("RemoteCall", "CALLS"): (1, LARGEST),
    ("RemoteCall", "CANCELLATIONS"): (0, LARGEST),
    ("RemoteCall", "DELAY"): (0, LARGEST),
    ("RemoteCall", "RETRIES"): (-1, LARGEST),
    ("RemoteCall", "SLOW_TIMEOUTS"): (-1, LARGEST),
    ("RemoteCall", "TIMEOUT"): (0, LARGEST),
    ("RemoteCall", "WORKERS"): (0, MOST_THREADS),
    ("Retry", "REQUESTS"): (1, LARGEST),
    ("Retry", "RETRIES"): (0, LARGEST),
    ("Store", "COMPACTIONS"): (0, 1000),
    ("Store", "LAST_VERSION"): (1, 4096),
    ("Store", "LEASES"): (1, 1000),
    ("Store", "STALE_READS"): (0, 1000),
    ("Store", "TTL"): (0, LARGEST),
    ("Store", "UNKNOWN_OUTCOMES"): (0, 1000),
    ("Store", "VERSIONS"): (0, 4096),
    ("Topic", "CAPACITY"): (0, LARGEST),
    ("Topic", "GROUPS"): (1, 4096),
    ("Topic", "PARTITIONS"): (1, 20),
    ("Topic", "REBALANCES"): (0, LARGEST),
}


@pytest.mark.parametrize(("component", "constant"), EXTREMES)
def test_the_extremes_compile(lowered, component, constant):
    for value in EXTREMES[component, constant]:
        assert lowered(write_use(component, f"const {constant} = {value}")).actions


@pytest.mark.parametrize("component", COMPONENTS)
def test_every_number_has_its_extremes_and_every_switch_compiles(spec, lowered, component):
    (job,) = load(spec(write_use(component)))
    for name, default in check_spec(job.files, job.instance).constants:
        constant = name.rpartition(".")[2]
        if isinstance(default.type, t.Int):
            assert (component, constant) in EXTREMES
        elif default.type == t.BOOL:
            lines = f"const {constant} = {str(not default.value).lower()}"
            if constant == "PROMPT_EXPIRY":
                lines += "; const TTL = 1"
            assert lowered(write_use(component, lines)).actions


@pytest.mark.verdicts
def test_a_queue_with_more_places_than_a_map_has_keys_is_decided(checked):
    text = write_use("Queue", "const CAPACITY = 4100") + "invariant one { part.items().len <= 1 }"
    assert words(checked(text))["one"] == "holds"


@pytest.mark.verdicts
def test_a_server_that_does_not_wait_needs_no_workers(checked):
    text = write_use("RemoteCall", "const WORKERS = 0").replace("return", "served := true; return")
    report = checked(text + "var served: bool = false\nreachable runs { served }")
    assert words(report)["runs"] == "reachable"
