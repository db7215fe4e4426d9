"""Generated specs give the same results with any threads, compilers, store and checkpoint."""

import re
import shutil
from random import Random

import pytest

from dsmc import Options
from dsmc.backends.c import RUNTIME
from dsmc.checker.api import check
from dsmc.reports.search_notes import describe_engine
from tests.support.fuzz.compare import Comparison, Way
from tests.support.generator import generate, load_text
from tests.support.generator.shapes.hidden_loops import write_hidden_loops
from tests.support.instruments import SANITIZERS, run_python
from tests.support.miniature import THRESHOLDS

#: Between them, these have liveness, symmetry, messages, observers and zones.
SHAPES = ("hidden loops", "lock", "pipeline", "history", "amounts")

pytestmark = pytest.mark.skipif(not shutil.which("gcc"), reason="TinyCC has no threads")


def test_every_threshold_is_lowered():
    header = (RUNTIME / "thresholds.h").read_text(encoding="utf-8")
    assert set(re.findall(r"#define (\w+) ", header)) == set(THRESHOLDS)


@pytest.mark.usefixtures("second_worker")
def test_hidden_loops():
    for seed in range(6):
        Comparison(write_hidden_loops(Random(seed))).compare(Way("threads", (str(seed),)))


@pytest.mark.usefixtures("second_worker")
def test_generated_specs():
    for seed, shape in enumerate(SHAPES):
        Comparison(generate(seed, [shape]).text).compare(Way("threads", (str(seed),)))


@pytest.mark.not_in_ci("address")
@pytest.mark.parametrize("sanitizer", SANITIZERS)
def test_the_sanitizers_report_nothing(sanitizer, tmp_path):
    if run_python(sanitizer, tmp_path, ["-c", "pass"]) != 0:
        pytest.skip(f"the {sanitizer} sanitizer does not work here")
    test = "from tests.search.test_machines import test_generated_specs; test_generated_specs()"
    assert run_python(sanitizer, tmp_path, ["-c", test]) == 0
    assert any(tmp_path.glob("*/code.so"))


def test_a_report_names_both_compilers(second_worker):
    second_worker.is_miniature = True
    job = load_text(write_hidden_loops(Random(0)))
    engine = check(job, Options(engine="c", threads=2, to_the_end=True)).statistics.engine
    assert "(C by tcc and cc, 2 threads," in describe_engine(engine, 1000, "states")
