"""Every value, actor and step number in a diagram is that of the run.

`tests/project/test_counterexamples.py` makes the same comparison for the shipped models.
"""

import re
from collections import Counter
from functools import partial

import pytest

from dsmc.base.diagnostics import Mistakes
from tests.support import generator, readme
from tests.support.explanations import list_traces
from tests.support.meaning import tiny
from tests.support.pictures.facts import Comparison, find_falsehoods
from tests.support.pictures.reading import Picture

pytestmark = pytest.mark.quick

SOURCES = {
    "protocol": generator.generate,
    "timed": partial(generator.generate, shapes=["heartbeats", "leases"]),
    "tiny": tiny.generate,
}


@pytest.mark.parametrize(
    ("source", "seeds"),
    [
        pytest.param("tiny", range(1004, 1009), marks=pytest.mark.quick),
        ("protocol", range(8)),
        ("timed", range(10)),
        ("tiny", range(1009, 1025)),
        pytest.param("protocol", range(8, 20), marks=pytest.mark.not_in_ci),
        pytest.param("tiny", range(1025, 1100), marks=pytest.mark.not_in_ci),
    ],
    ids=str,
)
def test_the_pictures_of_generated_specs_are_true(source, seeds):
    counts, rejected = Counter(), 0
    for seed in seeds:
        text = SOURCES[source](seed).text
        try:
            traces = list_traces(text)
        except Mistakes:  # a few combinations of the tiny forms are no valid spec
            traces, rejected = [], rejected + 1
        for trace in traces:
            comparison = Comparison(trace, trace.render("svg"))
            assert not comparison.falsehoods, f"{trace.name} of seed {seed}:\n{text}"
            counts += comparison.counts
    assert rejected <= len(seeds) // 10
    assert min(counts[kind] for kind in ("number", "actor", "value")) >= len(seeds)


RELAY = """spec relay
message Put(n: 0..3)
var limit: 0..3 = 0
role A {
  var n: 0..3 = 0
  process { limit := 2; n := 1; n := n + 2; send Put(n) to B.1 }
}
role B {
  var seen: 0..3 = 0
  on Put(k) { if k > limit { seen := k } }
}
invariant p { B.seen == 0 }
"""
#: A replacement in the SVG, and the kind of statement that it falsifies.
FAULTS = {
    "new value in a folded row": ("n: 1 → 3", "n: 1 → 2", "change"),
    "old value in a folded row": ("n: 1 → 3", "n: 0 → 3", "change"),
    "variable": ("n: 0 → 1", "m: 0 → 1", "change"),
    "label on a lane": (r'(font-size="10">seen = )3', r"\g<1>2", "value"),
    "colour": ('fill="#4b5563"', 'fill="#6d28d9"', "clutter"),
    "operand of a condition": (r"3 &gt; 2", "3 &gt; 1", "condition"),
    "parameter in a condition": (r"3 &gt; 2", "4 &gt; 2", "condition"),
    "sign of a condition": (r"3 &gt; 2", "3 &lt;= 2", "condition"),
    "value read": ("reads limit = 2", "reads limit = 0", "read"),
    "source of a value": (r"since step 1", "since step 2", "reference"),
    "name of the actor": (r'(fill="#6b7280">)B<', r"\1A<", "actor"),
    "lane": (r'(?s)(id="step-5".*?<circle cx=")[\d.]+', r"\g<1>60", "actor"),
    "number of a row": (r'(fill="#6b7280">)5<', r"\g<1>4<", "actor"),
    "number in a folded row": (r'(fill="#6b7280">)3<', r"\g<1>4<", "change"),
    "number in a circle": (r'(font-size="10">)5<', r"\g<1>4<", "number"),
    "content of a message": (r"on Put\(3\)", "on Put(2)", "message"),
    "label of an arrow": (r">Put\(3\)<", ">Put(1)<", "arrow"),
    "sending step": ("sent in step 4", "sent in step 3", "arrow"),
    "start of an arrow": (r'(?s)(id="message-0".*?d="M[\d.]+,)[\d.]+', r"\g<1>150", "arrow end"),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_a_planted_fault_is_found(fault):
    (trace,) = list_traces(RELAY)
    pattern, replacement, kind = FAULTS[fault]
    svg = trace.render("svg")
    assert not find_falsehoods(trace, svg)
    found = find_falsehoods(trace, re.sub(pattern, replacement, svg, count=1))
    assert kind in [one.partition(":")[0] for one in found]


def test_two_steps_that_change_one_variable_do_not_share_a_line():
    (trace,) = list_traces("""spec twice
role A { var x: 0..2 = 0
  process { x := 1; x := 2; x := 0 } }
transition p { A.x >= old(A.x) }""")
    assert not find_falsehoods(trace)


def test_merged_receipts_show_their_range():
    text = readme.SPEC.read_text(encoding="utf-8") + "faults { restart Voter at most 1 }"
    (trace,) = list_traces(text)
    svg = trace.render("svg")
    assert not find_falsehoods(trace, svg)

    (merged,) = [line for line in Picture(svg).lines if ", Voter." in line.texts[0].text]
    assert (merged.number, merged.last) == (4, 5)
    assert re.search(r"step4 \[.*shape=\W?circle", trace.render("dot"))

    swapped = svg.replace(">3<", ">7<")
    assert find_falsehoods(trace, swapped)[0].startswith("number")
