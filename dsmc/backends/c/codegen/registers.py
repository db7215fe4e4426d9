"""Values as C: registers, and the parts of them.

A value is in a word, in several, or in a box, as its type has it (`layout.Form`).
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from dsmc.backends.c.codegen.access import Access, is_large, raised, signed, unsigned
from dsmc.backends.c.codegen.layout import Form, form, words
from dsmc.backends.c.codegen.pool import DEFINITION_STEMS, Pool, box_fields
from dsmc.backends.c.codegen.writer import Writer
from dsmc.backends.codec import encode, entry_shift, is_scalar, low, slots, tag_shift, width
from dsmc.ir import types as t
from dsmc.ir.names import escape_name, make_identifier
from dsmc.ir.types import Type


class Registers:
    """Writes what is done with registers, whatever expression they are of."""

    def __init__(self, pool: Pool) -> None:
        self.pool = pool
        self.w = Writer()
        self.locals: dict[str, str] = {}
        self.fails = False  # is there a way to `failed`?

    # ------------------------------------------------------------ names

    def bind(self, name: str) -> str:
        """A C name for a local name, from here on."""
        stem = make_identifier(name)
        if stem in DEFINITION_STEMS or name.startswith(("f_", "f.")):
            stem = f"v_{stem}"  # with its number, it could hide a definition or a function
        self.locals[name] = self.w.name(stem)
        return self.locals[name]

    def declare(self, name: str, type: Type, text: str) -> None:
        """A C variable with a value."""
        if form(type) is Form.WIDE:
            self.w.line(f"u64 {name}[{words(type)}];")
            self.w.line(f"copy({name}, {text}, {words(type)});")
        else:
            self.w.line(f"{c_type(type)}{name} = {text};")

    def held(self, text: str, type: Type) -> str:
        """A name for a value that is used more than once."""
        if text.isidentifier() or form(type) is Form.WIDE:
            return text
        name = self.w.name("t")
        self.w.line(f"{c_type(type)}{name} = {text};")
        return name

    def room(self, type: Type) -> str:
        """A C variable without a value yet."""
        name = self.w.name("t")
        count = f"[{words(type)}]" if form(type) is Form.WIDE else " = 0"
        self.w.line(f"{c_type(type)}{name}{count};")
        return name

    def keep(self, name: str, type: Type, text: str) -> None:
        """Give a C variable its value."""
        if form(type) is Form.WIDE:
            self.w.line(f"copy({name}, {text}, {words(type)});")
        else:
            self.w.line(f"{name} = {text};")

    def function(self, name: str) -> str:
        """The C name of a function of the spec."""
        return f"f_{escape_name(name)}"

    @contextmanager
    def scope(self) -> Iterator[None]:
        """Names that are bound inside mean afterwards what they meant before."""
        outer = dict(self.locals)
        try:
            yield
        finally:
            self.locals = outer

    def fail_if(self, condition: str) -> None:
        """There is no value if the condition is true."""
        self.fails = True
        self.w.line(f"if ({condition}) goto failed;")

    # ------------------------------------------------------------ registers and codes

    def literal(self, type: Type, value: object) -> str:
        """A constant."""
        if form(type) is Form.BOX:
            return self.pool.box(type, value)
        register = encode(type, value)
        assert isinstance(register, int)
        if form(type) is Form.WIDE:
            return self.pool.wide(register, words(type))
        return signed(register) if isinstance(type, t.Int) else unsigned(register)

    def lowered(self, text: str, type: Type) -> str:
        """The code of a register."""
        if not isinstance(type, t.Int):
            return text
        if low(type) and is_large(type):
            return f"((u64){text} - (u64){signed(low(type))})"
        return f"(u64)({text} - {signed(low(type))})" if low(type) else f"(u64){text}"

    def place(self, text: str, type: Type) -> str:
        """The place of a register among all values of a type."""
        if is_scalar(type):
            return self.lowered(text, type)
        if form(type) is Form.WORD:
            return self.pool.place(type, text)
        value, at = self.held(text, type), self.w.name("i")
        is_found = self.equal(f"{self.pool.members(type)}[{at}]", value, type)
        self.w.line(f"u64 {at} = 0;")
        self.w.line(f"while (!{is_found}) {at}++;")
        return at

    def equal(self, left: str, right: str, type: Type) -> str:
        """Are two registers of one type the same?"""
        match form(type):
            case Form.WORD:
                return f"({left} == {right})"
            case Form.WIDE:
                return f"same({left}, {right}, {words(type)})"
            case Form.BOX:
                return f"box_same({left}, {right}, {self.pool.shape(type)})"

    # ------------------------------------------------------------ parts

    def computed(self, text: str, type: Type) -> Access:
        """The bits of a register that is not an integer."""
        wide = form(type) is Form.WIDE
        return Access(text, type, is_array=wide, span=(0, width(type)) if wide else None)

    def entry_at(self, base: Access, mapped: t.Map, rank: str) -> Access:
        """The value of a map at a place."""
        size = width(mapped.value)
        move = f" - {rank} * {size}" if size != 1 else f" - {rank}"
        return base.inner(entry_shift(mapped, 0), mapped.value, move)

    def field_of(self, whole: str, type: Type, case: int, index: int) -> str:
        """A field of a register that is of the case."""
        assert isinstance(type, t.Option | t.Tuple | t.Record | t.Message)
        if not t.fixed(type):
            of = t.field_types(type, case)[index]
            return self.in_box(f"{whole}->item[{box_fields(type, case)[index]}]", of)
        slot = slots(type, case)[index]
        return self.computed(whole, type).inner(slot.shift, slot.type).register(self.w)

    def tag_of(self, whole: str, type: Type) -> str:
        """The case of a register."""
        if not t.fixed(type):
            return f"{whole}->item[0]"
        return self._tag_in(self.computed(whole, type), type)

    def _tag_in(self, base: Access, type: Type) -> str:
        size = width(type) - tag_shift(type)
        return base.inner(tag_shift(type), t.Int(0, (1 << size) - 1)).code(self.w)

    # ------------------------------------------------------------ elements of boxes

    def item(self, whole: str, place: str, of: Type) -> str:
        """The register of an element of a box."""
        at = f"({place}) * {words(of)}" if words(of) > 1 else place
        return self.in_box(f"{whole}->item[{at}]", of)

    def in_box(self, word: str, of: Type) -> str:
        """The register of what begins at a word of a box."""
        match form(of):
            case Form.WORD:
                return raised(word, of)
            case Form.WIDE:
                return f"(&{word})"
            case Form.BOX:
                return f"BOX({word})"

    def stored(self, text: str, of: Type) -> str:
        """A pointer to the words that a register is in a box."""
        if form(of) is Form.WIDE:
            return text
        name = self.w.name("t")
        word = f"WORD({text})" if form(of) is Form.BOX else self.lowered(text, of)
        self.w.line(f"u64 {name}[1] = {{{word}}};")
        return name


def c_type(type: Type) -> str:
    """What stands before the name of a C variable of a type."""
    match form(type):
        case Form.WORD:
            return "i64 " if isinstance(type, t.Int) else "u64 "
        case Form.WIDE:
            return "u64 "
        case Form.BOX:
            return "const box *"
