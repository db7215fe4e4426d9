"""Lets the user give a wide choice a value that its sample lacks."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence

from dsmc.analyses.explorer.expressions import Expression
from dsmc.analyses.explorer.sampling import list_wide, offer_chosen
from dsmc.backends.codec import decode
from dsmc.backends.python.alternatives import Decision
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Mistakes
from dsmc.ir import types as t
from dsmc.ir.evaluate import evaluate
from dsmc.ir.names import written
from dsmc.ir.ops import RangeError
from dsmc.ir.width import list_wide_choices
from dsmc.traces.record.changes import Values


class InvalidValueError(Exception):
    """A choice cannot have the value that was typed. The message is for the user."""


def list_fields(alternatives: Iterable[Sequence[Decision]]) -> list[str]:
    """Return the names of the wide choices that some steps or initial states make."""
    choices = (choice for decisions in alternatives for choice, _ in list_wide(decisions))
    return list(dict.fromkeys(written(choice.name) for choice in choices))


class TypedValues:
    """An expression for each of some wide choices, evaluated in a state. Raises `InvalidValueError`.

    The values are added to the sample of the machine.
    """

    def __init__(
        self,
        machine: PythonMachine,
        state: Values,
        texts: Mapping[str, str],
        compile_text: Callable[[str], Expression],
    ) -> None:
        self._values: dict[str, t.Value] = {}
        choices = dict.fromkeys((c.name, c.type) for c in list_wide_choices(machine.system))
        chosen = []
        for field, text in texts.items():
            try:
                expression = compile_text(text)
                value = evaluate(expression.expr, expression.build_world(state))
            except Mistakes as errors:
                raise InvalidValueError(f"`{text}`: {errors.diagnostics[0].message}") from None
            except RangeError as error:
                raise InvalidValueError(f"`{text}` is undefined: {error.reason}") from None

            fitting = [
                (name, value, choice_type)
                for name, choice_type in choices
                if written(name) == field and _fits(value, expression.expr.type, choice_type)
            ]
            if not fitting:
                raise InvalidValueError(f"`{text}` is not among the values of `{field}`.")
            chosen += fitting
            self._values[field] = value
        offer_chosen(machine, chosen)

    def are_taken_by(self, decisions: Sequence[Decision]) -> bool:
        """Return whether a step or an initial state chooses all of the values."""
        taken = [
            (written(choice.name), decode(choice.type, value))
            for choice, value in list_wide(decisions)
        ]
        return all(item in taken for item in self._values.items())


def _fits(value: t.Value, value_type: t.Type, choice_type: t.Type) -> bool:
    """Can a choice have a value? A literal has the narrowest type that holds it."""
    match value_type, choice_type:
        case t.Int(), t.Int(low, high):
            return bool(low <= value <= high)
        case (t.Option(), t.Option()) | (t.Tuple(), t.Tuple()):
            case, *fields = value
            given = t.field_types(value_type, case)
            wanted = t.field_types(choice_type, case)
            return len(given) == len(wanted) and all(map(_fits, fields, given, wanted))
    return value_type == choice_type
