"""The law that each sentence on what would have avoided a violation is true.

Its other parts are `conditions`, `sentences`, and the comparison of a picture with its run.

A finding offers an alternative run as its evidence. The law reads the change from the sentence, and runs
that alternative like a scenario on a fresh reference engine: the change must really happen, no other
fault may be added or left out, and the run must go on to an end without the violation. It uses none of
the replays in `dsmc.traces.explanation`, and judges states with the validator of counterexamples.
"""

from __future__ import annotations

import re
from collections import Counter
from contextlib import suppress
from itertools import permutations
from typing import NamedTuple

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.python.events import Described
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import Node, replace
from dsmc.engine.outcome import Run
from dsmc.frontend.lower import lower
from dsmc.frontend.variants import derive
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import RangeError
from dsmc.traces.explanation.cone import Cone
from dsmc.traces.explanation.lasso import find_goal
from dsmc.traces.record import findings as f
from dsmc.traces.record.changes import read_status
from dsmc.traces.record.faulty import fault_in
from dsmc.traces.record.locations import read_entry
from dsmc.traces.record.threads import find_thread
from dsmc.traces.runs.ticks import Wait
from dsmc.traces.runs.validate import decides
from dsmc.traces.selection.absences import select_absences
from tests.support.laws.certainty import confirm_certainty
from tests.support.laws.conditions import confirm_conditions
from tests.support.laws.evidence import (
    MOST_STATES,
    Refuted,
    TooLarge,
    find_node,
    find_property,
    is_failing,
    is_tick,
    list_arrivals,
    list_items,
    list_receipts,
    require,
)
from tests.support.laws.law import AGREES, Law, differ, skip
from tests.support.laws.sentences.reading import confirm_sentences
from tests.support.pictures.facts import find_falsehoods

_CONCLUSION = re.compile(
    r"would not have occurred$|could have (avoided|ended without) this violation$"
    r"|, but with .* still waiting$"
)
_FLAG = "law_is_reversed"
#: The variables that say where a thread is, and those that every step resets.
#: Other code gives them other names and values.
_CONTROL = (
    y.Purpose.COUNTER,
    y.Purpose.LOOP,
    y.Purpose.LOCK,
    y.Purpose.RECEIVED,
    y.Purpose.SCRATCH,
)


class Move(NamedTuple):
    """A step, and the state in which it starts."""

    source: object
    step: object


def name_code(step):
    return step.action.origin.title, step.action.origin.span.start, find_node(step)


def split_waits(alternative):
    """Return the steps of an alternative run, with a step for each tick of a long wait."""
    actions, steps = {action.name: action for action in alternative.system.actions}, []
    for step in alternative.steps:
        if isinstance(step, Wait):
            keys = (step.schedule.clocks[clock] for clock in step.schedule.order)
            ticks = zip(keys, step.states, strict=True)
            steps += (TracedStep(actions[name], labels, (), to) for (name, labels), to in ticks)
        else:
            steps.append(step)
    return steps


def link(first, steps):
    return list(map(Move, (first, *(step.target for step in steps)), steps))


