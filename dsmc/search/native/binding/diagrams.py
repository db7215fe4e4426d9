"""The decision diagrams of `runtime/diagrams/`, whose header defines levels, tests and transitions."""

from __future__ import annotations

import ctypes
import enum
import itertools
import math
import weakref
from array import array
from collections.abc import Iterable, Sequence
from typing import NamedTuple, Protocol

from dsmc.backends.c.toolchain import build
from dsmc.backends.c.toolchain.tier import Tier
from dsmc.base.limits import Interrupts, poll, require_memory
from dsmc.search.native.binding import library
from dsmc.search.native.binding.library import MAX_WORD, Library, Resource, view_array
from dsmc.search.native.binding.signatures import DOUBLE, POINTER, RESPONDER_CALLBACK, U32, U64

#: The label of a test that accepts every value, and of an update that keeps it.
ANY = 0
#: With a value, the label of the test for that value, and of the update that sets it.
EXACT = 1 << 31
#: The result of an update with a range error, and the answer of a step that needed no further level.
NO_VALUE = EXACT - 1
#: The value of a level that a partial state lacks.
UNKNOWN = (1 << 32) - 1
#: The tags of conditions are multiples of this, and those of steps are the bits below it.
FIRST_CONDITION_TAG = 1 << 8

#: The runtime counts this much for one unit of work (see `base.work`).
_COUNTS_PER_WORK = 20_000_000
#: What it counts for a call of Python that evaluates a function.
_CALLBACK_COUNT = 100
#: Garbage is first collected when the nodes take this many words, and then whenever they have tripled.
FIRST_NODE_LIMIT = 1 << 24
_NODE_GROWTH = 3
_END = 1


class OutOfWorkError(Exception):
    """An operation has reached the limit on work. It may be tried again with a higher one."""


class Responder(Protocol):
    """Knows what the values of levels mean. The runtime calls it, so it may only define new things."""

    def run_step(self, step: int) -> int:
        """Define the run of a step on `Diagrams.state`, or return a level that it needs and that lacks."""

    def compute_view(self, view: int, value: int) -> int:
        """Return the number of a view's result."""

    def compute_update(self, update: int, value: int) -> int:
        """Return the value after an update."""


class Question(NamedTuple):
    """What a run has asked of a level, and the answer. The view 0 gives the value itself."""

    level: int
    view: int
    answer: int


class Part(NamedTuple):
    """The labels of a transition at one level."""

    level: int
    test: int
    update: int


class Size(NamedTuple):
    """The size of a set and of its diagram. Beyond 2^53, the number of states is rounded."""

    states: int
    edges: int


class _Mailbox(ctypes.Structure):
    _fields_ = (
        ("work", U64),
        ("work_limit", U64),
        ("node_limit", U64),
        ("is_paused", U64),
        ("has_range_error", U64),
        ("message_words", U64),
        ("message", POINTER),
        ("state", POINTER),
    )


class _Request(enum.IntEnum):
    RUN_STEP = 0
    COMPUTE_VIEW = 1
    COMPUTE_UPDATE = 2
    POLL = 3
    REQUIRE_MEGABYTES = 4


class _Definition(enum.IntEnum):
    TEST = 0
    GROUP = 1
    STEP = 2
    RUN = 3
    TRANSITION = 4


class _SetOperation(enum.IntEnum):
    UNITE = 0
    SUBTRACT = 1
    INTERSECT = 2


class StateSet:
    """A set of states. It survives garbage collection, but not a new order of the levels."""

    def __init__(self, diagrams: Diagrams, node: int) -> None:
        self._diagrams = diagrams
        self._node = node

    def __bool__(self) -> bool:
        return bool(self._node)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, StateSet) and self._node == other._node

    __hash__ = None  # type: ignore[assignment]  # its node changes

    def __or__(self, other: StateSet) -> StateSet:
        return self._diagrams._combine(_SetOperation.UNITE, self, other)

    def __sub__(self, other: StateSet) -> StateSet:
        return self._diagrams._combine(_SetOperation.SUBTRACT, self, other)

    def __and__(self, other: StateSet) -> StateSet:
        return self._diagrams._combine(_SetOperation.INTERSECT, self, other)

    def __contains__(self, state: Sequence[int]) -> bool:
        """Return whether it has a state, which is given by its value for each level."""
        node = self._node
        for level in self._diagrams.order:
            node = self._diagrams._read_edges(node).get(state[level], 0)
        return node == _END

    def choose_state(self, choose: Chooser) -> list[int]:
        """Return a state of a set that is not empty, with one of the possible values at each level."""
        state = [0] * len(self._diagrams.order)
        node = self._node
        for level in self._diagrams.order:
            edges = self._diagrams._read_edges(node)
            state[level] = choose(list(edges))
            node = edges[state[level]]
        return state


