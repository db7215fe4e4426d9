"""The behaviour of a spec according to dsmc: that of its unreduced, lowered system."""

from __future__ import annotations

import functools
from dataclasses import dataclass, field

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import Options
from dsmc.checker.plan.variants import PlannedVariant
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.explicit import CheckContext, decide
from dsmc.engine import judge
from dsmc.engine.outcome import Limits
from dsmc.frontend.compile import compile_program, executable, program_of
from dsmc.frontend.lower import PASSES, lower
from dsmc.frontend.lower.faults.unforced import unforce_faults
from dsmc.frontend.lower.processes import processes
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import up_of
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.names import FINISHED
from dsmc.ir.ops import Op
from dsmc.ir.protocol import LabelTest
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions, at_once
from dsmc.smt.workspace import new_workspace
from tests.reference import STAGGERED
from tests.support.common import TooLarge
from tests.support.meaning.values import convert, make_bag

_OPTIONS = Options(
    engine="python",
    threads=1,
    minimise=False,
    hunt=False,
)
#: The reference interpreter has one pair of words for witnesses and scenarios.
_WORDS = {"possible": "reachable", "impossible": "unreachable"}
#: The flags by which a hook that waits starts its thread. No property can name them.
_DUE = (".on.start.is_due", ".on.restart.is_due")


@dataclass(frozen=True)
class Graph:
    """The valuations of a spec, the pairs of them that a step connects, and perhaps its verdicts."""

    initial: frozenset
    reachable: frozenset
    quiescent: frozenset
    steps: frozenset
    state_count: int
    verdicts: dict = field(default_factory=dict)


class Lowered:
    """Raises `Mistakes` if dsmc rejects the job."""

    def __init__(self, job, max_states):
        self.job, self.max_states = job, max_states
        self.program = program_of(job)
        self._places = {}
        #: Whether `graph` lacks a step because of a range error.
        self.has_range_error = False
        probing = {processes: self._lower_processes, unforce_faults: _unforce_at_rest}
        passes = tuple(probing.get(one, one) for one in PASSES)
        self.system = lower(self.program, passes)

    def _lower_processes(self, program):
        """Note what `at` and `finished` would mean in a property.

        The questions go to a copy of the program, because later passes depend on what properties read.
        """
        probes, tests = {}, set()
        for code in (code for code in program.codes if code.processes):
            statements = (st for process in code.processes for st in s.walk(process.body))
            labels = {st.label for st in statements if isinstance(st, s.Labelled)}
            for label in (FINISHED, *sorted(labels)):
                node = x.Local("node", code.role)
                is_final = label == FINISHED
                test = LabelTest(code.role.name, "" if is_final else label, is_final)
                tests.add(test)
                at = x.Global(test.variable, t.Map(code.role, t.BOOL))
                asked = x.Apply(Op.GET, (at, node), t.BOOL)
                probes[code.role, label] = y.Invariant(f"probe{len(probes)}", asked)
        if probes:
            # The spec's own properties stay, since they decide which statements are steps.
            properties = (*program.properties, *probes.values())
            copy = replace(program, properties=properties, label_tests=program.label_tests | tests)
            answers = processes(copy).properties[-len(probes) :]
            for (role, label), answer in zip(probes, answers, strict=True):
                self._places.setdefault(role, {})[label] = answer.expr
        return processes(program)

    @functools.cached_property
    def graph(self):
        """Raises `TooLarge`."""
        machine = PythonMachine(self.system)
        observe = Observer(self.system, self._places).observe
        initial, violated = machine.initial()
        self.has_range_error = machine.error in violated
        seen = {state: observe(machine.decode(state)) for state in initial}
        states, quiescent, steps = list(seen), set(), set()
        for state in states:
            if not judge.is_within(machine, state):
                continue
            expansion, here = judge.expand(machine, state), seen[state]
            for target in expansion.successors:
                if target not in seen:
                    seen[target] = observe(machine.decode(target))
                    states.append(target)
                if seen[target] != here:
                    steps.add((here, seen[target]))
            self.has_range_error |= machine.error in expansion.violated
            if expansion.is_quiescent:
                quiescent.add(here)
            if len(states) > self.max_states:
                raise TooLarge
        starts = frozenset(seen[state] for state in initial)
        reachable = frozenset(seen.values())
        return Graph(starts, reachable, frozenset(quiescent), frozenset(steps), len(states))

    @functools.cached_property
    def verdicts(self):
        """The verdicts of an exhaustive check without reductions. Raises `Mistakes`."""
        options = replace(_OPTIONS, reductions=NO_REDUCTIONS, to_the_end=True)
        report = self._decide(options, self.program, self.system)
        found = dict(_list_verdicts(report))
        return {"no_range_error": "holds" if report.statistics.complete else "unknown", **found}

    def check_reduced(self, properties=()):
        """Return the names and verdicts of an ordinary check that applies every reduction at once."""
        options = replace(_OPTIONS, properties=properties, reductions=at_once(Reductions()))
        if any(isinstance(prop, y.Temporal) for prop in self.system.properties):
            options = replace(options, engine="c", compiler="tcc")  # only it reduces for liveness
        system = compile_program(self.program, properties) if properties else self.system
        return _list_verdicts(self._decide(options, executable(self.program, properties), system))

    @new_workspace()
    def _decide(self, options, program, system):
        options = replace(options, limits=Limits(states=20 * self.max_states))
        check = CheckContext(self.job, options, Runner(options.limits, None))
        return decide(check, PlannedVariant(program, system=system))


