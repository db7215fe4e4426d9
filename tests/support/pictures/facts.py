"""Finds the statements of a picture that are false in its run."""

import re
from collections import Counter

from dsmc.backends.python.events import Described
from dsmc.ir.names import written
from dsmc.ir.stmt import binds, walk
from dsmc.ir.system import Purpose
from dsmc.traces.formats import Detail
from dsmc.traces.record.data import CITED, STATE, WITNESS
from dsmc.traces.selection.picture import find_marked
from dsmc.traces.story.build import build_story
from tests.support.laws.evidence import list_items
from tests.support.pictures.bystanders import fails_without
from tests.support.pictures.clutter import find_clutter
from tests.support.pictures.conditions import list_claims
from tests.support.pictures.reading import Picture
from tests.support.pictures.repetitions import is_repetition, list_repeated
from tests.support.pictures.run import Run
from tests.support.pictures.values import Tree, is_short_for, parse, split

#: The laws on sentences confirm the captions with these topics.
_SENTENCES = ("violation", "absence", "abstract")
_NAME = r"[A-Za-z_][\w.]*(?:\[.*?\](?:\.\w+)*)*"
_NODE = r"[A-Za-z_][\w.]*"
_SENDERS = rf"{_NODE}(?:, {_NODE}\.\d+(?=,|$))*"
_ARROW = (
    r"(.*) from (.*) to (.*): sent (?:in step (\d+)|at the start), ([a-z ]+?)(?: in step (\d+))?"
)
_ORIGIN = r"(?:(since|erased in) step (\d+)|expired at t=(\d+))"
_ROUNDS = re.compile(r"(\d+) rounds?(?: of (\S+))?(?: since (.*))?, changing nothing but timers")
_ACCESS = "(reads|writes|takes a snapshot (?:with|of))"
_RACE = rf"race: {_ACCESS} ({_NAME})(?: = (.*))? before step (\d+) {_ACCESS} it"
_VERBS = (": ", " gains ", " loses ")
_ENDS = {"received": "receive", "lost": "lose", "dropped": "drop"}


def find_falsehoods(trace, svg=None):
    """Return the false statements in the diagram of a trace, and the rules of style that it breaks."""
    svg = svg or trace.render("svg")
    return Comparison(trace, svg).falsehoods


