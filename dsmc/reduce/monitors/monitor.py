"""The base class of monitors, and shorthands for the code that they generate.

A monitor is a code generator. Its methods run once, before the search, and return statements and
expressions of the IR. So a Python `if` decides which code exists, and an `s.If` decides during the search.

Terms:

* A *client* records events in a history. It is a node, or one thread of a node.
* A *check* is the name of one rule that a monitor enforces, such as "once" for "no message is delivered
  twice". Each class of monitor defines its own, and maps each guarantee to checks that imply it.
* The *alarm* is a condition on the monitor's variables, which means that the guarantee may be violated.
"""

from __future__ import annotations

import abc
import itertools
from collections.abc import Callable

from dsmc.base.frozen import Frozen
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, default, exists, internal, read
from dsmc.ir.history import History
from dsmc.ir.names import EARLY, own
from dsmc.ir.ops import Op
from dsmc.ir.show import show
from dsmc.ir.system import Observer
from dsmc.reduce.plan import Generation

#: Monitors keep relations on keys and values as bit matrices. Larger types stay with the observer.
MAX_VALUES = 64

#: The cases of an option type.
_NONE = 0
_SOME = 1

Checks = frozenset[str]
#: The keys that select a client in a monitor's variable: its node, then its thread if nodes have several.
Client = tuple[x.Expr, ...]


class Event(Frozen):
    """An event of a history, with an expression for each of its parts."""

    #: For example "begin", "end" or "crash". See `Occasion`.
    kind: str
    #: For example "write". Empty for a crash or a recovery.
    method: str
    #: In a crash or a recovery this is only the node, since all its threads are affected.
    client: Client
    args: tuple[x.Expr, ...]

    @property
    def node(self) -> x.Expr:
        """The client's node."""
        return self.client[0]


