"""The tester for a program, which stops handlers in their operations if the program can do that."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Mistakes
from dsmc.drive.choose import PassingRun
from dsmc.drive.external.process import ProgramError
from dsmc.drive.external.protocol import ProgramAdapter
from dsmc.drive.external.stops import is_blocking
from dsmc.drive.omissions import Omissions
from dsmc.drive.tester import Effort, Replay, Stops, Tester

#: How many further runs may show that a program cannot stop, before a suspect failure is reported.
_RUNS_AFTER_SUSPECT = 20


class ProgramTester(Tester):
    """A `Tester` for a `ProgramAdapter`. `stops.py` explains why it stops handlers."""

    _adapter: ProgramAdapter
    _is_blocking = False
    #: The first replay that failed only with stops, if its trial did not show whether the program can stop.
    _suspect: Replay | None = None
    #: Whether the failure came after a stop, and the program has never gone on from one.
    may_lack_resume = False

    @property
    def place(self) -> str:
        """Where the test is, for an error message."""
        step = f"in step {self.step}" if self.step else "at the start"
        return f"{step} of run {self.runs + 1}"

    def list_omissions(self) -> Omissions:
        """Return what was not compared. That includes the order if the program cannot stop."""
        omissions = super().list_omissions()
        if not (self._is_blocking and self._driven.can_wait):
            return omissions
        probes = self.names.probes.values()
        waiting = {
            (probe.role, probe.port.group) for probe in probes if probe.port and probe.port.waits
        }
        roles = {role for role, _ in waiting.intersection(self._driven.played)}
        return omissions._replace(order=tuple(sorted(roles)))

    def _replay_all(self, effort: Effort) -> Iterator[Replay]:
        """Yield the replay of each run. A suspect failure is held back while later runs may explain it."""
        self._is_blocking = self._adapter.can_stop is False
        runs_left = 0 if self._saved else _RUNS_AFTER_SUSPECT
        for run, is_new in self._list_runs(effort):
            replay = self._test(run, is_new=is_new)
            if self._is_blocking:
                self._suspect = None
            if self._suspect:
                if self._adapter.can_stop or not runs_left:
                    break
                runs_left -= 1
            yield replay

        if self._suspect:
            self.may_lack_resume = not self._adapter.can_stop
            self._machine.admit([self._suspect.run.first])  # each run samples other initial states
            yield self._suspect

    def _test(self, run: PassingRun, *, is_new: bool) -> Replay:
        """Replay a run. Stops cost a request each, so only a run that covers something new has all."""
        if self._is_blocking:
            return self._replay_whole(run)

        if (is_new or self._suspect) and self._driven.can_wait:
            replay = self._replay_or_fall_back(run, Stops.ALL)
            if replay.failure or replay.stops is Stops.NEEDED or not self._saved:
                return replay
            # A saved run may have failed with fewer stops, so it is replayed in that way too.
        return self._replay_or_fall_back(run, Stops.FINAL)

    def _replay_or_fall_back(self, run: PassingRun, stops: Stops) -> Replay:
        """Replay a run. If it fails only because the program cannot stop, do without those stops."""
        adapter = self._adapter
        try:
            stopped = self._replay(run, stops)
        except ProgramError as error:
            if not adapter.is_stop_in_doubt:
                raise
            diagnostic = adapter.abort(error, self.place)
            adapter.restart()
            whole = self._replay_whole(run)
            if whole.failure or self._detect_blocking(run):
                return whole
            raise Mistakes((diagnostic,)) from None

        if stopped.failure and adapter.is_stop_in_doubt:
            return self._review_failure(run, stopped)
        return stopped

    def _review_failure(self, run: PassingRun, stopped: Replay) -> Replay:
        """Return a replay without optional stops, if those may have caused the failure."""
        assert stopped.failure is not None
        whole = self._replay_or_restart(run)
        if whole is None or self._adapter.can_stop:
            return stopped
        if whole.failure:
            # The code differs in any case, but the first report may only show that it cannot stop.
            is_same = whole.failure.error.args == stopped.failure.error.args
            return stopped if is_same or whole.failure.doubt else whole
        if self._detect_blocking(run):
            return whole
        if self._adapter.can_stop or stopped.failure.doubt:
            return stopped

        # If the operation fails in this run anyway, a blocking program looks like one that acts too early.
        self._suspect = self._suspect or stopped
        return whole

    def _detect_blocking(self, run: PassingRun) -> bool:
        """Make a trial with a run that passes without optional stops, and keep its result."""
        with self._adapter.split_calls() as calls:
            trial = self._replay_or_restart(run)
        has_passed = trial is not None and trial.failure is None
        self._is_blocking = not self._adapter.can_stop and is_blocking(calls, has_passed=has_passed)
        return self._is_blocking

    def _replay_whole(self, run: PassingRun) -> Replay:
        """Replay a run without optional stops."""
        replay = self._replay(run, Stops.NEEDED)
        self.may_lack_resume = replay.failure is not None and self._adapter.is_stop_in_doubt
        return replay

    def _replay_or_restart(self, run: PassingRun) -> Replay | None:
        """Like `_replay_whole`, but return None if the program had to be started again."""
        try:
            return self._replay_whole(run)
        except ProgramError:
            self._adapter.restart()
            return None
