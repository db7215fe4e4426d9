"""Statements as Python code.

A choice is a loop around everything that comes after it: each way through the code appends one
successor. Where two ways meet again, what comes after is a local function that both call; code
without choices is written as it stands.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial

from dsmc.backends.assertions import is_initial_check
from dsmc.backends.codec import mask, slots, width
from dsmc.backends.flows import is_flow
from dsmc.backends.limits import MAX_ROUNDS
from dsmc.backends.python.expressions import Expressions
from dsmc.backends.python.folds import choices
from dsmc.backends.python.layout import Layout
from dsmc.backends.python.writer import Then, Writer
from dsmc.base.escaping import escape_python
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.ops import Op
from dsmc.ir.simplify import certain
from dsmc.ir.system import Param
from dsmc.ir.types import Type

# ---------------------------------------------------------------- assignments
# Assignments as Python code: of a part of the packed state, or of a variable that is not packed.


class Assignments(Writer):
    """Writes assignments."""

    def assign(self, place: s.Place, value: x.Expr) -> None:
        """`place := value`"""
        at = self.e.places[place.base.name]
        keys = [step.key for step in place.path if isinstance(step, s.Key)]
        self._reading(_change(place, value), *keys)
        if isinstance(at, str):
            text = self._updated(at, place.base.type, place.path, value)
            self._write_box(place.base.name, text)
            return
        shift, moves = self._shift(place)
        type = place.type
        if not width(type):
            self._tried(value, *keys)
            return
        if not moves and self._joined(place, value, at + shift):
            return
        code, bits = self.e.code(value, type), mask(type)
        if moves:
            self.flush()
            amount = f"({at + shift}{moves})"
            self._write_word(f"{self.e.word} & ~({bits} << {amount}) | {code} << {amount}")
        elif code.isdigit():
            self._clear |= bits << at + shift
            self._set = self._set & ~(bits << at + shift) | int(code) << at + shift
        else:
            self.flush()
            clear = ~(bits << at + shift)
            moved = f"{code} << {at + shift}" if at + shift else code
            self._write_word(f"{self.e.word} & {clear} | {moved}")

    def _tried(self, *parts: x.Expr) -> None:
        """What has one value only is not kept; but computing it may be a range error."""
        for part in parts:
            if not certain(part):
                self.line(self.e.value(part))

    def _joined(self, place: s.Place, value: x.Expr, shift: int) -> bool:
        """A set that gains or loses elements: the other bits need not be looked at."""
        match value:
            case x.Apply(Op.UNION | Op.MINUS, (now, change)) if now == place.value:
                code = self.e.value(change)
            case _:
                return False
        adds = value.op is Op.UNION
        if code.isdigit():
            bits = int(code) << shift
            self._set = self._set | bits if adds else self._set & ~bits
            self._clear = self._clear & ~bits if adds else self._clear | bits
            return True
        self.flush()
        moved = f"{code} << {shift}" if shift else code
        self._write_word(f"{self.e.word} | {moved}" if adds else f"{self.e.word} & ~({moved})")
        return True

    def _shift(self, place: s.Place) -> tuple[int, str]:
        """How far from the right of its variable a place is: a number, and what varies."""
        shift, moves, type = 0, "", place.base.type
        for step in place.path:
            match step, type:
                case s.Key(key), t.Map(_, inner):
                    amount = self.e.entry_shift(type, key)
                    if amount.isdigit():
                        shift += int(amount)
                    else:
                        moves += f" + {amount}"
                    type = inner
                case s.Part(index, case), _:
                    slot = slots(type, case)[index]
                    shift, type = shift + slot.shift, slot.type
        return shift, moves

    def _updated(self, now: str, type: Type, path: tuple[s.Step, ...], value: x.Expr) -> str:
        """A value of a type that is not fixed, with another part at the end of a path."""
        if not path:
            return self.e.value(value)
        step, rest = path[0], path[1:]
        if t.fixed(type):
            return self._repacked(now, type, path, value)
        match step, type:
            case s.Key(key), t.Map(wanted, inner):
                at = self.e.rank(key, wanted)
            case s.Part(index, case), t.Option() | t.Tuple() | t.Record() | t.Message():
                at, inner = str(index + 1), t.field_types(type, case)[index]
            case _:
                raise AssertionError((step, type))
        return f"put({now}, {at}, {self._updated(f'{now}[{at}]', inner, rest, value)})"

    def _repacked(self, now: str, type: Type, path: tuple[s.Step, ...], value: x.Expr) -> str:
        inner = s.Place(x.Global("", type), path)
        shift, moves = self._shift(inner)
        amount = f"({shift}{moves})"
        code, bits = self.e.code(value, inner.type), mask(inner.type)
        return f"({now} & ~({bits} << {amount}) | {code} << {amount})"


def _change(place: s.Place, value: x.Expr) -> x.Expr:
    """The part of a new value that must be computed from the state."""
    match value:
        case x.Apply(Op.UNION | Op.MINUS, (now, change)) if now == place.value:
            return change
        case _:
            return value


# ---------------------------------------------------------------- any statement

#: Continuations of at most so many statements are written twice rather than called.
_SMALL = 2


class Statements(Assignments):
    """Writes blocks. `find_shared` returns the name of the function that runs a statement, if any."""

    def __init__(
        self,
        expressions: Expressions,
        layout: Layout,
        assertions: dict[int, int],
        find_shared: Callable[[s.Statement], str],
        *,
        traced: bool,
        logs: bool,
    ) -> None:
        super().__init__(expressions, layout, logs=traced or logs)
        self._assertions = assertions  # from an assertion's number to its property's
        self._find_shared = find_shared
        self._traced = traced
        self._scopes: dict[str, Then] = {}
        self._end: Then = lambda: None
        self._is_log_open = False

    def _reading(self, *parts: x.Expr) -> None:
        super()._reading(*parts)
        if self._traced and not all(map(certain, parts)):
            self._computing(*parts)

    def note_heading(self, labels: list[str], part: x.Expr) -> None:
        """Before a part of an action's heading that may fail, note the labels that are known by then."""
        if self._traced and not certain(part):
            self.line(f"so_far[:2] = ({''.join(f'{self.e.local(n)}, ' for n in labels)}), ()")
            self._computing(*_list_written(part))

    def _computing(self, *parts: x.Expr) -> None:
        """Note what may have no value: if the step has no result, its trace says what had none."""
        if self._traced:
            texts = (" ".join(part.span.text.split()) for part in parts if not certain(part))
            told = " or ".join(f"`{text}`" for text in dict.fromkeys(texts) if text)
            self.line(f"so_far[2] = '{escape_python(told)}'")

    # ------------------------------------------------------------ blocks

    def run(self, block: s.Block, end: Then) -> None:
        """Write a block; `end` writes what is done when it is over."""
        self._end = end
        self.block(block, end)

    def block(self, block: s.Block, then: Then) -> None:
        """Write a block and what comes after it."""
        for i, statement in enumerate(block):
            if _plain(statement):
                self._plain(statement)
            else:
                self._branching_off(statement, block[i + 1 :], then)
                return
        then()

    def _branching_off(self, statement: s.Statement, rest: s.Block, then: Then) -> None:
        self._branching(statement, lambda: self.block(rest, then), _measure(rest))

    def _straight(self, block: s.Block) -> None:
        for statement in block:
            self._plain(statement)

    # ------------------------------------------------------------ statements without choices

    def _plain(self, statement: s.Statement) -> None:
        match statement:
            case s.If() | s.For() if function := self._find_shared(statement):
                self.flush()
                (variable,) = s.assigned((statement,))
                arguments = (*["so_far"] * self._traced, *self.result())
                self._write_box(variable, f"{function}({', '.join(arguments)})")
            case s.For() | s.While() if self._needs_open_log(statement):
                self._log_in_place(statement)
            case s.Assign(place, value):
                self.assign(place, value)
            case s.Let(name, value):
                self._reading(value)
                self.line(f"{self.e.local(name)} = {self.e.value(value)}")
            case s.If():
                self._if(statement)
            case s.For(name, _, domain, body):
                self._reading(domain)
                self._settle(statement)
                head = f"for {self.e.local(name)} in {self.e.items(domain)}:"
                self.inside(head, lambda: self._whole(body))
            case s.While():
                self._while(statement)
            case s.Assert(condition, number):
                self._assert(condition, number)
            case s.Mark() if is_flow(statement):
                self._log_flow(statement)
            case s.Mark(kind, args, text):
                self._mark(kind, args, text)
            case _:
                raise AssertionError(statement)

    def _needs_open_log(self, loop: s.For | s.While) -> bool:
        logged = (s.Assert, s.Mark) if self._traced else s.Assert
        return not self._is_log_open and any(isinstance(st, logged) for st in s.walk(loop.body))

    def _log_in_place(self, loop: s.For | s.While) -> None:
        """Choices share `ev`, so it is a tuple. Copying that in each iteration would be quadratic."""
        self._is_log_open = True
        self.line("ev = [*ev]")
        self._plain(loop)
        self.line("ev = (*ev,)")
        self._is_log_open = False

    def _whole(self, block: s.Block) -> None:
        """A block whose changes are all written at its end."""
        self._straight(block)
        self.flush()

    def _if(self, statement: s.If) -> None:
        self._reading(*_conditions(statement))
        test, word = self.e.test(statement.condition), "if"
        self._settle(statement)
        while True:
            with self.e.knowing(_lasting(statement.condition)):
                self.inside(f"{word} {test}:", lambda then=statement.then: self._whole(then))  # type: ignore[misc]
            match statement.orelse:
                case (s.If() as statement,):  # one level: Python nests a hundred only
                    test, word = self.e.test(statement.condition), "elif"
                case orelse:
                    break
        if orelse:
            self.inside("else:", lambda: self._whole(orelse))

    def _while(self, statement: s.While) -> None:
        self._settle(statement)
        rounds = self.name("rounds")
        self.line(f"{rounds} = 0")
        self._computing(statement.condition)
        match statement:
            case s.While(x.TRUE, (s.Mark(s.LIMIT, _, message),)):
                self.line(f"exceeds('{escape_python(message)}')")
                return

        def go() -> None:
            self.line("if due: poll()")
            self.line(f"{rounds} += 1")
            self.inside(
                f"if {rounds} > {MAX_ROUNDS}:", lambda: self.line(f"diverges({MAX_ROUNDS})")
            )
            self._whole(statement.body)
            self._computing(statement.condition)

        self.inside(f"while {self.e.test(statement.condition)}:", go)

    def _assert(self, condition: x.Expr, number: int) -> None:
        self._reading(condition)
        note = f"('assert', (), (), '{number}')" if self._traced else self._assertions[number]

        def fail() -> None:
            self.line(f"ev += ({note},)")

        def test() -> None:
            self.inside(f"if not {self.e.test(condition)}:", fail)

        if is_initial_check(number):
            self.inside("try:", test)
            self.inside("except RangeError:", fail)
        else:
            test()

    def _log_flow(self, mark: s.Mark) -> None:
        self._reading(*mark.args)
        values = "".join(f"{self.e.value(part)}, " for part in mark.args)
        self.line(f"ev += (({mark.kind!r}, '{escape_python(mark.text)}', {values}),)")

    def _mark(self, kind: str, args: tuple[x.Expr, ...], text: str) -> None:
        if self._traced:
            self._reading(*args)
            values = "".join(f"{self.e.value(a)}, " for a in args)
            types = self.e.pool.name("types", tuple(a.type for a in args))
            self.line(f"ev += (({kind!r}, ({values}), {types}, '{escape_python(text)}'),)")
            self.line("so_far[1] = ev")

    # ------------------------------------------------------------ choices

    def write_choice(self, head: str, body: Then) -> None:
        """See `Writer`. Traced code counts the values that it tries."""

        def count_and_go_on() -> None:
            self._count_choices(1)
            body()

        super().write_choice(head, count_and_go_on)

    def write_alternative(self, choice: Param | s.Pick | None, rest: Then) -> None:
        """Write what follows one value of a choice, or with None one branch. See `alternatives.py`."""
        rest()

    def _count_choices(self, count: int) -> None:
        if self._traced:
            self.line(f"tried[0] += {count}")

    def _branching(self, statement: s.Statement, then: Then, rest: int) -> None:
        match statement:
            case s.Require(x.Lit(False)):
                pass
            case s.Require(condition):
                super()._reading(condition)
                if self._traced and not certain(condition):
                    self._computing(*_list_written(condition))
                test = self.e.test(condition)
                with self.e.knowing(_lasting(condition)):
                    self.inside(f"if {test}:", lambda: self.apart(then))
            case s.Pick():
                self._pick(statement, then)
            case s.Choose(branches):
                self._choose(branches, self._join(then, rest))
            case s.If(condition, yes, no):
                self._branch(condition, yes, no, self._join(then, rest))
            case s.Scoped(name, body):
                self._scoped(name, body, self._join(then, rest))
            case s.Leave(name):
                (self._scopes[name] if name else self._end)()
            case s.For() | s.While():
                self._recursive(statement, then)
            case _:
                raise AssertionError(statement)

    def _join(self, then: Then, rest: int) -> Then:
        """What several ways go on with: written once, as a function, unless it is short."""
        if rest <= _SMALL:
            return then
        self.flush()
        name = self.name("go")
        self._define(name, (), then)
        return lambda: self.line(f"{name}({', '.join(self.state())})")

    def _way(self, body: Then) -> None:
        """One way on from a choice: it starts from the state before the choice."""
        if self.logs:
            self.line("ev = evs[-1]")
        self.apart(body)

    def _pick(self, pick: s.Pick, then: Then) -> None:
        domain, where = pick.domain, pick.where
        self._reading(domain, where)
        self.flush()
        local = self.e.local(pick.name)

        def chosen() -> None:
            if where == x.TRUE:
                self._way(then)
            else:
                test = self.e.test(where)
                with self.e.knowing(_lasting(where)):
                    self.inside(f"if {test}:", lambda: self._way(then))

        self._remember()
        head = f"for {local} in {choices(self.e, pick)}:"
        self.write_choice(head, partial(self.write_alternative, pick, chosen))
        self._forget()

    def _choose(self, branches: tuple[s.Block, ...], then: Then) -> None:
        self.flush()
        self._remember()
        self._count_choices(len(branches))
        for branch in branches:
            rest = partial(self.block, branch, then)
            self._way(partial(self.write_alternative, None, rest))
        self._forget()

    def _remember(self) -> None:
        """What happened before a choice is the same for each of its ways."""
        if self.logs:
            self.line("evs.append(ev)")

    def _forget(self) -> None:
        if self.logs:
            self.line("evs.pop()")

    def _branch(self, condition: x.Expr, yes: s.Block, no: s.Block, then: Then) -> None:
        self._reading(condition)
        self.flush()
        self._remember()
        test = self.e.test(condition)
        with self.e.knowing(_lasting(condition)):
            self.inside(f"if {test}:", lambda: self._way(lambda: self.block(yes, then)))
        self.inside("else:", lambda: self._way(lambda: self.block(no, then)))
        self._forget()

    def _scoped(self, name: str, body: s.Block, then: Then) -> None:
        outer = self._scopes.get(name)
        self._scopes[name] = then
        self.block(body, then)
        if outer is not None:
            self._scopes[name] = outer

    def _recursive(self, statement: s.For | s.While, then: Then) -> None:
        """A loop with choices: a function that runs the body and calls itself."""
        self.flush()
        name = self.name("loop")
        turn = f"{name}_turn"
        again = lambda: self.line(f"{name}({', '.join((turn + ' + 1', *self.state()))})")  # noqa: E731

        def each() -> None:
            if isinstance(statement, s.For):
                self.inside(f"if {turn} == len({name}_all):", lambda: self._ended(then))
                self.line(f"{self.e.local(statement.name)} = {name}_all[{turn}]")
                self.block(statement.body, again)
            else:
                self._computing(statement.condition)
                self.inside(
                    f"if {turn} > {MAX_ROUNDS}:", lambda: self.line(f"diverges({MAX_ROUNDS})")
                )
                test = self.e.test(statement.condition)
                self.inside(f"if not {test}:", lambda: self._ended(then))
                self.block(statement.body, again)

        if isinstance(statement, s.For):
            self._reading(statement.domain)
            self.line(f"{name}_all = tuple({self.e.items(statement.domain)})")
        self._define(name, (turn,), each)
        self.line(f"{name}({', '.join(('0', *self.state()))})")

    def _ended(self, then: Then) -> None:
        self.apart(then)
        self.line("return")