class Claim:
    """One sentence of a trace, with its finding."""

    def __init__(self, job, trace, finding, sentence):
        self.job, self.trace, self.finding, self.sentence = job, trace, finding, sentence
        run = trace.execution
        self.system, self.original = run.system, link(run.first, run.steps)
        self.states = [run.first, *(step.target for step in run.steps)]
        self.machine = build_machine(self.system)
        self.machine.admit([state for state in self.states if state is not None])
        self.prop = find_property(trace)
        self.goal = None
        #: For a change to the code: a machine that has it, and its states that follow the change.
        self.changed = None
        if trace.loop is not None:
            formula = self.prop.shown or self.prop.formula
            self.goal = find_goal(self.system, formula, trace.states, trace.loop)

    def read(self, pattern):
        """Return the groups of the sentence, with step numbers as integers."""
        found = re.search(pattern, self.sentence)
        require(found, "the sentence is not understood")
        return [int(group) if group and group.isdecimal() else group for group in found.groups()]

    # ------------------------------------------------------------ the changes

    def confirm_missed(self):
        label, before = self.read(r"^if (.*) from .* had reached .* before step (\d+),")
        m, moves = self.trace.message(self.finding.message), self.replay(before)
        received = [(m.sender, m.receiver, text) for text in (m.text, m.renumbered)]
        require(label == m.label and m.sent < before, "the message is not yet sent")
        require({*received} & {*list_receipts(moves[0].step)}, "the message is not delivered")
        self.check_order(moves, 1, range(before, self.trace.length + 1))

    def confirm_overtaking(self):
        older, queue, number = self.read(r" overtakes (.*) in (\S+): if step (\d+) had taken")
        taken = list_items(self.replay(number)[0].step.events, queue, "take", "fetch")
        require(taken == [str(older)], "the older item is not taken")

    def confirm_failure(self):
        (number,) = self.read(r"^without the (?:failure|timeout) in step (\d+),")
        failed, moves = self.original[number - 1].step, self.replay(number)
        require(is_failing(failed), "the step has no failure")
        own = [move.step for move in moves if self.is_same_thread(move.step, failed)]
        require(not own or not is_failing(own[0]), "the operation still fails")

    def confirm_race(self):
        pattern = r"if step (\d+) had come before step (\d+)(?: \(along with (.*)\))?,"
        late, early, along = self.read(pattern)
        moves = self.replay_moved([late], early, along)
        self.check_place(moves[-1], self.original[late - 1])

        moved = {*self.finding.leading, late}
        for first, second in permutations(self.trace.operations if self.trace.diagnosis else (), 2):
            is_passed = first.ended in range(early, second.begun) and first.ended not in moved
            require(not (is_passed and second.begun in moved), "it only reorders two operations")

    def delays_crash(self):
        return isinstance(self.finding, f.Absence) and self.finding.obstacle is f.Obstacle.CRASH

    def confirm_absence(self):
        if self.delays_crash():
            self.confirm_loss()
        else:
            self.confirm_unreached()

    def confirm_unreached(self):
        """The node alone runs on to the write, the rest of the run follows, and the violation is gone."""
        write = self.finding
        moves = self.replay(write.step)
        for count, (_, step) in enumerate(moves, 1):
            require(find_node(step) == self.trace.lanes[write.lane].name, "another node runs")
            if any(statement.span == write.code for statement in s.walk(step.action.body)):
                self.check_order(moves, count, range(write.step, self.trace.length + 1))
                return
        raise Refuted("the code does not run")

    def confirm_loss(self):
        """The node does what is missing, then crashes all the same, and the violation is gone."""
        loss = self.finding
        before_crash = []
        for _, step in self.replay(loss.step):
            before_crash.append(step)
            if not read_status(self.system, self.machine.decode(step.target), "up")[loss.lane]:
                break
        else:
            raise Refuted("the node does not crash")

        events = [event for step in before_crash for event in step.events]
        code = {one.span for step in before_crash for one in s.walk(step.action.body)}
        if loss.step_title:
            # The sentence names a whole step, such as an `atomic` block, which must end before the crash.
            code |= {step.action.origin.span for step in before_crash[:-1]}
        require(not loss.unsent or loss.unsent in events, "the message is not sent")
        require(not loss.code.text or loss.code in code, "the code does not run")

    def replay_moved(self, late_steps, early, along):
        """Return the first moves of an alternative that takes some late steps before an early one."""
        leading, numbers = self.finding.leading, [*map(int, re.findall(r"\d+", along or ""))]
        require(numbers in ([*leading], [len(leading)]), "other steps move without mention")
        moved, moves = sorted([*leading, *late_steps]), self.replay(early)
        require(
            all(early < n <= late_steps[-1] for n in moved), "the early step leads to the late one"
        )
        for n, move in zip(moved, moves[: len(moved)], strict=True):
            step = self.original[n - 1].step
            is_same = name_code(move.step) == name_code(step)
            require(
                is_same and list_arrivals(move.step) == list_arrivals(step), "it is another step"
            )
        rest = [n for n in range(early, self.trace.length + 1) if n not in moved]
        self.check_order(moves, len(moved), rest)
        return moves[: len(moved)]

    def check_place(self, move, original):
        """If the late step of a race no longer changes the place, it must have found another value there.

        Nor may it change another entry of the map instead.
        """
        name, keys = self.finding.location
        variable = self.system.variable(name)

        def changes(one, keys):
            states = map(self.machine.decode, (one.source, one.step.target))
            before, after = (read_entry(variable, keys, state) for state in states)
            return before != after

        if not changes(original, keys) or changes(move, keys):
            return
        found, expected = (self.machine.decode(one.source)[name] for one in (move, original))
        require(self.finding.late_reads or found != expected, "the race is about another place")
        if keys:
            of = variable.type
            for _ in keys[1:]:
                of = of.value
            others = [(*keys[:-1], key) for key in t.values(of.key)]
            is_new = any(changes(move, one) and not changes(original, one) for one in others)
            require(not is_new, "the moved step writes another place")

    def confirm_unfinished(self):
        node, since, before = self.read(r"[`)] at (.*) \(enabled since step (\d+)\).* step (\d+),")
        moves = self.replay(before)
        step = moves[0].step
        require(
            (step.action.origin, find_node(step)) == (self.finding.code, node), "other code runs"
        )
        for state in self.states[since:before]:
            require(self.machine.follow_key(state, step.key), "the code is not enabled all along")
        self.check_order(moves, 1, range(before, self.trace.length + 1))

    def confirm_neglect(self):
        (nodes,) = self.read(r"^if time had waited for (.*?),")
        start, neglected = self.finding.step, self.finding.code
        ticks = [move.source for move in self.replay(start) if is_tick(move.step)]
        count = sum(is_tick(move.step) for move in self.original[start - 1 :])
        require(len(ticks) >= count, "less time passes")

        def list_ready(state):
            steps = self.list_work(self.machine, state)
            own = (step for step in steps if find_node(step) in nodes.split(" and "))
            return [step.action.origin for step in own if not is_failing(step)]

        require(neglected in list_ready(self.states[start - 1]), "the code could not run")
        for ready in (origin for state in ticks[:count] for origin in list_ready(state)):
            require(ready.pace is not y.Pace.ORDINARY and ready != neglected, "time does not wait")

    def confirm_reversal(self):
        """Search a spec in which a variable negates the operand, and set it before the step."""
        start = self.finding.alternative.start
        opening = r"^after step (\d+), the code" if start > self.trace.length else r"^step (\d+)"
        (number,) = self.read(opening + " .* with that decision reversed from there on,")
        require(number == min(start, self.trace.length), "the run changes in another step")
        names = [p.name for p in self.system.properties if not isinstance(p, y.NoError)]
        # The spec does not state the guarantee of a stricter reading.
        judged = [observer.promise for observer in self.system.observers if not observer.refines]
        program = derive(self.job, properties=names or [self.prop.name], guarantees=judged).program
        machine = self.machine.for_system(lower(make_reversible(program, self.finding.switch)))
        guide = Guide(machine, self.system)
        paths = {state: [] for state in machine.initial()[0]}
        paths = {state: [] for state in paths if guide.agrees(state, self.trace.states[0])}
        paths = guide.follow(paths, self.trace.states[1:start])
        flagged = [machine.encode(machine.decode(state) | {_FLAG: True}) for state in paths]
        self.follow_alternative(guide, flagged, self.decode_alternative()[1:])

    def confirm_turning_point(self):
        """No run without faults leads from the state after the step to a good end."""
        machine, first = self.machine, self.states[self.trace.decisive]
        seen, stack = {first}, [first]
        while stack:
            state, successors = stack.pop(), []
            work, own = machine.expand(state, successors, [])
            if self.goal:
                require(not self.is_goal(machine, state), "the goal can still be reached")
            elif self.is_violating(machine, state):
                continue
            else:
                moving = successors[: work if isinstance(self.prop, y.Quiescent) else own]
                require(set(moving) - {state}, "the run can still end well")
            following = set(successors[:own])
            if "no further fault" in self.trace.turning_point:
                following &= self.list_faultless_targets(state)
            stack += following - seen
            seen.update(stack)
            if len(seen) > MOST_STATES:
                raise TooLarge

    def list_faultless_targets(self, state):
        """A step of the spec's own code may have a fault inside, such as a declared throw."""
        actions = [action for action in self.system.actions if action.origin.kind.is_own]
        targets = set()
        for step in self.machine.steps_from(state, actions):
            described = Described.among(step.events)
            emits_fault = any(s.is_fault_type(event.instance.type) for event in described)
            if not (emits_fault or fault_in(step)):
                targets.add(step.target)
        return targets

    # ------------------------------------------------------------ alternative runs

    def replay(self, start):
        """Return the alternative, after taking its steps from the state before step `start`."""
        steps, machine = split_waits(self.finding.alternative), self.machine
        moves = link(self.states[start - 1], steps)
        machine.admit([*self.states[:start], *(step.target for step in steps)])
        for source, step in moves:
            require(step in machine.steps_from(source, [step.action]), "it is no run")
        self.check_run(machine, steps[-1].target if steps else self.states[start - 1], moves)
        return moves

    def decode_alternative(self):
        alternative = self.finding.alternative
        states = (alternative.first, *(step.target for step in split_waits(alternative)))
        return list(map(PythonMachine(alternative.system).decode, states))

    def follow_alternative(self, guide, states, values):
        """Some run with the values of the alternative must end well."""
        self.changed = guide.machine, states
        refuted = Refuted("the changed spec has no such run")
        for end, moves in guide.follow({state: [] for state in states}, values).items():
            try:
                return self.check_run(guide.machine, end, moves)
            except Refuted as error:
                refuted = error
        raise refuted

    def check_order(self, moves, position, numbers):
        """After the change, the steps of the trace keep their order, and only disabled ones are left out."""
        for original in (self.original[n - 1].step for n in numbers):
            state = moves[position - 1].step.target
            if self.machine.is_within and not self.machine.is_within(state):
                return
            steps = [
                s for s in self.machine.steps_from(state, [original.action]) if s.target is not None
            ]
            taken = moves[position].step if position < len(moves) else None
            if any(step.key == original.key for step in steps):
                require(taken and taken.key == original.key, "an enabled step is left out")
                position += 1
            elif taken in steps and list_receipts(original):
                position += list_receipts(taken)[0][:2] == list_receipts(original)[0][:2]

    def check_run(self, machine, end, moves):
        for source, step in moves:
            require(not self.is_violating(machine, source, step), "the violation still occurs")
        offered = self.finding.alternative
        later = [move.step for move in self.original[offered.start - 1 :]]
        if later:
            origin = later[0].action.origin
            if find_thread(self.system, later[0]) and origin.kind.is_work and not origin.starts:
                own = (
                    self.is_same_thread(step, later[0], offered.system) for step in offered.steps
                )
                require(any(own), "the thread only blocks")
        added = Counter(
            name_code(m.step) for m in moves if m.step.action.origin.kind is y.Kind.FAULT
        )
        is_delayed = self.delays_crash()  # that crash may become a step of its own
        added -= Counter(map(name_code, later[is_delayed:]))
        require(added.total() <= is_delayed, "a fault is added")
        if self.goal:
            require(self.is_goal(machine, end), "the goal is not reached")
        elif machine.is_within is None or machine.is_within(end):
            self.check_end(machine, end, moves, later)
        else:
            require(not isinstance(self.prop, y.AT_REST), "the run does not end")

    def check_end(self, machine, end, moves, later):
        """The run is at rest or in a cycle that does all enabled work, and has not put off a fault."""
        is_replaced = isinstance(self.finding, f.Failure) or self.delays_crash()
        omitted = Counter(map(name_code, later[is_replaced:]))
        omitted -= Counter(name_code(move.step) for move in moves)
        wanted = {step.key for step in later if is_failing(step) and name_code(step) in omitted}
        enabled = {s.key for s in machine.steps_from(end) if is_failing(s) and s.target != end}
        require(not wanted & enabled, "a fault is left out")
        require(not self.is_violating(machine, end), "the violation still occurs")
        stuck = (decides(machine, n, Run((end,))) for n in machine.stuck_deciders)
        require(not any(stuck), "the run ends in a deadlock")
        work = self.list_work(machine, end)
        due = [step for step in work if not is_failing(step)] or work
        if isinstance(self.prop, y.Invariant):  # work outside its cone of influence may go on
            due = due if any(map(Cone(machine.system, self.prop).contains, due)) else []
        if due:
            require(not isinstance(self.prop, y.AT_REST), "the run does not end")
            offered = self.finding.alternative
            taken = split_waits(offered)
            sources = [move.source for move in link(offered.first, taken)]
            require(taken and taken[-1].target in sources, "work is left undone")
            cycle = taken[sources.index(taken[-1].target) :]
            require({*map(name_code, due)} <= {*map(name_code, cycle)}, "work is left undone")

    def list_work(self, machine, state):
        steps = machine.steps_from(state)
        return [s for s in steps if s.action.origin.kind.is_work and s.target not in (None, state)]

    def is_same_thread(self, step, original, system=None):
        thread = find_thread(self.system, original)
        is_same = thread and find_thread(system or self.system, step) == thread
        return is_same and find_node(step) == find_node(original)

    def is_violating(self, machine, state, step=None):
        """Does a step violate the property; or without one, a state at which the run ends?"""
        number, prop = next(
            p for p in enumerate(machine.system.properties) if p[1].name == self.prop.name
        )
        if step is None or isinstance(prop, (y.Temporal, *y.AT_REST)):
            return (
                step is None
                and isinstance(prop, y.AT_REST)
                and decides(machine, number, Run((state,)))
            )
        if isinstance(prop, y.Assertion):
            return any(e.kind == "assert" and e.text == str(prop.number) for e in step.events)
        if number in machine.step_deciders:
            return machine.step_deciders[number](state, [step.target]) >= 0
        return decides(machine, number, Run((step.target,)))

    def is_goal(self, machine, state):
        functions = {one.name: one for one in machine.system.functions}
        with suppress(RangeError):
            return evaluate(
                self.goal.condition, World(functions, machine.decode(state)), self.goal.names
            )