def _unforce_at_rest(program):
    """Run the pass as if a property asked for quiescent states, since the comparison does."""
    probe = y.Quiescent("probe", x.TRUE)
    made = unforce_faults(replace(program, properties=(probe, *program.properties)))
    return replace(made, properties=made.properties[1:])


def _list_verdicts(report):
    return [(result.name, _WORDS.get(result.word, result.word)) for result in report.results]


class Observer:
    """Finds what a property can read in a state."""

    def __init__(self, system, places):
        self._places = places
        self._declared = [
            variable
            for variable in system.variables
            if variable.purpose is y.Purpose.DECLARED
            and variable.storage not in (y.Storage.LOCAL, y.Storage.CONTROL)
            and not any(flag in variable.name for flag in _DUE)
        ]
        self._channels = list(y.Purpose.CHANNEL.select(system.variables).values())
        self._detectors = [
            v for v in y.Purpose.DETECTOR.select(system.variables).values() if v.owner
        ]
        self._early = list(y.Purpose.OUTAGE.select(system.variables))
        self._roles = system.roles
        # Lowering removes the status of a role that never fails.
        self._up = {up_of(role).name: (True,) * role.size for role in system.roles}
        self._convert = functools.cache(convert)
        self._valuations = {}

    def observe(self, values):
        values = self._up | values
        valuation = frozenset(self._list_entries(values))
        return self._valuations.setdefault(valuation, valuation)

    def _list_entries(self, values):
        for variable in self._declared:
            value, role = values[variable.name], variable.owner
            if role is None:
                yield variable.name, self._convert(variable.type, value)
            for number, own in enumerate(value if role else ()):
                name = f"{convert(role, number)}.{variable.short_name}"
                yield name, self._convert(variable.type.value, own)
        for role in self._roles:
            for number in range(role.size):
                for name, value in self._list_status(values, role, number):
                    yield f"{convert(role, number)}.{name}", value
        messages = (m for v in self._channels for m in self._list_messages(v, values[v.name]))
        yield "network", make_bag(messages)
        if any(values[name] for name in self._early):
            yield STAGGERED, True

    def _list_status(self, values, role, number):
        yield "up", bool(values[up_of(role).name][number])
        if places := self._places.get(role):
            world = World(state=values)
            true = {label for label, e in places.items() if evaluate(e, world, {"node": number})}
            yield "finished", FINISHED in true
            yield "at", frozenset(true - {FINISHED})
        tables = [v for v in self._detectors if v.owner == role]
        if tables:
            pairs = (p for v in tables for p in self._convert(v.type.value, values[v.name][number]))
            yield "suspects", frozenset(node for node, is_suspected in pairs if is_suspected)

    def _list_messages(self, channel, value):
        if isinstance(channel.type, t.Bag):
            for record in value:
                sender, receiver, *fields = self._convert(channel.type.of, record)
                yield sender, receiver, (channel.subject, *fields)
        else:
            for sender, queues in self._convert(channel.type, value):
                for receiver, queue in queues:
                    yield from ((sender, receiver, message) for message in queue)