class Monitor(abc.ABC):
    """Generates the ghost code that performs some `checks` on a history.

    The alarm rings no later than the observer finds a violation, but it may also ring without one. An
    event that the observer rejects is a range error here too. Without checks, that is all a monitor does.
    """

    #: Completes the report that an alarm was false, if there is a usual cause.
    false_alarm = ""

    def __init__(
        self,
        observer: Observer,
        checks: Checks,
        clients: tuple[t.Type, ...],
        *,
        is_sequential: bool = False,
        may_restart: bool = True,
        generation: Generation = Generation.CURRENT,
    ) -> None:
        self.observer = observer
        self.checks = checks
        #: The types of the parts of a `Client`.
        self.clients = clients
        self.node_type = clients[0]
        #: Whether all events of a client are recorded by one process of its own node.
        self.is_sequential = is_sequential
        #: Whether a client can go on after a crash.
        self.may_restart = may_restart
        #: The checkpoint of an earlier release needs the code that this release generated.
        self.generation = generation

        self.variables: list[y.Variable] = []
        #: Initialises the variables that do not start with the default of their type.
        self.init: list[s.Statement] = []
        self._local_numbers = itertools.count()
        self.alarm = self.declare("alarm", t.BOOL)
        self.declare_state()

    # ------------------------------------------------------------ what subclasses define

    @staticmethod
    @abc.abstractmethod
    def supports(observer: Observer) -> bool:
        """Return whether this class can follow the observer's history, and knows its guarantee."""

    @staticmethod
    @abc.abstractmethod
    def list_checks(observer: Observer, group: list[Observer]) -> list[Checks]:
        """Return sets of checks, each of which implies the observer's guarantee, cheapest first.

        The `group` has the observers of the same history. Those that get equal checks share a monitor.
        """

    @staticmethod
    def fits(checks: Checks, clients: tuple[t.Type, ...]) -> bool:
        """Return whether the monitor stays small enough for clients of these types."""
        return True

    @abc.abstractmethod
    def declare_state(self) -> None:
        """Declare the variables. Those that no generated code uses are dropped later."""

    @abc.abstractmethod
    def translate(self, event: Event) -> s.Block:
        """Return the code that records an event."""

    def translate_outsider(self) -> s.Block:
        """Return the code for the crash or restart of a node that takes no part in the history."""
        return ()

    def translate_fault(self) -> s.Block:
        """Return the code for a fault that stops no node."""
        return ()

    def is_alarmed(self) -> x.Expr:
        """Return the condition that the guarantee may be violated already."""
        return read(self.alarm)

    def is_unfinished(self) -> x.Expr:
        """Return the condition that the guarantee is violated if no further event occurs."""
        return x.FALSE

    # ------------------------------------------------------------ what subclasses use

    @property
    def members(self) -> x.Lit:
        """The set of nodes that have to deliver or decide."""
        member_names = self.observer.members
        nodes = [
            node for node in t.values(self.node_type) if show(self.node_type, node) in member_names
        ]
        return x.Lit(frozenset(nodes), t.Set(self.node_type))

    def declare(
        self, name: str, value_type: t.Type, keys: tuple[t.Type, ...] = (), *, early: bool = False
    ) -> y.Variable:
        """Add a ghost variable of the monitor, which has a value for each combination of `keys`.

        Other reductions may let a step that writes an `early` variable run ahead of other nodes' steps,
        although the alarm reads the variable. See "Early events" in docs/design/monitors.md.
        """
        variable_type = value_type
        for key in reversed(keys):
            variable_type = t.Map(key, variable_type)

        full_name = f"{self.observer.variable}.{name}"
        if early:
            variable = internal(full_name + EARLY, variable_type, None, y.Purpose.EARLY)
        else:
            variable = internal(full_name, variable_type, None, y.Purpose.AUXILIARY)
        self.variables.append(variable)
        return variable

    def begin_action(self) -> None:
        """Number the local names from 0 again, so that equal actions are translated to equal code."""
        self._local_numbers = itertools.count()

    def make_local(self, type_: t.Type) -> x.Local:
        """Return a local name that the current action does not use yet."""
        number = next(self._local_numbers)
        return x.Local(own(f"{self.observer.variable}.{number}"), type_)

    def alarm_if(self, condition: x.Expr) -> s.Statement:
        """`if condition { alarm := true }`"""
        return when(condition, assign(self.alarm, x.TRUE))

    def reject_if(self, condition: x.Expr) -> s.Statement:
        """Return a statement that causes a range error if the condition holds."""
        # The IR has no statement for that, so the code converts 1 to a type that has only 0.
        only_zero = t.Int(0, 0)
        number = x.Cond(condition, x.number(1), x.number(0), t.Int(0, 1))
        return s.Let(self.make_local(only_zero).name, x.Convert(number, only_zero))

    def exists(self, domain: x.Expr, test: Callable[[x.Expr], x.Expr]) -> x.Expr:
        """`exists element in domain: test(element)`"""
        element = self._make_element_local(domain)
        return exists(element, domain, test(element))

    def select(self, domain: x.Expr, test: Callable[[x.Expr], x.Expr]) -> x.Expr:
        """Return the set of the elements of a domain that pass a test."""
        element = self._make_element_local(domain)
        binder = x.Binder(element.name, element.type, domain, test(element))
        return x.Fold(x.Quantifier.SET, (binder,), element, domain.type)

    def for_each(self, domain: x.Expr, body: Callable[[x.Expr], s.Block]) -> s.Statement:
        """`for element in domain { body(element) }`"""
        element = self._make_element_local(domain)
        return s.For(element.name, element.type, domain, body(element))

    def any_client(self, test: Callable[[Client], x.Expr], prefix: Client = ()) -> x.Expr:
        """Return the condition that some client passes a test. `prefix` has the keys bound so far.

        For a client with a thread, this is `exists node: exists thread: test((node, thread))`.
        """
        if len(prefix) == len(self.clients):
            return test(prefix)
        next_keys = x.whole(self.clients[len(prefix)])
        return self.exists(next_keys, lambda key: self.any_client(test, (*prefix, key)))

    def for_clients(self, body: Callable[[Client], s.Block], prefix: Client = ()) -> s.Block:
        """Return code that runs a body for each client, or for each thread of the node in `prefix`."""
        if len(prefix) == len(self.clients):
            return body(prefix)
        next_keys = x.whole(self.clients[len(prefix)])
        return (self.for_each(next_keys, lambda key: self.for_clients(body, (*prefix, key))),)

    def _make_element_local(self, domain: x.Expr) -> x.Local:
        """Return a new local name that can range over the elements of a set."""
        (element_type,) = t.parts(domain.type)
        return self.make_local(element_type)


