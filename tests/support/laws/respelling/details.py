"""Rewrites that add a detail on which no property depends, and the law that these cost no proof."""

from __future__ import annotations

from collections.abc import Iterator
from random import Random

from tests.support import invariants
from tests.support.laws.law import Law, differ
from tests.support.laws.respelling.comparison import outline_spec
from tests.support.laws.respelling.outline import Outline
from tests.support.laws.respelling.rewrite import Change, Rewrite
from tests.support.laws.subject import Subject, omit_explanations
from tests.support.meaning.outcome import Outcome

#: The learner gets this many times the work for the larger spec.
_MORE_WORK = 4
#: Each detail is a role that runs to its end by itself. `NEW` and `new` stand for unused names.
_DETAILS = {
    "untyped-counter": "role NEW { process { var new = 0; while new < 2 { new += 1 } } }",
    "unsent-messages": """message NEWNote(a: 0..99, b: 0..99, c: 0..99)
        role NEW { action new_send when not new { new := true; send NEWNote(1, 2, 3) to self }
          var new: bool = false
          on NEWNote { skip } }""",
    "fifo-message": """message NEWNote
        network fifo
        role NEW { on start { send NEWNote to self }
          on NEWNote { skip } }""",
    "violated-guarantee": """history new: broadcast<0..1>
        role NEW { process { new.send(0); new.deliver(0); new.deliver(0) } }
        guarantee no_duplication(new)""",
    "false-alarm": """history new: transactions<0..0, 0..1>
        var new_cell: 0..1 = 0
        role NEW { process { new.begin; atomic { new_cell := 1; new.write(0, 1) }; new.commit } }
        role NEWReader { process { new.begin; atomic { new.read(0, new_cell) }; new.commit } }
        guarantee serializable(new)""",
}


def _make_rewrite(name: str, detail: str) -> Rewrite:
    def add_detail(outline: Outline) -> Iterator[Change]:
        """The spec must not speak of all nodes, messages or steps, nor share a setting with the detail."""
        shared = ["message"] * ("fifo" in detail) + ["guarantee"] * ("guarantee" in detail)
        if not outline.mentions("Node", "network", "faults", "transition", "refines", *shared):
            new = outline.new_name
            yield [outline.declare(detail.replace("new", new).replace("NEW", new.capitalize()))]

    return Rewrite(name, add_detail, adds_steps=True)


REWRITES = {name: _make_rewrite(name, detail) for name, detail in _DETAILS.items()}


def compare_proofs(subject: Subject, rewrite: Rewrite) -> Iterator[Outcome]:
    """What the learner proves of a spec, it also proves after a rewrite, unless a search refutes it there."""
    for text in rewrite.list_texts(outline_spec(subject)):
        with omit_explanations():
            report = subject.check(text)
        before, after = subject.report.system, report.system
        proved = invariants.list_proved(before, invariants.learn(before))
        learnt = invariants.learn(after, _MORE_WORK * invariants.WORK)
        decided = {result.name for result in report.results if result.trace}
        for number, prop in enumerate(after.properties):
            if prop.name in proved and number in learnt.proved:
                yield Outcome(rules=(rewrite.name,))
            elif prop.name in proved and prop.name not in decided:
                yield differ(
                    f"{rewrite.name}: a proof is lost", f"{prop.name}: {learnt.reasons[number]}"
                )


def add_any_detail(subject: Subject, rng: Random) -> Iterator[Outcome]:
    """An irrelevant detail costs no proof."""
    yield from compare_proofs(subject, rng.choice(list(REWRITES.values())))


LAWS = (
    Law(
        "respelt-proof",
        "A detail on which no property depends costs no proof.",
        add_any_detail,
        rate=0.02,
        rules=tuple(REWRITES),
        reads_traces=False,
    ),
)
