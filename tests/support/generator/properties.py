"""Sharp properties: each is chosen from the reachable states, so that few states decide it.

A *literal* is a condition or its negation, with the set of states that satisfy it as a bit mask. A
conjunction that only one state satisfies is missed if a reduction loses that state. One that no state
satisfies, although each smaller conjunction is satisfied, is reached if a reduction invents one.
"""

from __future__ import annotations

import re
from collections import Counter
from functools import reduce
from operator import and_

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.liveness.ltl import may_be
from tests.support.common import TooLarge
from tests.support.generator import forms
from tests.support.generator.code import Code
from tests.support.generator.draft import Unavailable, list_values

#: The most states of a generated spec. Of an unbounded one, only the first are sampled.
STATES, _UNBOUNDED_STATES = 600, 100
_CANDIDATES = 100
#: The most properties that cover the reachable states, and the quiescent ones.
_COVER, _QUIESCENT_COVER = 12, 6
_CONTROL = re.compile(r"\.(at\(|finished|now)")
_TEMPORAL = (
    "eventually {name} {{ {0} }}",
    "always eventually {name} {{ {0} }}",
    "eventually always {name} {{ {0} }}",
    "{name}: {1} leads to {0}",
    "ltl {name} {{ (always eventually {1}) implies (always eventually {0}) }}",
    "ltl {name} {{ {1} until {0} }}",
    "ltl {name} {{ always ({1} implies next {0}) }}",
)
#: The kinds of property that one spec has. Each kind rules out some reductions.
SAFETY_MIXES = (
    *[("safety",)] * 8,
    *[("safety", "rest")] * 3,
    ("rest",),
    ("safety", "transition"),
    ("safety", "constraint"),
    ("refinement",),
)
MIXES = (
    *SAFETY_MIXES,
    *[("temporal",)] * 3,
    ("safety", "temporal"),
    ("safety", "rest", "transition", "temporal", "other"),
    ("safety", "other"),
    ("joint",),
    ("stuck",),
    ("temporal", "constraint"),
    ("safety", "rest", "constraint"),
)


def list_conditions(draft):
    """Return conditions, each with a number for its subject. Reductions may hide the other variables."""
    groups, preferred = [], []
    for owner in (draft.top, *draft.roles):
        prefix = "p." * bool(owner.name)
        for name, of in owner.variables.items():
            if name not in owner.hidden and (tests := _list_tests(prefix + name, of, owner)):
                (preferred if name in draft.added else groups).append((owner, tests))
        if owner.name and re.search(
            rf"(crash|restart|outage|byzantine) {owner.name}\b", draft.text
        ):
            (preferred if draft.chance(0.5) else groups).append((owner, ["p.up"]))
        labels = [f"p.at({label})" for label in owner.labels if not label.startswith("call")]
        preferred += [(owner, some) for some in (owner.observations, labels) if some]
        if draft.chance(0.2) and (actions := draft.list_actions(owner)):
            preferred.append((owner, [f"enabled({prefix}{name})" for name in actions]))
    if draft.messages and not draft.is_unbounded and draft.chance(0.06):
        preferred.append(
            (draft.top, [f"{draft.choose(draft.messages)} in network", "network.len > 1"])
        )
    chosen = draft.rng.sample(groups, min(len(groups), draft.rng.randint(2, 4)))
    chosen += [group for group in preferred if draft.chance(0.75)]
    conditions = {}
    for subject, (owner, tests) in enumerate(chosen):
        conditions |= {_quantify(draft, owner, test): subject for test in tests}
        if tests == ["p.up"]:  # it tells the runs without a fault from the others
            conditions[f"(forall p in {owner.name}: p.up)"] = subject
        other = draft.choose(test for its, some in chosen if its is owner for test in some)
        if owner.size > 1 and other not in tests:
            conditions[_quantify(draft, owner, f"{draft.choose(tests)} and {other}")] = subject
    if draft.risk and chosen and draft.chance(0.3):
        owner = draft.choose(chosen)[0]
        readable = {"p." * bool(owner.name) + name: of for name, of in owner.variables.items()}
        test = Code(draft, owner, readable=readable).expand("$bool")
        conditions[_quantify(draft, owner, test)] = len(chosen)
    return conditions