def is_small(*types: t.Type, limit: int = MAX_VALUES) -> bool:
    """Return whether the types have at most `limit` combinations of values."""
    combinations = t.Tuple(types)
    is_finite = t.fixed(combinations)
    return is_finite and (t.size(combinations) or 0) <= limit


def get_initial_value(history: History) -> x.Lit:
    """Return the value of each key before the first write. It is `none` unless the spec gives one."""
    assert history.type is not None
    return x.Lit(history.start or (_NONE,), history.type)


def when(condition: x.Expr, *statements: s.Statement) -> s.Statement:
    """`if condition { statements }`"""
    return s.If(condition, statements)


def unless(condition: x.Expr, *statements: s.Statement) -> s.Statement:
    """`if condition { } else { statements }`"""
    return s.If(condition, (), statements)


def some(value: x.Expr) -> x.Expr:
    """`some(value)`"""
    return x.Make(t.Option(value.type), (value,), _SOME)


def is_some(option: x.Expr) -> x.Expr:
    """`option != none`"""
    return x.IsCase(option, _SOME)


def unwrap(option: x.Expr) -> x.Expr:
    """Return the value in an option. For `none`, evaluating it is a range error."""
    (value_type,) = t.parts(option.type)
    return x.Field(option, case=_SOME, index=0, type=value_type)


def differs(left: x.Expr, right: x.Expr) -> x.Expr:
    """`left != right`"""
    return apply(Op.NE, left, right)


def has(elements: x.Expr, element: x.Expr) -> x.Expr:
    """`element in elements`"""
    return apply(Op.IN, element, elements)


def is_subset(part: x.Expr, whole: x.Expr) -> x.Expr:
    """Return the condition that each element of `part` is in `whole`."""
    return apply(Op.SUBSET, part, whole)


def is_empty(collection: x.Expr) -> x.Expr:
    """Return the condition that a set has no element, or that a map has only default values."""
    return x.equal(collection, default(collection.type))


def is_nonempty(collection: x.Expr) -> x.Expr:
    """Return the negation of `is_empty`."""
    return x.negation(is_empty(collection))


def singleton(element: x.Expr) -> x.Expr:
    """`{element}`"""
    return x.Make(t.Set(element.type), (element,))


def union(left: x.Expr, right: x.Expr) -> x.Expr:
    """`left union right`"""
    return apply(Op.UNION, left, right, type=left.type)


def intersect(left: x.Expr, right: x.Expr) -> x.Expr:
    """`left intersect right`"""
    return apply(Op.INTERSECT, left, right, type=left.type)


def minus(left: x.Expr, right: x.Expr) -> x.Expr:
    """`left minus right`"""
    return apply(Op.MINUS, left, right, type=left.type)


def add(variable: y.Variable, elements: x.Expr, *keys: x.Expr) -> s.Statement:
    """`variable[keys] += elements`"""
    return assign(variable, union(read(variable, *keys), elements), *keys)


def remove(variable: y.Variable, elements: x.Expr, *keys: x.Expr) -> s.Statement:
    """`variable[keys] -= elements`"""
    return assign(variable, minus(read(variable, *keys), elements), *keys)


def clear(variable: y.Variable, *keys: x.Expr) -> s.Statement:
    """Return the statement that resets `variable[keys]` to the default of its type."""
    entry = read(variable, *keys)
    return assign(variable, default(entry.type), *keys)