def make_reversible(program, switch):
    """Return a program in which the operand of a switch has the opposite value while a flag is set.

    A function cannot read the flag, so each gets a twin with the opposite value.
    """

    def edit(node, choose):
        if isinstance(node, tuple):
            return tuple(edit(one, choose) for one in node)
        if not isinstance(node, Node) or isinstance(node, s.Assert):
            return node
        if node == switch.operand and node.span == switch.operand.span:
            return choose(x.Lit(not switch.value, t.BOOL), node)
        node = replace(node, **{name: edit(getattr(node, name), choose) for name in node._fields})
        return choose(name_twin(node), node) if isinstance(node, x.Call) else node

    def name_twin(node):
        field = "function" if isinstance(node, x.Call) else "name"
        return replace(node, **{field: f"{getattr(node, field)}_reversed"})

    def choose_by_flag(opposite, node):
        return x.Cond(x.Global(_FLAG, t.BOOL), opposite, node, node.type).at(node.span)

    code = {n: edit(getattr(program, n), choose_by_flag) for n in ("codes", "procs", "actions")}
    twins = map(name_twin, edit(program.functions, lambda opposite, _: opposite))
    flag = y.Variable(_FLAG, t.BOOL, y.Storage.SHARED, y.Start(x.FALSE))
    functions, variables = (*program.functions, *twins), (*program.variables, flag)
    return replace(program, **code, functions=functions, variables=variables)


