"""Initial states and steps as Python functions."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from functools import partial

from dsmc.backends.acting import labels, named
from dsmc.backends.assertions import instrument_init, list_assertions
from dsmc.backends.flows import is_flow, mark_flows
from dsmc.backends.narrow import Staged, narrow, staged
from dsmc.backends.python.access import Pool
from dsmc.backends.python.emitter import Emitter
from dsmc.backends.python.expressions import Expressions
from dsmc.backends.python.folds import choices
from dsmc.backends.python.layout import Layout
from dsmc.backends.python.statements import Statements
from dsmc.backends.python.writer import Then
from dsmc.backends.unroll import instances, is_straight
from dsmc.base.escaping import escape_python
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.simplify import certain
from dsmc.ir.system import Action, Fairness, Function, NoError, Param, System
from dsmc.ir.width import chooses_widely, is_wide_domain, list_choices, summarise_wide_choices


class Steps:
    """Writes what makes states; with `traced`, what happens on the way is told."""

    statements_type = Statements

    def __init__(self, system: System, layout: Layout, pool: Pool, *, traced: bool) -> None:
        self._system = system
        self._layout = layout
        self._pool = pool
        self._traced = traced
        errors = [n for n, p in enumerate(system.properties) if isinstance(p, NoError)]
        self._error = errors[0]
        self._assertions = list_assertions(system)
        #: For each statement seen, the name of its function, or nothing if it is written in place.
        self._shared: dict[s.Statement, str] = {}

    def expressions(self) -> Expressions:
        """What writes expressions that look at a state."""
        return Emitter(self._pool, self._layout.places(), self._system.functions_by_name)

    def _statements(self, body: s.Block) -> Statements:
        logs = any(isinstance(st, s.Assert) or is_flow(st) for st in s.walk(body))
        e = self.expressions()
        return self.statements_type(
            e, self._layout, self._assertions, self._find_shared, traced=self._traced, logs=logs
        )

    def _find_shared(self, statement: s.Statement) -> str:
        if statement not in self._shared:
            is_shared = _is_sweep(statement, self._layout)
            self._shared[statement] = f"shared_{len(self._shared)}" * is_shared
        return self._shared[statement]

    def shared(self) -> list[str]:
        """The functions that the code written so far calls in place of statements."""
        return [
            line
            for statement, name in self._shared.items()
            if name
            for line in self._define_shared(name, statement)
        ]

    def _define_shared(self, name: str, statement: s.Statement) -> list[str]:
        w = Statements(
            self.expressions(), self._layout, {}, lambda _: "", traced=self._traced, logs=False
        )
        (variable,) = s.assigned((statement,))
        w.run((statement,), lambda: w.line(f"return {w.e.places[variable]}"))
        parameters = "so_far, " * self._traced + self._layout.names()
        return [f"def {name}({parameters}):", *w.lines]

    def unpack(self, state: str, prefix: str = "") -> str:
        """The assignment that gives the parts of a state their names."""
        names = self._layout.names(prefix)
        return f"{names} = {state}"

    def functions(self) -> list[str]:
        """The functions of the system."""
        return [line for f in self._system.functions for line in self._function(f)]

    def _function(self, function: Function) -> list[str]:
        e = self.expressions()
        params = ", ".join(e.local(name) for name, _ in function.parameters)
        head = f"def {e.function(function.name)}({params}):"
        calls = any(isinstance(part, x.Call) for part in x.walk(function.body))
        return [*(["@nested"] if calls else []), head, f"    return {e.value(function.body)}"]

    # ------------------------------------------------------------ initial states

    def initial(self) -> list[str]:
        """The function that appends the initial states."""
        init = instrument_init(self._system)
        w = self._statements(init)
        defaults = {v.name: t.default(v.type) for v in self._system.variables}
        start = self._layout.encode(defaults)
        if isinstance(start, tuple):
            w.line(f"{self._layout.names()} = {start!r}")
        else:
            w.line(f"p = {start}")
        self._begin_choices(w, (), init, "None")
        if w.logs:
            w.line("ev = ()")
            w.line("evs = []")
        if self._traced:
            w.line("so_far = [(), (), '']")

        def end() -> None:
            self._failed(w, "violated")
            state = self._result(w)
            w.line(f"found.append(({state}, ev))" if self._traced else f"found.append({state})")

        narrowed = narrow(init, self._system)
        miscounts = self._miscounts(list_choices((), init), list_choices((), narrowed))
        w.run(init if miscounts else narrowed, end)
        body = w.lines
        if not self._traced:
            body = ["    try:", *("    " + line for line in body), *self._caught("violated")]
        return ["def initial(found, violated):", *body]

    def _begin_choices(
        self, w: Statements, params: tuple[Param, ...], block: s.Block, state: str
    ) -> None:
        """If a step has wide choices, define the function that samples them, or have its choices counted."""
        step = summarise_wide_choices(params, block)
        self._pool.is_step_wide = bool(step.names) and not self._pool.sample
        if self._pool.sample and step.names:
            begin = self._pool.name("sample", partial(self._pool.sample, step), step)
            w.line(f"list_values = {begin}({state})")

    def _miscounts(self, written: Iterable[Param | s.Pick], left: Iterable[Param | s.Pick]) -> bool:
        """A sampler tells the wide choices of one name apart by counting them. It would lose count if
        narrowing has left only some of them wide, so such a step is not narrowed.
        """
        if not self._pool.sample:
            return False
        before, after = (
            Counter(one.name for one in choices if is_wide_domain(one.domain))
            for choices in (written, left)
        )
        return any(count < before[name] for name, count in after.items())

    def _caught(self, errors: str) -> list[str]:
        return ["    except RangeError:", f"        {errors}.append({self._error})"]

    def _failed(self, w: Statements, errors: str) -> None:
        """At the end of a step: the assertions that were false in it."""
        if w.logs and not self._traced:
            w.line(f"{errors}.extend(ev)")

    def _result(self, w: Statements) -> str:
        """The state as an expression."""
        word, *boxes = w.result()
        return f"({', '.join([word, *boxes])})" if boxes else word

    # ------------------------------------------------------------ successors

    def expand(self) -> list[str]:
        """One function for the plain actions; those with choices have functions of their own."""
        apart: list[str] = []
        lines: list[str] = []
        kinds = [action.origin.kind for action in self._system.actions]
        counts = {"work": sum(k.is_work for k in kinds), "own": sum(k.is_own for k in kinds)}
        for number, action in enumerate(self._system.actions):
            lines += [f"    {name} = len(out)" for name, end in counts.items() if end == number]
            told = f"# {escape_python(named(action))}"
            if is_straight(action):
                lines += [f"    {told}", *self._inline(action)]
            else:
                apart += [told, *self.apart(f"action_{number}", action)]
                lines.append(f"    action_{number}(s, out, err)")
        lines += [f"    {name} = len(out)" for name, end in counts.items() if end == len(kinds)]
        head = ["def expand(s, out, err):", "    a = out.append", f"    {self.unpack('s')}"]
        return [*apart, *head, *lines, "    return work, own"]

    def apart(self, name: str, action: Action) -> list[str]:
        """A function of this name that appends the successors by one action."""
        head = [f"def {name}(s, out, err):", "    a = out.append"]
        return [*head, f"    {self.unpack('s')}", *self._inline(action)]

    def _inline(self, action: Action) -> list[str]:
        w = self._statements(action.body)
        if w.logs:
            w.line("evs = []")

        def end() -> None:
            self._failed(w, "err")
            w.line(f"a({self._result(w)})")

        is_sampled = self._pool.sample and chooses_widely(action)
        for instance in (action,) if is_sampled else instances(action):
            self._instance(w, instance, end)
        if _certain(action) or not w.lines:  # no lines: for no parameters is it possible
            return w.lines
        return ["    try:", *("    " + line for line in w.lines), *self._caught("err")]

    def _instance(self, w: Statements, action: Action, end: Then) -> None:
        """The loops over the parameters, the names, the guard, the body."""
        stages = staged(action, self._system)
        if self._miscounts(*(list_choices(a.params, a.body) for a in (action, stages.action))):
            stages = Staged(x.TRUE, action)

        def go() -> None:
            self._begin_choices(w, action.params, action.body, "s")
            self._each(w, stages.action.params, 0, lambda: self._taken(w, stages.action, end))

        def start() -> None:
            if w.logs and action.params:
                w.line("ev = ()")  # `write_choice` may pass it on
            if stages.first == x.TRUE:
                go()
            else:
                w.inside(f"if {w.e.test(stages.first)}:", go)

        w.apart(start)

    def _each(self, w: Statements, params: tuple[Param, ...], done: int, then: Then) -> None:
        """What is done for each choice of the parameters after the first `done`."""
        if done == len(params):
            then()
            return
        param, names = params[done], [one.name for one in params[: done + 1]]
        w.note_heading(names[:-1], param.domain)
        items = choices(w.e, param)

        def chosen() -> None:
            if param.where == x.TRUE:
                self._each(w, params, done + 1, then)
                return
            w.note_heading(names, param.where)
            test = w.e.test(param.where)
            with w.e.knowing(param.where):
                w.inside(f"if {test}:", lambda: self._each(w, params, done + 1, then))

        head = f"for {w.e.local(param.name)} in {items}:"
        w.write_choice(head, partial(w.write_alternative, param, chosen))

    def _taken(self, w: Statements, action: Action, end: Then) -> None:
        """One step, its parameters chosen."""
        parts = (action.guard, *(v for _, v in action.names), *s.all_exprs(action.body))
        used = {name for e in parts for name in x.free_names(e)} | set(action.key)
        if w.logs:
            w.line("ev = ()")
        if self._traced:
            w.line(f"so_far[:] = [{_tuple(w, [p.name for p in action.params])}, ev, '']")
        for number, (name, value) in enumerate(action.names, len(action.params)):
            if self._traced or name in used:
                w.note_heading(_labels(action)[:number], value)
                w.line(f"{w.e.local(name)} = {w.e.value(value)}")
        if self._traced and action.names:
            w.line(f"so_far[0] = {_tuple(w, _labels(action))}")
        guard = (s.Require(action.guard),) if action.guard != x.TRUE else ()
        w.run((*guard, *action.body), end)

    # ------------------------------------------------------------ the steps of each action

    def by_action(self) -> list[str]:
        """For each action a function that appends the successors by it. It is the code of `expand`."""
        actions = enumerate(self._system.actions)
        steps = [self.apart(f"action_{n}", action) for n, action in actions]
        return self._table("actions", "action", steps)

    def owing(self) -> list[str]:
        """… that appends what is owed by each step, and where it leads."""
        steps = [self._owing(n, a) for n, a in enumerate(self._system.actions)]
        return self._table("steps", "steps", steps)

    def told(self) -> list[str]:
        """… that appends which step it is, what happened in it, and where it leads."""
        steps = [self._told(n, a) for n, a in enumerate(self._system.actions)]
        return self._table("actions", "action", steps)

    def _table(self, name: str, prefix: str, functions: list[list[str]]) -> list[str]:
        names = ", ".join(f"{prefix}_{n}" for n in range(len(functions)))
        return [*(line for lines in functions for line in lines), f"{name} = [{names}]"]

    def _told(self, number: int, action: Action) -> list[str]:
        w = self._statements(action.body)
        shown = _tuple(w, _labels(action))
        w.line(self.unpack("s"))
        w.line("evs = []")
        result = lambda: w.line(f"found.append(({number}, {shown}, ev, {self._result(w)}))")  # noqa: E731
        self._instance(w, action, result)
        return [f"def action_{number}(s, found, so_far):", *w.lines]

    def _owing(self, number: int, action: Action) -> list[str]:
        if self._system.has_backlogs:
            action = mark_flows(action, self._system)
        w = self._statements(action.body)
        owed = action.owed or action.name
        fair = action.fairness is not Fairness.NONE
        label = _tuple(w, list(action.key)).replace("(", f"({owed!r}, ", 1) if fair else "None"
        if self._system.has_backlogs:
            label = f"({label}, {'ev' if w.logs else '()'})"
        w.line("a = out.append")
        w.line(self.unpack("s"))
        if w.logs:
            w.line("evs = []")

        def end() -> None:
            if not self._system.has_backlogs:  # otherwise the log also has the flows
                self._failed(w, "err")
            w.line(f"a(({label}, {self._result(w)}))")

        self._instance(w, action, end)
        body = w.lines
        if not _certain(action):
            body = ["    try:", *("    " + line for line in body), *self._caught("err")]
        return [f"def steps_{number}(s, out, err):", *body]


# ---------------------------------------------------------------- actions


def _is_sweep(statement: s.Statement, layout: Layout) -> bool:
    """Does a statement only filter one unbounded collection, by a condition on the state?

    After the reductions many actions end with the same such statements, which are most of the code.
    """
    inner = statement
    while isinstance(inner, s.For) and inner.domain == x.whole(inner.type) and len(inner.body) == 1:
        (inner,) = inner.body
    match inner:
        case s.If(x.Fold() as test, (s.Assign(place, x.Fold() as kept),), ()):
            loops = {st.name for st in s.find_all((statement,), s.For)}
            free = (x.free_names(e).difference(x.bound_in(e)) for e in (test, kept, place.value))
            return (
                loops.issuperset(set[str]().union(*free)) and place.base.name in layout.box_numbers
            )
    return False


def _certain(action: Action) -> bool:
    """Does every expression of the action have a value?"""
    parts = [p for param in action.params for p in (param.domain, param.where)]
    parts += [value for _, value in action.names]
    parts += [action.guard, *s.all_exprs(action.body)]
    return all(map(certain, parts)) and not any(
        isinstance(st, s.While) for st in s.walk(action.body)
    )


def _labels(action: Action) -> list[str]:
    return [name for name, _ in labels(action)]


def _tuple(w: Statements, names: list[str]) -> str:
    return "(" + "".join(f"{w.e.local(n)}, " for n in names) + ")"