class Comparison:
    """`counts` has the number of statements of each kind that were compared."""

    def __init__(self, trace, svg):
        self.picture, self.run = Picture(svg), Run(trace.execution, trace.loop)
        varying = {v.subject for v in Purpose.SETTING.select(self.run.system.variables).values()}
        self._constants = {name: text for name, text in trace.constants if name not in varying}
        self.falsehoods, self.counts = [], Counter()
        self._steps = self._assign_steps()
        for line in self.picture.lines:
            if repeated := list_repeated(line):
                self._check_repetition(line, repeated)
                continue
            self._check_actor(line)
            for number in self._steps[line.number]:
                self._check_time(line.time, number)
            if folded := self._list_folded(line):
                self._check_rounds(line, folded)
            for text in line.texts:
                self._check_text(line, text)
        for bar in self.picture.bars:
            self._check_bar(bar)
        for label in self.picture.labels:
            self._check_label(label)
        self._check_arrows()
        self._check_ending()
        self._check_brief(trace)
        self._check_bystanders(trace)
        clutter = find_clutter(svg, find_marked(trace))
        self.falsehoods += [f"clutter: {complaint}" for complaint in clutter]

    def _expect(self, kind, is_true, statement):
        self.counts[kind] += 1
        if not is_true:
            self.falsehoods.append(f"{kind}: {statement}")

    def _assign_steps(self):
        """Return the steps of each line by its number: those up to the next line that are not omitted."""
        lines, run = self.picture.lines, self.run
        folded = {n for line in lines for n in (*self._list_folded(line), *list_repeated(line))}
        skipped = {*self.picture.omitted, *folded, *filter(run.is_tick, range(run.length + 1))}
        found = {}
        for line in lines:
            is_new = line.number not in found and line.number not in self.picture.omitted
            is_drawn = is_new and line.number <= run.length and self._is_in_order(line)
            self._expect("number", is_drawn and line.circled in (None, line.number), line.number)
            found[line.number] = list_repeated(line) or [min(line.number, run.length)]
        for number in sorted(set(range(1, run.length + 1)) - skipped - found.keys()):
            owners = [line for line in lines if line.number < number <= line.last]
            self._expect("number", len(owners) == 1, f"step {number} is neither drawn nor listed")
            for owner in owners:
                found[owner.number].append(number)
        return found

    def _is_in_order(self, line):
        """Do the numbers increase down the page?"""
        return all(other.last < line.number for other in self.picture.lines if other.y < line.y)

    def _list_folded(self, line):
        """Return the steps of a row of rounds, without the ticks between them."""
        if not _ROUNDS.fullmatch(line.texts[0].text):
            return []
        ranges = [
            one.split(" to ") for one in line.texts[1].text.partition("steps ")[2].split(", ")
        ]
        steps = (n for one in ranges for n in range(int(one[0]), int(one[-1]) + 1))
        return [n for n in steps if not self.run.is_tick(n)]

    def _check_rounds(self, line, steps):
        run, found = self.run, _ROUNDS.fullmatch(line.texts[0].text)
        sent = [one for n in steps for one in run.list_transfers(n, "send")]
        received = [one for n in steps for one in run.list_transfers(n, "receive")]
        starts = [n for n in steps if not run.list_transfers(n, "receive")]
        is_true = (
            steps[-1] == line.number and len(sent) <= len(received) and int(found[1]) <= len(starts)
        )
        is_true &= run.find_actor(steps[0]) == (found[2] or _get_node(line.actor))
        self._expect("rounds", is_true and not run.list_lasting_changes(steps), line.number)
        self._check_time(found[3] or line.time, steps[0])

    def _check_repetition(self, line, steps):
        self._expect("rounds", is_repetition(self.run, line), line.number)
        self._check_time(line.time, line.number)
        for text in line.texts[2:]:
            if not text.text.endswith(" …"):
                for change in split(text.text, "; "):
                    self._check_changes(change, "", steps[0] - 1, steps[-1], change)

    def _check_time(self, text, number):
        """The time is real, or else that of each clock of the acting node."""
        run = self.run
        if "t: real time" in self.picture.legend:
            self._expect(
                "time", text == f"t={run.find_time(number)}", f"step {number} is at {text}"
            )
        elif any(map(run.is_tick, range(run.length + 1))):
            self._expect("time", "own clock" in self.picture.legend, "no clock is named")
            for name, value in (one.split("=") for one in text.split()):
                history = run.find_history(name, run.find_actor(number))
                if history is None and any(run.find_history(name, node) for node in run.nodes):
                    continue  # the reading is from a row above, whose node has this clock
                self._expect("time", history[number].head == value, f"step {number} is at {text}")

    def _check_bar(self, bar):
        name, ticks, until, verb, time = re.fullmatch(
            r"(.*?)(?: =)? (\d+)(?:, until t=(\d+)|, (due|reset) at t=(\d+))?", bar.text
        ).groups()
        node, steps = (
            _get_node(bar.lane),
            self._steps[self.picture.find_line(bar.top, bar.lane).number],
        )
        timers = (
            [self.run.find_history(name, node)]
            if " = " in bar.text
            else self.run.list_thread_timers(node)
        )
        is_true = False
        for timer in filter(None, timers):
            left = [_count_ticks(timer[n]) for n in range(self.run.length + 1)]
            starts = [n for n in steps if left[n] == int(ticks)]
            starts = [n for n in starts if not verb or self._find_end(left, n, verb) == int(time)]
            is_true |= any(self._is_countdown(bar, left, start, until) for start in starts)
        has_label = any(label.endswith(bar.text.rpartition("]")[2]) for label in bar.labels)
        self._expect("bar", is_true and has_label, f"{bar.lane}: {bar.text}")

    def _find_end(self, left, start, verb):
        """Return the time at which a countdown is due, or at which a step sets its timer again."""
        run = self.run
        if verb == "due":
            return run.find_time(start) + left[start]
        later = range(start + 1, run.length + 1)
        sets = (n for n in later if left[n] != left[n - 1] and not run.counts_down(n))
        return next(map(run.find_time, sets), None)

    def _is_countdown(self, bar, left, start, until):
        """Does a bar end where its timer runs out or is set again, or else with the run?"""
        run = self.run
        later = range(start + 1, run.length + 1)
        ends = [
            n for n in later if not left[n] or (left[n] != left[n - 1] and not run.counts_down(n))
        ]
        if not ends:
            return not (until or bar.has_cap) and abs(bar.bottom - self.picture.bottom) < 1
        expiry = str(run.find_time(ends[0])) if run.counts_down(ends[0]) else None
        above = [line.number for line in self.picture.lines if line.y < bar.bottom + 1]
        is_level = above == [n for n, steps in self._steps.items() if steps[0] <= ends[0]]
        return is_level and until == expiry and bar.has_cap == bool(expiry)

    def _check_actor(self, line):
        for n in self._steps[line.number] if self.run.nodes else ():
            actor = self.run.find_actor(n)
            names = {_get_node(line.actor), _get_node(line.lane or "")}
            is_true = names == {actor}
            if n and self.run.steps[n].action.origin.is_server_step:
                is_true |= len(names) == 1 and names <= self.run.instances
            self._expect("actor", is_true, f"step {n} of {actor} is drawn at {names}")

    def _check_text(self, line, text):
        if text.topic == "source" or text.text.endswith(" …"):
            return
        self._check_references(line, text.text)
        if text.topic == "finding":
            self._check_race(line, text.text)
        elif text.topic not in _SENTENCES:
            for statement in split(text.text, "; "):
                self._check_statement(line, statement)
        for names, status in re.findall(r"^([\w., ]+) (?:is|are) (down|up again)", text.text):
            for name in names.split(", "):
                up, steps = self.run.find_history("up", name), self._steps[line.number]
                is_true = any(
                    (up[n] != up[n - 1] or self.run.interrupts_recovery(n, name))
                    and up[n].head == str(status != "down").lower()
                    for n in steps
                )
                self._expect("status", is_true, f"step {line.number}: {text.text}")

    def _check_race(self, line, text):
        """The code of both steps must access the place as stated, and one of them must write it."""
        if not text.startswith(("race: reads", "race: writes", "race: takes")):
            return
        verb, name, value, late, late_verb = re.fullmatch(_RACE, text).groups()
        run, early = self.run, self._steps[line.number][0]
        history = run.find_history(name, _get_node(line.actor))
        is_true = history and "writes" in (verb, late_verb) and int(late) <= run.length
        for how, n in ((verb, early), (late_verb, int(late))):
            access = self._writes if how == "writes" else self._reads
            is_true = is_true and access(n, history)
        is_true = is_true and (not value or is_short_for(parse(value), history[early - 1]))
        self._expect("race", is_true, f"step {early}: {text}")

    def _reads(self, number, history):
        return history.may_read(self.run.steps[number], self.run.system)

    def _check_statement(self, line, text):
        steps, actor = self._steps[line.number], _get_node(line.actor)
        first, last, where = steps[0], steps[-1], f"step {line.number}: {text}"
        text = re.sub(r" \(continuing step \d+\)$", "", text)
        for is_true in list_claims(text, lambda name: self._list_values(name, actor, steps)):
            self._expect("condition", is_true, where)
        if self._is_access(text, steps):
            self.counts["read"] += 1
        elif found := re.fullmatch(rf"reads ({_NAME}) = (.*?)(?: \({_ORIGIN}\))?", text):
            self._check_read(found, actor, last, where)
        elif found := re.fullmatch(rf"(?:\w+: )*(?:on|receive) (.*?) from ({_SENDERS})(.*)", text):
            for sender in found[2].split(", "):
                self._check_receipt(steps, actor, parse(found[1]), sender, where)
        elif found := re.fullmatch(rf"(?:\w+: )*(?:({_NODE}) )?sends (.*) to (.*)", text):
            self._check_sending(steps, found[1] or actor, parse(found[2]), found[3], where)
        elif found := re.fullmatch(rf"({_NAME}) := (.*) \(unchanged\)", text):
            self._check_changes(
                f"{found[1]}: {found[2]} → {found[2]}", actor, first - 1, last, where
            )
        elif self._is_change(text):
            receipts = [n for n in steps if self.run.list_transfers(n, "receive")]
            # Receipts that share a line list their changes one by one.
            if len(receipts) > 1 and any(self._has_changes(text, actor, n - 1, n) for n in steps):
                self.counts["change"] += 1
            else:
                self._check_changes(text, actor, first - 1, last, where)
        elif re.match(rf"(recovers |{_NODE}\*?: )?{_NAME} = ", text):
            self._check_state(text.removeprefix("recovers "), actor, last, steps)
        if found := re.search(r" \((\w+ = .*)\)$", text):
            self._check_arguments(found[1], steps, where)

    def _list_values(self, name, actor, steps):
        """Return the values that a constant, variable or stored local name has when some steps read it.

        A step that assigns a variable may read it in between, so its value is known only if the steps
        have one assignment to it.
        """
        run = self.run
        if name in self._constants:
            return [parse(self._constants[name])]
        history = run.find_history(name, actor)
        own = (n for n in range(steps[-1] + 1) if n and (n in steps or run.find_actor(n) == actor))
        values = [one for n in own for local, one in run.list_bindings(n) if local == name]
        if history is None:
            is_parameter = any(local == name for n in steps for local, _ in run.list_bindings(n))
            return values if is_parameter and not self._is_rebound(name, steps) else None
        if not history.is_declared or sum(history.count_writes(run.steps[n]) for n in steps) > 1:
            return None
        return [*values, *(history[n] for step in steps for n in (step - 1, step))]

    def _is_rebound(self, name, steps):
        """Does a function, or the code of some steps, give its own meaning to a name?"""
        run = self.run
        bound = [one for n in steps for st in walk(run.steps[n].action.body) for one in binds(st)]
        bound += [one for function in run.system.functions for one, _ in function.parameters]
        return name in map(written, bound)

    def _is_access(self, text, steps):
        """Is it the read of a key that a transaction records in one of the steps?"""
        found = re.fullmatch(r"reads (\S+) = (.*?)(?: \(\w+ = .*\))?", text)
        for values in (one for n in steps if found for one in self.run.list_recorded(n)):
            if all(any(is_short_for(parse(one), v) for v in values) for one in found.groups()):
                return True
        return False

    def _is_change(self, text):
        """The operations of a component have arrows too, but follow the name of an instance."""
        found = re.match(rf"({_NAME})(: .* → | gains | loses )", text)
        return found and found[1] not in self.run.instances

    def _check_read(self, found, actor, number, where):
        name, text, verb, step, time = found.groups()
        history, value = self.run.find_history(name, actor), parse(text)
        ticks = (n for n in range(number) if time and self.run.counts_down(n) and history)
        start = max((n for n in ticks if history[n - 1] != history[n]), default=0)
        since = range(int(step or start or number - 1), number)
        is_true = history and since and all(is_short_for(value, history[n]) for n in since)
        self._expect("read", is_true, where)
        if step:
            self._expect("reference", self._writes(since.start, history), where)
        if verb == "erased in" and is_true:
            is_changed = history[since.start - 1] != history[since.start]
            self._expect("reference", is_changed and self.run.stops_a_node(since.start), where)
        if time:
            is_over = start and not _count_ticks(value)
            self._expect("reference", is_over and self.run.find_time(start) == int(time), where)

    def _writes(self, number, history):
        return (
            0 < number <= self.run.length
            and history is not None
            and history.may_change(self.run.steps[number])
        )

    def _check_changes(self, text, actor, before, after, where):
        self._expect("change", self._has_changes(text, actor, before, after), where)

    def _has_changes(self, text, actor, before, after):
        """A long value has only its parts that change, such as `x.a: 1 → 2, .b gains 3`."""
        parts = []
        for piece in split(text, ", "):
            if not parts or re.match(r"[.\[].*?(: .* → | gains | loses )", piece):
                parts.append(piece)
            else:
                parts[-1] += f", {piece}"
        names = []
        for part in parts:
            name, verb, rest = _split_change(part)
            prefixes = [
                one[: found.start()] for one in names[-1:] for found in re.finditer(r"[.\[]", one)
            ]
            for full in [prefix + name for prefix in reversed(prefixes)] or [name]:
                history = self.run.find_history(full, actor)
                if history and _is_change(history[before], history[after], verb, rest):
                    names.append(full)
                    break
        return len(names) == len(parts)

    def _check_state(self, text, lane, number, steps=()):
        """Check `a = 1, b = 2`, perhaps after the name of a node or `Role.*`, after a step."""
        lanes = [lane]
        if found := re.fullmatch(rf"({_NODE}\*?): (.*)", text):
            text, role = found[2], found[1].removesuffix("*")
            lanes = (
                [one for one in self.run.nodes if one.startswith(role)]
                if role != found[1]
                else [role]
            )
        equations = []
        for piece in split(text, ", "):
            if len(sides := split(piece, " = ")) == 2:
                equations.append(sides)
            elif equations:
                equations[-1][1] += f", {piece}"
        bindings = [one for n in steps for one in self.run.list_bindings(n)]
        for owner in lanes:
            for name, value in equations:
                history = self.run.find_history(name, owner)
                values = [one for local, one in bindings if local == name]
                values += [history[number]] if history else []
                is_true = any(is_short_for(parse(value), one) for one in values)
                self._expect("value", is_true, f"after step {number}: {owner} {name} = {value}")

    def _check_arguments(self, text, steps, where):
        bindings = [one for n in steps for one in self.run.list_bindings(n)]
        for name, value in (piece.split(" = ", 1) for piece in split(text, ", ")):
            values = [one for local, one in bindings if local == name]
            self._expect("argument", any(is_short_for(parse(value), one) for one in values), where)

    def _check_receipt(self, steps, actor, content, sender, where):
        received = [one for n in steps for one in self.run.list_transfers(n, "receive")]
        self._expect("message", _count(received, sender, actor, content), where)

    def _check_sending(self, steps, sender, content, receivers, where):
        sent = [one for n in steps for one in self.run.list_transfers(n, "send", "duplicate")]
        if found := re.fullmatch(r"every (\S+)", receivers):
            receivers = ", ".join(
                node for node in self.run.nodes if node.startswith(f"{found[1]}.")
            )
        for receiver in split(receivers, ", "):
            self._expect("message", _count(sent, sender, _get_node(receiver), content), where)

    def _check_references(self, line, text):
        steps, run, where = self._steps[line.number], self.run, f"step {line.number}: {text}"
        for phrase, number in re.findall(r"(\w+) step (\d+)\b", text):
            n = int(number)
            is_true = n == 0 or n in self._steps
            if is_true and phrase == "continuing":
                is_true = n < steps[-1] and run.find_actor(n) == run.find_actor(steps[-1])
            elif is_true and text.startswith("again, as in"):
                is_true = (
                    n < steps[-1]
                    and run.steps[n].action.origin.span == run.steps[steps[-1]].action.origin.span
                )
            elif text.startswith(("race: reads", "race: writes", "race: takes")):
                is_true &= n > steps[-1]
            self._expect("reference", is_true, where)

    def _check_label(self, label):
        """The labels of a line are stacked, from a little above it."""
        if " = " in label.text:
            line = self.picture.find_line(label.y + 12, label.lane)
            steps = self._steps[line.number if line else self.picture.lines[-1].number]
            self._check_state(label.text, _get_node(label.lane), steps[-1])

    def _check_brief(self, trace):
        """The brief picture has the same messages, a row for each end of an arrow, and true labels."""
        story = build_story(trace, Detail.BRIEF)
        drawn = {step.number for row in story.rows for step in row.steps}
        drawn |= {step.number for step in story.steps if step.fold in drawn}
        arrows = [arrow for arrow in story.arrows if not arrow.is_hidden]
        routes = [re.fullmatch(_ARROW, arrow.tooltip).group(2, 3) for arrow in self.picture.arrows]
        messages = [route for route in routes if {*map(_get_node, route)} <= {*self.run.nodes}]
        between_nodes = [
            a for a in arrows if story.lanes[a.source].role and story.lanes[a.receiver].role
        ]
        items = [arrow for arrow in arrows if arrow.queue]
        if not items:  # they can make a node matter that is otherwise a bystander
            self._expect("brief", len(between_nodes) == len(messages), "other arrows")
        for item in items:
            self._check_item(story, item)
        for row in story.rows:
            self._check_transaction(row)
        for arrow in arrows:
            self._expect("brief", {arrow.sent, arrow.ended} - {None} <= drawn, arrow.label)
        for tag in story.tags:
            node = _get_node(story.name_lane(tag.lane))
            if ", " in node:  # the tables of a database, of which the label names one
                node = ""
            if tag.step is None and tag.emphasis == CITED:  # the final value of a buffer
                self._check_state(tag.text, node, self.run.length)
            elif tag.emphasis in (STATE, WITNESS):
                if tag.text.startswith("reads "):
                    self._check_state(tag.text.removeprefix("reads "), node, tag.step - 1)
                elif self._is_change(tag.text):
                    self._check_changes(tag.text, node, tag.step - 1, tag.step, tag.text)
                else:
                    self._check_state(tag.text, node, tag.step)

    def _check_item(self, story, arrow):
        """The source of the arrow publishes a value, and its receiver takes that where it ends."""
        run = self.run
        source, receiver = (_get_node(story.name_lane(n)) for n in (arrow.source, arrow.receiver))
        values = list_items(run.events[arrow.sent], arrow.queue, "publish")
        label = parse(arrow.label.removeprefix(f"{arrow.queue}: "))
        values = {value for value in values if is_short_for(label, parse(value))}
        is_true = not arrow.sent or run.find_actor(arrow.sent) == source
        if arrow.ended is not None:
            verbs = ("take", "fetch") if arrow.fate == "received" else ("lose",)
            values.intersection_update(list_items(run.events[arrow.ended], arrow.queue, *verbs))
            is_true &= arrow.fate == "lost" or run.find_actor(arrow.ended) == receiver
            is_true &= arrow.sent < arrow.ended
        self._expect("item", is_true and values, f"step {arrow.sent}: {arrow.label}")

    def _check_transaction(self, row):
        """No other node acts between the steps in a row that has several calls to components."""
        numbers = [step.number for step in row.steps]
        calls = [n for n in numbers if any(Described.among(self.run.events[n]))]
        if len(calls) > 1 and not row.is_shared:
            actors = set(map(self.run.find_actor, range(calls[0], calls[-1] + 1)))
            self._expect("transaction", len(actors) == 1, f"steps {numbers}")

    def _check_bystanders(self, trace):
        notes = "; ".join([self.picture.legend, *build_story(trace, Detail.BRIEF).notes])
        for names in re.findall(rf"\(bystanders\): ({_NODE}(?:, {_NODE})*)", notes):
            for node in names.split(", "):
                self._expect("bystander", fails_without(trace, self.run, node), node)

    def _check_arrows(self):
        for arrow in self.picture.arrows:
            label, *ends, sent, fate, ended = re.fullmatch(_ARROW, arrow.tooltip).groups()
            (sender, receiver), sent = map(_get_node, ends), int(sent or 0)
            if receiver not in self.run.nodes:  # a call to a component
                is_true = sent == int(ended) and self.run.find_actor(sent) == sender
            elif sender not in self.run.nodes:  # a notice from one
                is_true = sent == int(ended) and self.run.find_actor(sent) == receiver
            else:
                is_true = self._is_sent(arrow, sender, receiver, parse(label), sent)
                is_true &= not ended or self._is_ended(receiver, parse(label), fate, int(ended))
            self._expect("arrow", is_true, arrow.tooltip)
            is_true = self._touches(arrow.start, ends[0], sent) or self._is_copy(sent)
            if fate == "received":
                is_true &= self._touches(arrow.end, ends[1], int(ended))
            self._expect("arrow end", is_true, arrow.tooltip)
            if is_true and fate == "received":
                self._expect("arrow order", self._leads_forward(sent, int(ended)), arrow.tooltip)

    def _leads_forward(self, sent, received):
        """Is the number shown for a receipt at least the one shown for the sending?"""
        shown = {step: number for number, steps in self._steps.items() for step in steps}
        return shown.get(sent, sent) <= shown[received]

    def _is_copy(self, number):
        """The arrow of a duplicate starts where the original was sent."""
        return bool(self.run.list_transfers(number, "duplicate"))

    def _is_sent(self, arrow, sender, receiver, content, number):
        """A Byzantine node may send in the name of another."""
        sent = self.run.list_transfers(number, "send", "duplicate")
        if number and self.run.steps[number].action.origin.is_forgery:
            sent += [one._replace(sender=sender) for one in sent[:1]]
        alike = [one for one in sent if _count([one], sender, receiver, content)]
        return any(
            all(_is_message(parse(text), one.content) for text in arrow.labels) for one in alike
        )

    def _is_ended(self, receiver, content, fate, number):
        if fate == "dropped" and any(
            e.kind in ("forget", "disown") for e in self.run.events[number]
        ):
            return True
        ended = self.run.list_transfers(number, _ENDS[fate])
        return any(one.receiver == receiver and _is_message(content, one.content) for one in ended)

    def _touches(self, point, lane, number):
        """Is a point on a lane beside the text of a step? An arrow ends at the rim of a circle."""
        lines = [self.picture.find_line(point.imag + dy, lane) for dy in (0, 9, 13)]
        is_beside = any(line and number in self._steps[line.number] for line in lines)
        xs = [x for name, x in self.picture.lanes.items() if lane in (name, _get_node(name))]
        return is_beside and any(abs(x - point.real) < 14 for x in xs)

    def _check_ending(self):
        for text in self.picture.ending:
            if found := re.match(r"the cycle repeats from step (\d+)", text.text):
                is_closed = self.run.states[int(found[1]) - 1] == self.run.states[-1]
                self._expect("reference", is_closed, text.text)
            elif re.match(rf"({_NODE}\*?: )?{_NAME} = ", text.text) and not text.text.endswith(
                " …"
            ):
                self._check_state(text.text, "", self.run.length)
        for number in re.findall(r"(?:after|before|in|if) step (\d+)\b", self.picture.prose):
            self._expect(
                "reference", int(number) in (0, *self._steps), f"step {number} has no line"
            )


