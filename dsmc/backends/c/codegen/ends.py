"""What a step of a C file ends with: where it leads is kept, unless it is nowhere new or beyond the bound."""

from __future__ import annotations

import enum

from dsmc.backends.c.codegen.deciders import flag, wanted
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.c.codegen.pool import Pool
from dsmc.ir import expr as x
from dsmc.ir.system import Fires, NoDeadlock, Quiescent, System, Transition

#: Which bit of the word behind a state says that it is beyond the bound: as in `simulation/simulate.h`.
_BEYOND = 31


class Tags(enum.Enum):
    """What the word behind a state says of the step to it."""

    NONE = enum.auto()
    WHO = enum.auto()
    OWED = enum.auto()

    @property
    def exist(self) -> bool:
        """Is there such a word?"""
        return self is not Tags.NONE

    @property
    def prefix(self) -> str:
        """What the names of functions begin with: a file may have them with two sorts of tags."""
        return "owed_" if self is Tags.OWED else ""


class Ends:
    """Writes the macro `DONE`, with which every step ends, and the function that ends an initial state."""

    def __init__(self, system: System, layout: Layout, pool: Pool, tags: Tags) -> None:
        self._system = system
        self._layout = layout
        self._pool = pool
        self._tags = tags

    def done(self) -> list[str]:
        """What every step ends with: `p` is where it leads, and stands where `out` points to."""
        if self.logs_flows:
            return self._done_with_flows()
        if self._looks_at_steps():
            call = f"{self._tags.prefix}done(c, s, p{', tag' * self._tags.exist});"
            return [*self._done_apart(), *_macro("c->out = p;", call, "out = c->out;")]
        kept = [
            f"out = p + {self._layout.words};",
            "if (out >= c->end) { c->out = out; c->full(c); out = c->out; }",
        ]
        if not self._layout.boxed:  # where it was is nowhere new
            moved = ["c->moved |= 1u << c->phase;"] * self._tells_moves
            kept = [f"if ({self._differs()}) {{", *moved, *kept, "}"]
        else:
            kept = [*self._moved(), *kept]
        if self._has(Fires):
            kept = ["if (!c->probing) {", *kept, "}"]
        return _macro("count++;", *kept)

    @property
    def logs_flows(self) -> bool:
        """Whether the tags also say what a step drains and feeds."""
        return self._tags is Tags.OWED and self._system.has_backlogs

    def _done_with_flows(self) -> list[str]:
        """A step that drains or feeds a backlog is kept even if the state does not show that."""
        return [
            "static void flow_done(ctx *c, const u64 *s, u64 *p, u64 tag, const flow *f)",
            "{",
            f"\tif (f->drained || f->fed || c->settings->keeps_self_loops || {self._differs()})",
            f"\t\tflow_emit(c, {self._layout.words}, tag, f);",
            "}",
            "",
            *_macro("c->out = p;", "flow_done(c, s, p, tag, &flows);", "out = c->out;"),
        ]

    @property
    def _tells_moves(self) -> bool:
        """Does it matter whether a step leads elsewhere?"""
        return self._has(Quiescent, NoDeadlock)

    def _has(self, *kinds: type) -> bool:
        return any(isinstance(p, kinds) for p in self._system.properties)

    def _looks_at_steps(self) -> bool:
        """Is there something to be said of steps, or of where they lead, before it is kept?"""
        return self._tags.exist or self._has(Transition) or self._system.within != x.TRUE

    def _moved(self) -> list[str]:
        if not (self._tags is Tags.WHO or self._tells_moves):
            return []
        differs = f"if (!(c->moved >> c->phase & 1) && ({self._differs()}))"
        return [differs, "\tc->moved |= 1u << c->phase;"]

    def _done_apart(self) -> list[str]:
        if self._tags is Tags.OWED:
            skip = f"if (!(c->settings->keeps_self_loops || {self._differs()})) return;"
            return self._function_done([skip, *self._told("tag")])
        lines = ["c->count++;", *(["if (c->probing) return;"] * self._has(Fires)), *self._moved()]
        for number, prop in enumerate(self._system.properties):
            if isinstance(prop, Transition):
                test = f"{wanted(number)} && property_{number}(c, s, p)"
                lines.append(f"if ({test}) {flag(number)}")
        lines += self._told("tag") if self._tags is Tags.WHO else self._left_out()
        return self._function_done(lines)

    def _function_done(self, lines: list[str]) -> list[str]:
        tag = ", u64 tag" * self._tags.exist
        name = f"{self._tags.prefix}done"
        head = [f"static void {name}(ctx *c, const u64 *s, u64 *p{tag})", "{", "\t(void)s;"]
        return [*head, *("\t" + line for line in lines), *self._advance(), "}", ""]

    def _left_out(self) -> list[str]:
        """What leads beyond the bound, or nowhere new, is no successor."""
        lines = []
        if self._system.within != x.TRUE:
            lines += ["if (!within(c, p)) {", "\tc->beyond(c, p);", "\treturn;", "}"]
        if not self._layout.boxed:
            lines.append(f"if (!({self._differs()})) return;")
        return lines

    def _told(self, tag: str) -> list[str]:
        """The word behind a state, with whether it is beyond the bound."""
        bounded = self._system.within != x.TRUE
        beyond = f" | (u64)!within(c, p) << {_BEYOND}" if bounded else ""
        return [f"p[{self._layout.words}] = {tag}{beyond};"]

    def _differs(self) -> str:
        tests = [f"p[{i}] != s[{i}]" for i in range(self._layout.packed_words)]
        for name, of in self._layout.boxed.items():
            at = self._layout.box_at[name]
            tests.append(f"!box_same(BOX(p[{at}]), BOX(s[{at}]), {self._pool.shape(of)})")
        return " || ".join(tests) or "0"

    def _advance(self) -> list[str]:
        """The next state stands behind this one, and behind its tag."""
        stride = self._layout.words + self._tags.exist
        return [f"\tc->out = p + {stride};", "\tif (c->out >= c->end) c->full(c);"]

    def begun(self) -> list[str]:
        """What making an initial state ends with."""
        lines = ["if (!within(c, p)) {", "\tc->beyond(c, p);", "\treturn;", "}"]
        if self._tags is Tags.WHO:
            lines = self._told("0ull")
        elif self._system.within == x.TRUE:
            lines = []
        head = ["static void begun(ctx *c, u64 *p)", "{"]
        return [*head, *("\t" + line for line in lines), *self._advance(), "}", ""]


def _macro(*lines: str) -> list[str]:
    """Statements that are written at the end of every step."""
    return ["#define DONE do { \\", *(f"\t{line} \\" for line in lines), "} while (0)", ""]