def _plain(statement: s.Statement) -> bool:
    """Is there one way through the statement, to its end?"""
    match statement:
        case s.Pick() | s.Choose() | s.Leave() | s.Scoped() | s.Require():
            return False
        case s.If(_, then, orelse):
            return all(map(_plain, then)) and all(map(_plain, orelse))
        case s.For() | s.While():
            return all(map(_plain, statement.body))
        case _:
            return True


def _measure(block: s.Block) -> int:
    """Return the length of a block, with the parts of each statement that branches.

    A single call of a procedure may hide many branches, and copies of those would multiply.
    """
    return sum(1 if _plain(statement) else len(list(s.walk((statement,)))) for statement in block)


def _conditions(statement: s.If) -> Iterator[x.Expr]:
    """The conditions of an `if` and of each `else if`."""
    yield statement.condition
    match statement.orelse:
        case (s.If() as other,):
            yield from _conditions(other)


def _list_written(*conditions: x.Expr) -> Iterator[x.Expr]:
    """Yield each condition, or the parts that have a place in the source if lowering has built it."""
    for e in conditions:
        parts = () if e.span.text or certain(e) else x.children(e)
        yield from _list_written(*parts) if parts else (e,)


def _lasting(condition: x.Expr) -> x.Expr:
    """The part of a condition that stays true while the state changes."""
    return x.conjunction([c for c in x.conjuncts(condition) if not reads_state(c)])
