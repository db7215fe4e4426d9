"""Statements as C: straight code. A choice asks `choose` which way this run of the body takes; the
body is run again for each way, so nothing needs to be remembered but the choices.
"""

from __future__ import annotations

from dsmc.backends.assertions import is_initial_check
from dsmc.backends.c.codegen.access import Access
from dsmc.backends.c.codegen.deciders import bound, failed
from dsmc.backends.c.codegen.emitter import Emitter
from dsmc.backends.c.codegen.expressions import Expressions
from dsmc.backends.c.codegen.flows import write_flow
from dsmc.backends.c.codegen.layout import Form, form, words
from dsmc.backends.c.codegen.loops import numbered
from dsmc.backends.c.codegen.ops import put_in_word
from dsmc.backends.c.codegen.pool import box_fields
from dsmc.backends.choices import may_exceed_32_bits
from dsmc.backends.codec import slots
from dsmc.backends.flows import is_flow
from dsmc.backends.limits import MAX_ROUNDS
from dsmc.base.frozen import cache_on_node
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.ops import Op
from dsmc.ir.types import Type


def _counter_type(pick: s.Pick) -> str:
    """Return the C type that counts the values of a pick. Old checkpoints hash code with `u32`."""
    return "u64" if may_exceed_32_bits(pick.domain) else "u32"