def _list_tests(variable, text, owner):
    if text != "bool" and (values := list_values(text)):
        return [f"{variable} == {n}" for n in values] + [f"{variable} > {values[0]}"]
    for of in forms.TYPES.values():
        if of.text.replace("$role", owner.name) == text:
            tests = of.tests or [f"V == {value}" for value in of.values]
            return [test.replace("V", variable) for test in tests]
    if text.startswith(("set<", "seq<")):
        return [f"{variable}.len == {n}" for n in range(3)]
    return [f"{variable} == none"] * text.startswith("option<")


def _quantify(draft, owner, test):
    if not owner.name:
        return f"({test})"
    if owner.size == 1 or draft.chance(0.03):
        return "(" + re.sub(r"\bp\b", f"{owner.name}.1", test) + ")"
    form = draft.choose(
        ("exists p in {}: {}",) * 2 + ("forall p in {}: {}", "count(p for p in {} if {}) > 1")
    )
    return f"({form.format(owner.name, f'({test})')})"


class Sample:
    """The reachable states of a system whose properties `c0`, `c1`, … are the conditions."""

    def __init__(self, system, conditions, *, is_unbounded):
        machine = PythonMachine(system)
        states = machine.initial()[0]
        numbers = {state: n for n, state in enumerate(states)}
        self.initial = len(states)
        self.steps, self.quiescent, self.failing = [], 0, 0
        for here, state in enumerate(states):
            if is_unbounded and len(states) > _UNBOUNDED_STATES:
                break
            if len(states) > STATES:
                raise TooLarge
            successors, failed = [], []
            work, _ = machine.expand(state, successors, failed)
            self.failing |= (machine.error in failed) << here
            self.quiescent |= (set(successors[:work]) <= {state}) << here
            for successor in dict.fromkeys(successors):
                if numbers.setdefault(successor, len(states)) == len(states):
                    states.append(successor)
                self.steps.append((here, numbers[successor]))
        self.size, self.all = len(states), (1 << len(states)) - 1
        by_name = {prop.name: prop for prop in system.properties}
        facts = machine.facts([by_name[f"c{n}"].expr for n in range(len(conditions))])
        values = [facts(state) for state in states]
        self.literals, self.subjects = {}, {}
        for number, condition in enumerate(conditions):
            true = sum(
                1 << n for n, value in enumerate(values) if not value & may_be(number, False)
            )
            if 0 < true < self.all:
                self.literals |= {condition: true, f"(not {condition})": self.all ^ true}
                self.subjects |= dict.fromkeys(
                    (condition, f"(not {condition})"), conditions[condition]
                )


