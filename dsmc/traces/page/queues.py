"""The rows of the state panel that say what a standard queue or topic holds.

Both hide their variables from traces, which show their operations instead. A reader who steps through a
run needs the contents too, since an item that stays in its queue may be the whole bug.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.frontend.prelude.components import COMPONENTS, QUEUE
from dsmc.ir import names
from dsmc.ir import types as t
from dsmc.ir.show import show
from dsmc.ir.system import Variable
from dsmc.ir.types import Type, Value
from dsmc.traces.page.differences import Element
from dsmc.traces.record.changes import shown

#: For the file of each component, the variable that has its items.
_CONTENTS = {QUEUE.source_name: "entries", COMPONENTS["Topic"].source_name: "items"}
_NOTHING = [Element("nothing")]


def holds_items(variable: Variable) -> bool:
    """Return whether a variable has the items of a queue or a topic, or copies of them."""
    contents = _CONTENTS.get(variable.span.source.name)
    return _name_in_component(variable) == contents or holds_copies(variable)


def holds_copies(variable: Variable) -> bool:
    """Return whether a variable has the duplicates that have yet to arrive in a queue."""
    is_of_queue = variable.span.source.name == QUEUE.source_name
    return is_of_queue and _name_in_component(variable) == "delayed"


def _name_in_component(variable: Variable) -> str:
    if not variable.is_in_component:
        return ""
    return names.drop_instance(names.written(variable.name), names.written(variable.subject))


def list_contents(variable: Variable, value: Value) -> Iterator[tuple[str, list[Element]]]:
    """Yield the name of each row, with its items from the oldest to the newest."""
    of = variable.type
    if isinstance(of, t.Map):
        assert isinstance(of.value, t.Seq)
        for partition, items in enumerate(value):
            elements = [Element(shown(of.value.of, item)) for item in items]
            yield f"partition {partition}", elements or _NOTHING
    else:
        assert isinstance(of, t.Seq)
        assert isinstance(of.of, t.Record)
        list_rows = _list_copies if holds_copies(variable) else _list_queue
        yield from list_rows(dict(of.of.fields), value)


def _list_copies(fields: dict[str, Type], records: Value) -> Iterator[tuple[str, list[Element]]]:
    """Yield the row with the duplicates that are delayed."""
    copies = []
    for _case, *values in records:
        parts = dict(zip(fields, values, strict=True))
        copies += [Element(shown(fields["item"], parts["item"]))] * parts["count"]
    yield "delayed copies", copies or _NOTHING


def _list_queue(fields: dict[str, Type], entries: Value) -> Iterator[tuple[str, list[Element]]]:
    """Yield the items that wait, and those that a consumer has taken but not acknowledged."""
    holder_type = fields["holder"]
    assert isinstance(holder_type, t.Option)
    assert isinstance(holder_type.of, t.Tuple)
    node_type, _ = holder_type.of.items

    waiting = []
    taken = []
    for (
        _,
        *values,
    ) in entries:  # a record, a tuple and an option begin with the number of their case
        parts = dict(zip(fields, values, strict=True))
        item = shown(fields["item"], parts["item"])
        if parts["holder"] != t.default(holder_type):
            _, (_, node, _) = parts["holder"]
            taken.append(Element(f"{item} by {show(node_type, node)}"))
        elif parts["key"] != t.default(fields["key"]):
            _, key = parts["key"]
            waiting.append(Element(f"{item} with key {key}"))
        else:
            waiting.append(Element(item))
    yield "waiting", waiting or _NOTHING
    yield "taken", taken or _NOTHING