class Statements:
    """Writes blocks. The state is the array `p`; `end` and `abandon` are labels after them."""

    def __init__(
        self,
        e: Expressions,
        assertions: dict[int, int],
        end: str,
        abandon: str,
        *,
        shares: bool = True,
    ) -> None:
        self._shares = shares  # may statements become functions?
        self.e = e
        self.w = e.w
        self._assertions = assertions  # from an assertion's number to its property's
        self.end = end
        self._abandon = abandon
        self._scopes: dict[str, str] = {}
        self.used: set[str] = set()  # labels that something goes to

    def block(self, block: s.Block) -> None:
        """Write a block."""
        for statement in block:
            params = self._find_parameters(statement)
            if params is None:
                self._statement(statement)
            else:
                self._call_shared(statement, params)

    def _find_parameters(self, statement: s.Statement) -> tuple[x.Local, ...] | None:
        """Return the locals that a statement reads, if it should become a function.

        Many actions repeat the loops that filter or reset collections, and compile time grows with
        each copy.
        """
        if not (self._shares and isinstance(statement, s.If | s.For)):
            return None
        if s.assigned((statement,)).isdisjoint(self.e.layout.boxed):
            return None
        if (scope := _find_scope(statement)) is None:
            return None
        names, params = scope
        fits = names.isdisjoint(self.e.locals) and Form.WIDE not in (form(p.type) for p in params)
        return params if fits else None

    def _call_shared(self, statement: s.Statement, params: tuple[x.Local, ...]) -> None:
        shared = self.e.pool.shared
        if statement not in shared:
            name, e = f"shared_{len(shared)}", Emitter(self.e.pool, self.e.layout, "p")
            head = f"static int {name}(ctx *c, const u64 *s, u64 *p{bound(e, params)})"
            Statements(e, {}, "", "", shares=False).block((statement,))
            ends = ["\treturn 0;", *failed(e, ["\treturn 1;"])]
            shared[statement] = name, [head, "{", *e.w.lines, *ends, "}", ""]
        arguments = ", ".join(["c", "s", "p", *map(self.e.value, params)])
        self.e.fail_if(f"{shared[statement][0]}({arguments})")

    def _inner(self, head: str, block: s.Block) -> None:
        with self.w.block(head), self.e.scope():
            self.block(block)

    def _go(self, label: str) -> None:
        self.used.add(label)
        self.w.line(f"goto {label};")

    def _statement(self, statement: s.Statement) -> None:
        match statement:
            case s.Assign(place, value):
                self._assign(place, value)
            case s.Let(name, value):
                self.e.let(name, value)
            case s.Pick():
                self._pick(statement)
            case s.Choose(branches):
                self._choose(branches)
            case s.If(condition, then, orelse):
                self._if(condition, then, orelse)
            case s.For(name, _, domain, body):
                self.e.loop(domain, name, lambda: self.block(body))
            case s.While(condition, body):
                self._while(condition, body)
            case s.Require(condition):
                self.require(condition)
            case s.Assert(condition, number):
                self._assert(condition, number)
            case s.Scoped(name, body):
                self._scoped(name, body)
            case s.Leave(name):
                self._go(self._scopes[name] if name else self.end)
            case s.Mark() if is_flow(statement):
                write_flow(self.e, statement)
            case s.Mark():
                pass  # only traces want to know
            case _:
                raise AssertionError(statement)

    # ------------------------------------------------------------ ways

    def require(self, condition: x.Expr) -> None:
        """Without it there is no step this way."""
        test = self.e.test(condition)
        with self.w.block(f"if (!{test})"):
            self._go(self._abandon)

    def _pick(self, pick: s.Pick) -> None:
        """The element whose number was chosen."""
        known = numbered(self.e, pick.domain)
        if known is None:
            self._pick_of(pick)
            return
        with self.w.block(f"if ({known.count} < 1)"):
            self._go(self._abandon)
        place = self.w.number("u64", f"choose(c, (u32){known.count})")
        self.e.declare(self.e.bind(pick.name), pick.type, known.element(place))
        if pick.where != x.TRUE:
            self.require(pick.where)

    def _pick_of(self, pick: s.Pick) -> None:
        """Take the first element, from the chosen one on, that satisfies the condition."""
        count, wanted = self._count_alternatives(pick), self.w.name("choice")
        self.w.line(f"{_counter_type(pick)} {wanted} = choose(c, {count});")
        chosen, found = self.e.room(pick.type), self.w.name("found")

        def each() -> None:
            self.w.line(f"if ({wanted}) {{ {wanted}--; continue; }}")
            if pick.where != x.TRUE:
                self.w.line(f"if (!{self.e.test(pick.where)}) {{ SKIP_CHOICE(c); continue; }}")
            self.e.keep(chosen, pick.type, self.e.locals[pick.name])
            self.w.line(f"goto {found};")

        self.e.loop(pick.domain, pick.name, each, distinct=True)
        self._go(self._abandon)
        self.w.line(f"{found}:;")
        self.e.locals[pick.name] = chosen

    def _count_alternatives(self, pick: s.Pick) -> str:
        """Count the elements up to the last that may satisfy the condition, if the choice is new."""
        count, seen = self.w.name("n"), self.w.name("n")
        self.w.line(f"{_counter_type(pick)} {count} = 0, {seen} = 0;")

        def each() -> None:
            with self.w.captured() as lines:
                test = self.e.test(pick.where)
            self.w.line(f"{seen}++;")
            # A condition that needs statements may fail, so it must not be evaluated early.
            self.w.line(f"if ({'1' if lines else test}) {count} = {seen};")

        with self.w.block("if (c->at == c->made)"):
            self.e.loop(pick.domain, pick.name, each, distinct=True)
            with self.w.block(f"if (!{count})"):
                self._go(self._abandon)
        return count

    def _choose(self, branches: tuple[s.Block, ...]) -> None:
        if not branches:
            self._go(self._abandon)
            return
        with self.w.block(f"switch (choose(c, {len(branches)}))"):
            for number, branch in enumerate(branches):
                label = f"case {number}:" if number < len(branches) - 1 else "default:"
                self._inner(label, branch)
                self.w.line("break;")

    def _if(self, condition: x.Expr, then: s.Block, orelse: s.Block) -> None:
        test = self.e.test(condition)
        with self.e.knowing(_lasting(condition)):
            self._inner(f"if ({test})", then)
        if orelse:
            self._inner("else", orelse)

    def _scoped(self, name: str, body: s.Block) -> None:
        outer = self._scopes.get(name)
        self._scopes[name] = label = self.w.name("after")
        self._inner("", body)
        if label in self.used:
            self.w.line(f"{label}:;")
        if outer is not None:
            self._scopes[name] = outer

    def _while(self, condition: x.Expr, body: s.Block) -> None:
        rounds = self.w.name("rounds")
        self.w.line(f"u32 {rounds} = 0;")
        with self.w.block("for (;;)"):
            self.w.line("CANCEL_POINT(c);")
            self.w.line(f"if (!{self.e.test(condition)}) break;")
            self.e.fail_if(f"++{rounds} > {MAX_ROUNDS}")
            self.block(body)

    def _assert(self, condition: x.Expr, number: int) -> None:
        prop = self._assertions[number]
        test = f"initially_{prop}(c, p)" if is_initial_check(number) else self.e.test(condition)
        self.w.line(f"if (!{test}) ev[{prop >> 6}] |= {1 << (prop & 63):#x}ull;")

    # ------------------------------------------------------------ assignment

    def _assign(self, place: s.Place, value: x.Expr) -> None:
        name = place.base.name
        if name in self.e.layout.box_at:
            at = self.e.layout.box_at[name]
            text = self._updated(f"BOX(p[{at}])", place.base.type, place.path, value)
            self.w.line(f"p[{at}] = WORD({text});")
        elif not self._joined(place, value):
            code = self.e.code(value, place.type)
            self._place(place).write(self.w, code)

    def _joined(self, place: s.Place, value: x.Expr) -> bool:
        """A set that gains or loses elements: the other bits need not be looked at."""
        match value:
            case x.Apply(Op.UNION | Op.MINUS, (now, change)) if now == place.value:
                pass
            case _:
                return False
        at = self._place(place)
        if form(place.type) is not Form.WORD or at.word is None:
            return False
        off = at.shift - 64 * at.word
        amount = f"({off}{''.join(at.moves)})" if at.moves else str(off)
        code = f"{self.e.code(change, place.type)} << {amount}"
        sign = f"|= {code}" if value.op is Op.UNION else f"&= ~({code})"
        self.w.line(f"{at.base}[{at.word}] {sign};")
        return True

    def _place(self, place: s.Place) -> Access:
        found = self.e.access(place.base)
        assert found is not None
        return self._inside(found, place.base.type, place.path)

    def _inside(self, found: Access, type: Type, path: tuple[s.Step, ...]) -> Access:
        for step in path:
            match step, type:
                case s.Key(key), t.Map():
                    found, type = self.e.entry(found, type, key), type.value
                case s.Part(index, case), _:
                    slot = slots(type, case)[index]
                    found, type = found.inner(slot.shift, slot.type), slot.type
        return found

    def _updated(self, now: str, type: Type, path: tuple[s.Step, ...], value: x.Expr) -> str:
        """The register of a value with another part at the end of a path."""
        if not path:
            return self.e.value(value)
        if t.fixed(type):
            return self._repacked(now, type, path, value)
        step, rest = path[0], path[1:]
        match step, type:
            case s.Key(key), t.Map(wanted, inner):
                rank, size = self.e.rank(key, wanted), words(inner)
                at = f"({rank}) * {size}" if size > 1 else rank
            case s.Part(index, case), t.Option() | t.Tuple() | t.Record() | t.Message():
                at, inner = str(box_fields(type, case)[index]), t.field_types(type, case)[index]
            case _:
                raise AssertionError((step, type))
        whole = self.e.held(now, type)
        part = self.e.in_box(f"{whole}->item[{at}]", inner)
        item = self.e.stored(self._updated(part, inner, rest, value), inner)
        changed = self.w.name("t")
        size = words(inner) if isinstance(type, t.Map) else 1
        self.w.line(f"box *{changed} = box_copy(c, {whole}, 0, {size});")
        self.w.line(f"copy({changed}->item + {at}, {item}, {words(inner)});")
        return changed

    def _repacked(self, now: str, type: Type, path: tuple[s.Step, ...], value: x.Expr) -> str:
        code = self.e.code(value, s.Place(x.Global("", type), path).type)
        name = self.w.name("t")
        self.e.declare(name, type, now)
        at = self._inside(self.e.computed(name, type), type, path)
        if form(type) is Form.WIDE:
            at.write(self.w, code)
            return name
        return put_in_word(name, at.position, code, at.type)


def _lasting(condition: x.Expr) -> x.Expr:
    """The part of a condition that stays true while the state changes."""
    return x.conjunction([c for c in x.conjuncts(condition) if not reads_state(c)])


@cache_on_node
def _find_scope(statement: s.Statement) -> tuple[set[str], tuple[x.Local, ...]] | None:
    """Return the names that a statement binds and the other locals that it reads, if it can be shared."""
    inner = list(s.walk((statement,)))
    if not all(isinstance(st, s.If | s.For | s.Let | s.Assign | s.Mark) for st in inner):
        return None
    if any(map(is_flow, inner)):
        return None  # their log is a local of the step
    exprs = [e for st in inner for e in s.exprs_of(st)]
    names = set[str]().union(*map(s.binds, inner), *map(x.bound_in, exprs))
    read = (p for e in exprs for p in x.find_all(e, x.Local) if p.name not in names)
    return names, tuple(dict.fromkeys(read))