class Properties:
    """Writes properties that are sharp for a sample."""

    def __init__(self, draft, sample):
        self._draft, self._sample = draft, sample

    def write(self, mixes):
        """Return the declarations. Raises `Unavailable` if no condition ever changes."""
        draft = self._draft
        if not self._sample.literals:
            raise Unavailable
        mix = draft.choose(mixes)
        if self._sample.failing and draft.chance(0.75):
            mix = (*mix, "true", "constraint") if draft.chance(0.4) else (*mix, "true")
        lines = (line for kind in mix for line in getattr(self, f"_write_{kind}")())
        return list(dict.fromkeys(lines))

    def _draw_conjunction(self, size, literals=None):
        """Two literals on one subject would mostly contradict or imply each other."""
        literals = literals or self._sample.literals
        shuffled = self._draft.rng.sample(list(literals), len(literals))
        parts = list({self._sample.subjects[text]: text for text in shuffled}.values())[:size]
        return " and ".join(parts), [literals[part] for part in parts]

    def _find_sharp(self, among, literals=None):
        """Return conjunctions that few of some states satisfy, rarest first, and one that all just miss."""
        rare, missed = {}, []
        for _ in range(_CANDIDATES):
            text, masks = self._draw_conjunction(self._draft.choose((1, 2, 2, 3, 3, 4)), literals)
            if states := reduce(and_, masks, among):
                rare.setdefault(states, text)
            elif all(reduce(and_, masks[:n] + masks[n + 1 :], among) for n in range(len(masks))):
                missed.append(text)
        one = self._draft.choose(literals or self._sample.literals)
        # The lowest bit is the first state in breadth-first order.
        best = sorted(rare, key=lambda states: states.bit_count() / (states & -states).bit_length())
        return [rare[states] for states in best] or [one], max(
            missed, key=len, default=f"{one} and not {one}"
        )

    def _find_cover(self, among, size):
        """Return a conjunction for each class of states that no literal separates, or for some rare ones."""
        literals, classes = self._sample.literals, [among] * bool(among)
        for mask in literals.values():
            classes = [part for one in classes for part in (one & mask, one & ~mask) if part]
        classes.sort(key=lambda states: states.bit_count() ** 0.5 * self._draft.rng.random())
        texts = []
        for states in classes[:size]:
            fitting = [text for text, mask in literals.items() if mask & states]
            parts, left = [], among
            while left != states or not parts:
                parts.append(min(fitting, key=lambda text: (literals[text] & left).bit_count()))
                left &= literals[parts[-1]]
            texts.append(" and ".join(parts))
        return texts

    def _write_safety(self, literals=None, witnesses=(0, 1, 2, 4, 4)):
        draft = self._draft
        rare, missed = self._find_sharp(self._sample.all, literals)
        texts = rare[: draft.choose(witnesses)]
        if literals is None and draft.chance(0.65):
            texts = self._find_cover(self._sample.all, _COVER)
        if not texts or draft.chance(0.5):
            texts.append(missed)
        elif (
            literals is None
        ):  # only a proof is audited, and no over-approximation can spoil this one
            texts.append(f"{texts[0]} and not ({texts[0]})")
        for text in texts:
            if draft.chance(0.3):
                yield f"reachable {draft.name('p')} {{ {text} }}"
            else:
                yield f"invariant {draft.name('p')} {{ not ({text}) }}"

    def _write_true(self):
        """An invariant that holds keeps the search going, so it must find every range error."""
        yield f"invariant {self._draft.name('p')} {{ not ({self._find_sharp(self._sample.all)[1]}) }}"

    def _write_lasting(self):
        """Violations that hardly any step undoes. They allow more reductions, unless some step does."""
        sample = self._sample

        def count_undoing(text):
            mask = sample.literals[text]
            return sum(mask >> a & ~mask >> b & 1 for a, b in sample.steps)

        best = sorted(sample.literals, key=count_undoing)
        size = max(1, sum(not count_undoing(text) for text in best)) + self._draft.chance(0.1)
        return self._write_safety({text: sample.literals[text] for text in best[:size]}, (1, 2))

    def _write_control(self):
        """Violations that need some control point or time."""
        literals = self._sample.literals.items()
        return self._write_safety(
            {text: mask for text, mask in literals if _CONTROL.search(text)}, (1, 1, 2)
        )

    def _write_rest(self):
        draft = self._draft
        rare, missed = self._find_sharp(self._sample.quiescent)
        text = draft.choose((rare[0], rare[0], missed))
        if draft.chance(0.3):
            yield f"no deadlock\nfinal {{ not ({text}) }}"
            return
        cover = self._find_cover(self._sample.quiescent, _QUIESCENT_COVER * draft.chance(0.8))
        for one in (text, *cover):
            yield f"quiescent {draft.name('p')} {{ not ({one}) }}"

    def _write_stuck(self):
        """Conditions that hold at rest, so that only the loops of work decide them."""
        draft = self._draft
        resting = self._sample.quiescent
        literals = self._sample.literals
        goals = [text for text, states in literals.items() if states & resting == resting]
        for _ in range(3):
            yield f"never stuck {draft.name('p')} {{ {draft.choose(goals or list(literals))} }}"
        for role in draft.roles:
            matches = (re.fullmatch(rf"\(\w+ p in {role.name}: (.*)\)", text) for text in goals)
            tests = [re.sub(r"\bp\b", "self", match[1]) for match in matches if match]
            if tests:
                draft.add(role, f"never stuck {draft.name('p')} {{ {draft.choose(tests)} }}")
        if draft.chance(0.4):
            yield from self._write_constraint()

    def _write_each(self):
        """Properties of a single condition, which one node alone can often decide."""
        draft, sample = self._draft, self._sample
        local = [text for text in sample.literals if text.startswith(("(exists", "(not (forall"))]
        local = local if local and draft.chance(0.9) else list(sample.literals)
        for _ in range(draft.choose((1, 2, 2))):
            drawn = draft.rng.choices(local, k=3)
            rare = min(drawn, key=lambda text: sample.literals[text].bit_count())
            last = min(
                drawn, key=lambda text: (sample.literals[text] & sample.quiescent).bit_count()
            )
            forms = (
                f"invariant NAME {{ not {rare} }}",
                f"reachable NAME {{ {rare} }}",
                f"quiescent NAME {{ not {last} }}",
                f"eventually always NAME {{ not {last} }}",
            )
            yield draft.choose(forms).replace("NAME", draft.name("p"))

    def _write_joint(self):
        """A violation that needs two conditions on single nodes, if possible on different ones."""
        literals = self._sample.literals
        local = [text for text in literals if text.startswith(("(exists", "(not (forall"))]
        pairs = (self._draft.rng.choices(local or list(literals), k=2) for _ in range(4))
        first, second = min(
            pairs, key=lambda pair: (literals[pair[0]] & literals[pair[1]]).bit_count() or STATES
        )
        yield f"invariant {self._draft.name('p')} {{ not ({first} and {second}) }}"

    def _write_ending(self):
        """Temporal properties, some of which are violated only by a few runs that end or that do not."""
        yield from self._write_temporal()
        draft = self._draft
        rare, missed = self._find_sharp(self._sample.quiescent)
        goal, trigger = draft.choose((rare[0], missed)), draft.choose(self._sample.literals)
        yield draft.choose(_TEMPORAL[1:4]).format(f"not ({goal})", trigger, name=draft.name("p"))

    def _write_transition(self):
        def count_steps(pair):
            before, after = (self._sample.literals[literal] for literal in pair)
            return sum(before >> a & after >> b & 1 for a, b in self._sample.steps) or 1.5

        literals = list(self._sample.literals)
        before, after = min(
            (self._draft.rng.choices(literals, k=2) for _ in range(4)), key=count_steps
        )
        yield f"transition {self._draft.name('p')} {{ not (old({before}) and {after}) }}"

    def _write_refinement(self):
        """The abstract spec has the changes of some literals. A hidden counter may ration the rarest."""
        draft, sample = self._draft, self._sample
        texts = draft.rng.sample(list(sample.literals), min(3, len(sample.literals)))
        masks = [sample.literals[text] for text in texts]
        codes = [
            sum((mask >> state & 1) << bit for bit, mask in enumerate(masks))
            for state in range(sample.size)
        ]
        moves = Counter((codes[a], codes[b]) for a, b in sample.steps if codes[a] != codes[b])
        ration, hides = draft.choose((0, 1, 1, 2)), draft.chance(0.5)
        starts = {codes[n] for n in range(sample.initial)} if draft.chance(0.95) else {codes[-1]}
        lines = [f"var code: 0..7 in {starts}", *[f"var left: 0..2 = {ration}"] * hides]
        for n, ((old, new), _) in enumerate(reversed(moves.most_common())):
            spend = (
                "" if n else "require left > 0; left -= 1; " if hides else f"require {ration} > 0; "
            )
            lines.append(f"action a{n} when code == {old} {{ {spend}code := {new} }}")
        code = " + ".join(f"(if {text} then {1 << bit} else 0)" for bit, text in enumerate(texts))
        yield f'refines {draft.name("p")} of "abstract.dsm" {{ code = {code}{"; hide left" * hides} }}'
        yield from (f"#| {line}" for line in lines)

    def _write_temporal(self):
        """A goal that is false at first and true in every quiescent state depends on fairness."""
        draft, literals, resting = self._draft, self._sample.literals, self._sample.quiescent
        goals = [text for text, mask in literals.items() if not mask & 1 and not resting & ~mask]
        for _ in range(draft.choose((1, 2, 3))):
            goal = draft.choose(goals if goals and draft.chance(0.7) else literals)
            form = draft.choose(_TEMPORAL[: draft.choose((4, 6, 7))])
            if each := re.fullmatch(r"\(forall (p in \w+): (.*)\)", goal):
                form = draft.choose(
                    (
                        form,
                        f"ltl {{name}} {{{{ forall {each[1]}: always eventually ({each[2]}) }}}}",
                    )
                )
            yield form.format(goal, draft.choose(literals), name=draft.name("p"))

    def _write_constraint(self):
        """If it can, the constraint excludes all range errors and as little else as possible."""
        draft, literals = self._draft, self._sample.literals
        failing = self._sample.failing
        guards = [text for text, mask in literals.items() if not mask & 1 and not failing & ~mask]
        if failing and guards:
            yield f"explore while not {min(guards, key=lambda text: literals[text].bit_count())}"
        elif not failing:
            yield f"explore while not ({self._draw_conjunction(draft.choose((1, 2, 2)))[0]})"

    def _write_other(self):
        draft = self._draft
        steps = [f"{r.name}.{name}" for r in draft.roles for name in r.guarded] + draft.top.guarded
        if steps:
            yield f"reachable {draft.name('p')} by action {draft.choose(steps)}"
        yield f"law {draft.name('p')}(a in 0..2, b in 0..2) {{ max(a, b) >= {draft.choose('a1')} }}"