class Guide:
    """Searches a machine for the runs whose variables take given values, whatever the threads' points."""

    def __init__(self, machine, system):
        self.machine, self._visited = machine, 0
        own = {(v.name, v.type) for v in system.variables}
        same = [v for v in machine.system.variables if (v.name, v.type) in own]
        shared = (v for v in same if v.purpose not in _CONTROL)
        numbered = {one.variable for one in system.observers}  # each system has its own numbers
        self._names = {v.name for v in shared if v.storage is not y.Storage.LOCAL} - numbered

    def agrees(self, state, values):
        own = self.machine.decode(state)
        return all(own[name] == values[name] for name in self._names)

    def follow(self, paths, valuations):
        """Extend runs, given by their last states, through each valuation in turn."""
        paths = self._close(paths)
        for values in valuations:
            found = {one: moves for one, moves in paths.items() if self.agrees(one, values)}
            for state, moves in paths.items():
                self.machine.aim(state, values)
                for step in self._list_steps(state):
                    if step.target not in found and self.agrees(step.target, values):
                        found[step.target] = [*moves, Move(state, step)]
            paths = self._close(found)
        return paths

    def _close(self, paths):
        """Add the runs with further steps that change no variable."""
        queue = list(paths)
        for state in queue:
            values = self.machine.decode(state)
            for step in self._list_steps(state):
                if step.target not in paths and self.agrees(step.target, values):
                    paths[step.target] = [*paths[state], Move(state, step)]
                    queue.append(step.target)
        return paths

    def _list_steps(self, state):
        self._visited += 1
        if self._visited > MOST_STATES:
            raise TooLarge
        steps = [step for step in self.machine.steps_from(state) if step.target is not None]
        return sorted(steps, key=is_failing)