class Chooser(Protocol):
    """Picks one of some values."""

    def __call__(self, values: Sequence[int], /) -> int:
        """Return one of the values."""


class Diagrams(Resource):
    """Some sets of states, and the transitions that are known. Raises `CompileError`.

    After an exception other than `OutOfWorkError`, they can only be closed.
    """

    def __init__(self, compiler: str = "") -> None:
        self._code = Tier(build.diagrams_text(), build.SEARCH_FLAGS, shared=True, compiler=compiler)
        self._code.begin()
        self._code.wait()
        self._library = Library(self._code)
        self.responder: Responder | None = None
        #: The levels from the top to the bottom.
        self.order: Sequence[int] = ()
        #: The partial state on which the responder is to run a step, by level.
        self.state = array("I")

        self._mail = _Mailbox(work_limit=MAX_WORD, node_limit=FIRST_NODE_LIMIT)
        self._definitions: list[int] = []
        self._message = array("I")
        self._sets = weakref.WeakValueDictionary[int, StateSet]()
        #: The nodes that Python has read, each with its child for each value.
        self._edges: dict[int, dict[int, int]] = {}
        self._serial_numbers = itertools.count()
        self._interrupts = Interrupts()
        self._error: Exception | None = None
        self._callback = RESPONDER_CALLBACK(self._respond)
        opened = self._library.dsmc_diagrams_open(ctypes.byref(self._mail), self._callback)
        self._handle = library.require_memory(opened)
        # A search that is paused may never be asked again.
        self._free = weakref.finalize(self, self._library.dsmc_diagrams_close, self._handle)
        self._free.atexit = False

    def close(self) -> None:
        """See `Resource`."""
        self._free()
        self.responder = None

    # ------------------------------------------------------------ work

    @property
    def work(self) -> float:
        """All the work so far."""
        return float(self._mail.work / _COUNTS_PER_WORK)

    def add_work(self, work: float) -> None:
        """Count work that was done in Python."""
        self._mail.work += round(work * _COUNTS_PER_WORK)

    @property
    def work_limit(self) -> float:
        """The `work` at which operations end early. The responder may lower it."""
        return float(self._mail.work_limit / _COUNTS_PER_WORK)

    @work_limit.setter
    def work_limit(self, work: float) -> None:
        self._mail.work_limit = math.ceil(min(work * _COUNTS_PER_WORK, MAX_WORD // 2))

    @property
    def is_out_of_work(self) -> bool:
        """Whether the `work` has reached its limit."""
        return bool(self._mail.work >= self._mail.work_limit)

    @property
    def has_range_error(self) -> bool:
        """Whether an update has failed in a step that some state of a set can take."""
        return bool(self._mail.has_range_error)

    @property
    def compiler(self) -> str:
        """The compiler whose code runs now: `tcc` or `cc`."""
        return self._code.name

    def optimise(self) -> None:
        """Start the system compiler in the background. Its code is used as soon as it is ready."""
        self._code.order()

    # ------------------------------------------------------------ definitions

    def define_test(self, results: Sequence[tuple[int, int]]) -> None:
        """Define the next test, counted from 1, by the result that each of some views must have."""
        self._define(_Definition.TEST, (), results)

    def define_group(self, reads: Iterable[int], channel: int, *, is_condition: bool) -> None:
        """Define the next group, counted from 0, by some of the levels that its steps read.

        Its steps are disabled while the level `channel` has the value 0. With `UNKNOWN`, there is none.
        The levels must be arranged before a group that is no condition takes effect.
        """
        self._define(_Definition.GROUP, (is_condition, channel), [(level,) for level in reads])

    def define_step(self, group: int, step: int) -> None:
        """Add a step to a group. A step that receives a message must precede any state that has it."""
        self._definitions += (_Definition.STEP, group, step)

    def define_run(self, step: int, questions: Sequence[Question]) -> None:
        """Record what a run of a step has asked, in order. All its transitions must be defined too."""
        self._define(_Definition.RUN, (step,), questions)

    def define_transition(self, tag: int, parts: Sequence[Part]) -> None:
        """Define a transition. That of a step must update some level."""
        self._define(_Definition.TRANSITION, (tag,), parts)

    def _define(
        self, kind: _Definition, head: Sequence[int], rows: Sequence[Sequence[int]]
    ) -> None:
        self._definitions += (kind, *head, len(rows), *itertools.chain.from_iterable(rows))

    def forget(self) -> None:
        """Drop all definitions. The levels must then be arranged again."""
        self._definitions.clear()
        self._library.dsmc_diagrams_forget(self._handle)

    # ------------------------------------------------------------ calls

    def _post(self) -> None:
        if self._definitions:
            self._message = array("I", self._definitions)
            self._mail.message, self._mail.message_words = self._message.buffer_info()
            self._definitions.clear()

    def _respond(self, request: int, first: int, second: int) -> int:
        """Answer the runtime. An exception cannot cross C, so it is kept until the call has returned."""
        try:
            answer = self._interrupts.call_back(lambda: self._answer(request, first, second))
            self._post()
        except Exception as error:  # noqa: BLE001 - raised by `_call`
            self._error = error
            return 0
        return 0 if answer is None else answer + 1

    def _answer(self, request: int, first: int, second: int) -> int:
        poll()
        if request == _Request.REQUIRE_MEGABYTES and first:
            require_memory(first << 20)
        if request >= _Request.POLL:
            return 0

        assert self.responder is not None
        self._mail.work += _CALLBACK_COUNT
        if request == _Request.RUN_STEP:
            return self.responder.run_step(first)
        if request == _Request.COMPUTE_VIEW:
            return self.responder.compute_view(first, second)
        return self.responder.compute_update(first, second)

    def _call(self, name: str, *arguments: object) -> int:
        self._library.upgrade()
        self._post()
        with self._interrupts:
            result: int = getattr(self._library, name)(self._handle, *arguments)
        if self._error:
            raise self._error
        return library.require_nonnegative(result)

    def _track(self, node: int) -> StateSet:
        states = self._sets[next(self._serial_numbers)] = StateSet(self, node)
        return states

    def _collect(self, *, has_progressed: bool) -> None:
        """Free the nodes that no set needs. An operation that made no progress gets more room next time."""
        sets = list(self._sets.values())
        roots = (U32 * len(sets))(*(states._node for states in sets))
        self._edges.clear()
        live_words = self._call("dsmc_diagrams_collect", roots, len(sets))
        for states, node in zip(sets, roots, strict=True):
            states._node = node
        least = FIRST_NODE_LIMIT if has_progressed else 2 * self._mail.node_limit
        self._mail.node_limit = max(least, _NODE_GROWTH * live_words)

    def _complete(self, name: str, states: StateSet, number: int) -> StateSet:
        """Run an operation whose partial result is useless, again after each collection."""
        while True:
            node = self._call(name, states._node, number)
            if not self._mail.is_paused:
                return self._track(node)
            if self.is_out_of_work or self.has_range_error:
                raise OutOfWorkError
            self._collect(has_progressed=False)

    # ------------------------------------------------------------ sets

    def make_set(self, states: Iterable[Sequence[int]]) -> StateSet:
        """Return the set of some states, each of which has a value for each level."""
        result = self._track(0)
        for state in states:
            result |= self._track(self._call("dsmc_diagrams_make_set", (U32 * len(state))(*state)))
        return result

    def _combine(self, operation: _SetOperation, first: StateSet, second: StateSet) -> StateSet:
        return self._track(
            self._call("dsmc_diagrams_combine", operation, first._node, second._node)
        )

    def _read_edges(self, node: int) -> dict[int, int]:
        if node not in self._edges:
            address = self._library.dsmc_diagrams_locate(self._handle, node)
            width = view_array(address, 1, "Q")[0] & UNKNOWN
            words = view_array(address, 1 + width, "Q")
            self._edges[node] = {edge >> 32: edge & UNKNOWN for edge in words[1:]}
        return self._edges[node]

    def reach(self, states: StateSet, *, learns: bool) -> tuple[StateSet, bool]:
        """Return the states that are reachable from a set, and whether they are all.

        They are not after a range error, or once the work is used up. Unless it `learns`, only the known
        transitions count.
        """
        while True:
            before = states
            states = self._track(self._call("dsmc_diagrams_reach", before._node, learns))
            is_complete = not self._mail.is_paused
            if is_complete or self.is_out_of_work or self.has_range_error:
                return states, is_complete
            has_progressed = states != before
            del before  # it is garbage too
            self._collect(has_progressed=has_progressed)

    def learn_condition(self, states: StateSet, group: int) -> None:
        """Learn the transitions of a group of conditions within a set. Raises `OutOfWorkError`."""
        self._complete("dsmc_diagrams_learn_condition", states, group)

    def apply(self, states: StateSet, tag: int) -> StateSet:
        """Return where the known transitions with a tag lead from a set. Raises `OutOfWorkError`."""
        return self._complete("dsmc_diagrams_apply", states, tag)

    def find_resting(self, reachable: StateSet, tags: int) -> StateSet:
        """Return the states that no step with one of some tags changes. Raises `OutOfWorkError`."""
        return self._complete("dsmc_diagrams_find_resting", reachable, tags)

    def find_ancestors(self, goal: StateSet, reachable: StateSet, tags: int) -> StateSet:
        """Return the states from which any number of such steps lead to a subset. Raises `OutOfWorkError`."""
        while True:
            before = goal
            goal = self._track(
                self._call("dsmc_diagrams_find_ancestors", before._node, reachable._node, tags)
            )
            if not self._mail.is_paused:
                return goal
            if self.is_out_of_work:
                raise OutOfWorkError
            self._collect(has_progressed=goal != before)

    # ------------------------------------------------------------ the order of the levels

    def arrange(self, order: Sequence[int]) -> None:
        """Put the levels in an order. This frees every set but the saved one."""
        self._sets.clear()
        self._edges.clear()
        self.order = tuple(order)
        self.state = array("I", [UNKNOWN] * len(order))
        self._mail.state, _ = self.state.buffer_info()
        self._call("dsmc_diagrams_arrange", (U32 * len(order))(*order), len(order))

    def save(self, states: StateSet) -> Size:
        """Make a set that is not empty the saved one, and measure it."""
        count = DOUBLE()
        edges = self._call("dsmc_diagrams_save", states._node, ctypes.byref(count))
        return Size(int(count.value), edges)

    def sift(self) -> list[int]:
        """Return an order in which the saved set is smaller. It stops improving at the limit on work."""
        order = (U32 * len(self.order))()
        node_limit, self._mail.node_limit = self._mail.node_limit, MAX_WORD  # it makes no nodes
        self._call("dsmc_diagrams_sift", order)
        self._mail.node_limit = node_limit
        return list(order)

    def load(self) -> StateSet:
        """Return the saved set. The levels must be in its order, and any further ones get the value 0."""
        return self._track(self._call("dsmc_diagrams_load"))

    def anneal(
        self,
        order: Sequence[int],
        spans: dict[tuple[int, ...], int],
        temperatures: Sequence[int],
        seed: int,
    ) -> list[int]:
        """Return an order that brings the levels of each span together. `spans` gives their weights."""
        words = [word for span, weight in spans.items() for word in (weight, len(span), *span)]
        result = (U32 * len(order))(*order)
        described = (U32 * len(words))(*words)
        schedule = (U32 * len(temperatures))(*temperatures)
        self._call(
            "dsmc_diagrams_anneal",
            result,
            len(order),
            described,
            len(spans),
            schedule,
            len(schedule),
            seed,
        )
        return list(result)
