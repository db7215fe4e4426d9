"""The public `Trace`: the data of a run, and its formats."""

from __future__ import annotations

from typing import Any

from dsmc.base.interpreter import raised_limits
from dsmc.ir.names import legible
from dsmc.traces.formats import FORMATS, Detail
from dsmc.traces.record.data import TraceData
from dsmc.traces.render import render_as


class Trace(TraceData):
    """A run that shows something. `TraceData` describes its fields."""

    @property
    def decoded_states(self) -> tuple[dict[str, Any], ...]:
        """The `states` with ordinary Python values, such as names for enum members and nodes."""
        from dsmc.traces.record.values import decode_value

        names = legible(name for name, _ in self.variables)
        return tuple(
            {names[name]: decode_value(of, state[name]) for name, of in self.variables}
            for state in self.states
        )

    @raised_limits()
    def render(self, format: str = "text", detail: str = "normal") -> str:
        """Return the trace in a textual format of `--trace-format`, at a level of `--detail`.

        Raises `ValueError` for another format or level.
        """
        if format not in FORMATS:
            raise ValueError(f"format must be one of {tuple(FORMATS)}, not {format!r}")
        levels = tuple(map(str, Detail))
        if detail not in levels:
            raise ValueError(f"detail must be one of {levels}, not {detail!r}")
        return render_as(FORMATS[format], self, Detail(detail))

    def __repr__(self) -> str:
        return f"<Trace: {self.headline}>"

    def __str__(self) -> str:
        return self.render()

    def _repr_svg_(self) -> str:
        return self.render("svg")
