"""Passes on the results of a check as they become known, and keeps them in case it is abandoned."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from dsmc.base.frozen import replace
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.ir.system import NoError, Property, System


class KnownResults:
    """The compiled system of a check and its decided results so far, by property name.

    `on_validated` receives the verdicts whose runs are not yet explained, and `announce` all others.
    """

    def __init__(
        self,
        announce: Callable[[Result], None] | None,
        on_compiled: Callable[[System], None],
        on_validated: Callable[[Result], None] = lambda _: None,
    ) -> None:
        self._announce = announce
        self._on_compiled = on_compiled
        self._on_validated = on_validated
        self.has_listener = announce is not None
        self.system: System | None = None
        self.decided: dict[str, Result] = {}
        #: Sees each result first, and may end the check by an exception.
        self.inspect: Callable[[Result], None] = lambda _: None
        #: Is called after each new verdict, if the check may end early.
        self.on_verdict: Callable[[], None] | None = None
        #: Is called once, when the first attempt gives way to reductions. It may end the search.
        self.before_reductions: Callable[[], None] | None = None
        #: The properties that stand for readings, which are not announced (see `map_shared_parts`).
        self.shared_readings: Mapping[str, tuple[str, ...]] = {}

    def begin(self, system: System) -> None:
        """Record the system whose properties are checked."""
        self.system = system
        self._on_compiled(replace(system, properties=self.list_properties()))

    def list_properties(self) -> tuple[Property, ...]:
        """Return the spec's own properties."""
        properties = self.system.properties if self.system else ()
        return tuple(prop for prop in properties if prop.name not in self.shared_readings)

    def list_undecided(self) -> list[Property]:
        """Return those without a verdict. No search goes on for range errors alone, so they do not count."""
        undecided = (prop for prop in self.list_properties() if prop.name not in self.decided)
        return [prop for prop in undecided if not isinstance(prop, NoError)]

    def add(self, result: Result) -> None:
        """Store a result, and pass it on.

        A violation arrives twice: first without a trace (`is_unexplained`), and then with one. The bare form
        never replaces a result that is already stored.
        """
        if result.name in self.shared_readings:
            return
        self.inspect(result)
        if result.is_unexplained:
            stored = self.decided.setdefault(result.name, result)
            if stored is result:
                self._on_validated(result)
        else:
            if result.verdict is not Verdict.UNKNOWN:
                self.decided[result.name] = result
            if self._announce:
                self._announce(result)
        if self.on_verdict:
            self.on_verdict()