def _get_node(lane):
    """The lane of a thread has the name of its node first."""
    return lane.partition(" (")[0]


def _count_ticks(value):
    """A timer that is `none` or absent has no ticks left."""
    inner = value.items[0][1] if value.items else value
    return int(inner.head) if inner.head.isdigit() else 0


def _split_change(text):
    """Return the name, the word after it, and the rest."""
    name, verb = min(((split(text, verb)[0], verb) for verb in _VERBS), key=lambda one: len(one[0]))
    return name, verb, text[len(name + verb) :]


def _is_change(was, now, verb, text):
    if verb == ": ":
        values = [parse(value) for value in split(text, " → ")]
        is_restored = len(values) > 2 and was == now  # no state has the values in between
        has_ends = is_short_for(values[0], was) and is_short_for(values[-1], now)
        return (len(values) == 2 or is_restored) and has_ends
    smaller, larger = (was, now) if verb == " gains " else (now, was)
    extra = list(larger.items)
    for item in smaller.items:
        if item not in extra:
            return False
        extra.remove(item)
    return is_short_for(parse(f"[{text}]"), Tree("", "[", tuple(extra)))


def _count(transfers, sender, receiver, content):
    ends = [one for one in transfers if (one.sender, one.receiver) == (sender, receiver)]
    return sum(_is_message(content, one.content) for one in ends)


def _is_message(drawn, whole):
    """The message of a component may lack the name of its instance and its serial number."""
    if is_short_for(drawn, whole):
        return True
    if "." not in whole.head:
        return False
    plain = whole if "." in drawn.head else whole._replace(head=whole.head.split(".")[-1])
    has_number = whole.items[1:] and whole.items[0][0] == "number"
    return is_short_for(drawn, plain._replace(items=plain.items[1:]) if has_number else plain)