_TESTS = {
    f.Missed: Claim.confirm_missed,
    f.Overtaking: Claim.confirm_overtaking,
    f.Failure: Claim.confirm_failure,
    f.Race: Claim.confirm_race,
    f.Unfinished: Claim.confirm_unfinished,
    f.Reversal: Claim.confirm_reversal,
    f.Absence: Claim.confirm_absence,
    f.Neglect: Claim.confirm_neglect,
    f.TurningPoint: Claim.confirm_turning_point,
}


def confirm_causes(job, trace):
    """Yield an outcome for each sentence of a trace on a cause or a decisive step."""
    causes = [one for one in trace.findings if not isinstance(one, f.TurningPoint)]
    causes.sort(key=lambda one: isinstance(one, f.Neglect))
    sentences = list(filter(_CONCLUSION.search, trace.causes))
    points = [one for one in trace.findings if isinstance(one, f.TurningPoint)]
    prop = find_property(trace)
    is_stuck = y.is_never_stuck(prop) and trace.loop is not None  # `sentences` checks its point
    if len(sentences) != len(causes) or bool(points or is_stuck) != bool(trace.turning_point):
        yield differ("a sentence without evidence", trace.name)
        return
    pairs = [*zip(causes, sentences, strict=True), *((p, trace.turning_point) for p in points)]
    for loss in select_absences(trace):
        if loss.alternative:
            pairs.append((loss, f"missing at step {loss.step}"))
    for finding, sentence in pairs:
        try:
            claim = Claim(job, trace, finding, sentence)
            _TESTS[type(finding)](claim)
            confirm_certainty(claim)
        except Refuted as reason:
            yield differ(f"{type(finding).__name__}: {reason}", f"{trace.name}: {sentence}")
        except TooLarge:
            yield skip("too large")
        else:
            yield AGREES


def confirm_report(job, report):
    """Yield the outcomes for all counterexamples of a check."""
    for result in report.results:
        for trace in filter(None, (result.trace, result.faultless)):
            yield from confirm_causes(job, trace)
            yield from confirm_conditions(job, trace)
            yield from confirm_sentences(job, trace)


def confirm_subject(subject, _):
    yield from confirm_report(subject.job, subject.ordinary_report)
    for result in subject.ordinary_report.results:
        if result.shown and result.shown.execution:
            found = find_falsehoods(result.shown)
            yield differ("a picture is false", f"{result.name}: {found}") if found else AGREES


LAWS = (
    Law(
        "causes",
        "Each sentence on what would have avoided a violation is true.",
        confirm_subject,
        max_skipped=0.05,
        rate=2.0,
    ),
)
