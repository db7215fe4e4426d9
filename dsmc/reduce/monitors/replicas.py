"""The monitor of replica convergence. It has no false alarms.

It performs one of two checks:

* `convergent`: in a quiescent state, all replicas show the same value. The monitor keeps what the observer
  `histories.observing.replication.Converged` keeps.
* `strong_convergence`: replicas that have applied the same updates show the same value. The observer
  compares each `show` event with all earlier ones, and the monitor with a single one, the *sample*.
  "Sampling" in docs/design/monitors.md explains why no violation is missed.
"""

from __future__ import annotations

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, conj, default, disj, read
from dsmc.ir.history import RECOVERED, History
from dsmc.ir.system import Observer
from dsmc.reduce.monitors.monitor import (
    Checks,
    Event,
    Monitor,
    add,
    clear,
    differs,
    intersect,
    is_empty,
    is_nonempty,
    is_small,
    is_some,
    is_subset,
    minus,
    remove,
    singleton,
    some,
    unless,
    when,
)


class ReplicaMonitor(Monitor):
    """Tracks the updates that each replica has applied, or the last value that it has shown."""

    @staticmethod
    def supports(observer: Observer) -> bool:
        """Accept replicas whose values, and sets of updates if those matter, fit into variables."""
        if observer.history.object != "replicas":
            return False
        if observer.promise.guarantee not in ("convergent", "strong_convergence"):
            return False
        update_type, value_type = _get_types(observer.history)
        if not t.fixed(value_type):
            return False  # an unbounded value fits into no variable
        ignores_updates = observer.promise.guarantee == "convergent"
        return ignores_updates or is_small(update_type, limit=t.MAX_DENSE)

    @staticmethod
    def list_checks(observer: Observer, group: list[Observer]) -> list[Checks]:
        """Return the one check, which has the name of the guarantee, and its words."""
        return [frozenset({observer.promise.guarantee, *observer.promise.words})]

    def declare_state(self) -> None:
        """Declare the variables of the chosen check."""
        update_type, self._value_type = _get_types(self.observer.history)
        per_node = (self.node_type,)
        if "convergent" in self.checks:
            #: The last value that each replica has shown, unless it has crashed since.
            self._shown = self.declare("shown", t.Option(self._value_type), per_node)
            #: The replicas that have neither shown a value nor crashed.
            self._silent = self.declare("silent", t.Set(self.node_type))
            #: Whether any replica has applied an update. It is kept only while some replica is silent.
            self._updated = self.declare("updated", t.BOOL)
            self.init.append(assign(self._silent, self.members))
        elif self.checks:  # strong convergence
            self._applied = self.declare("applied", t.Set(update_type), per_node)
            self._sampled_updates = self.declare("sampled_updates", t.Set(update_type))
            self._sampled_value = self.declare("sampled_value", t.Option(self._value_type))

    def translate(self, event: Event) -> s.Block:
        """Return the code that records an event for the chosen check."""
        if not self.checks:
            return ()
        if "convergent" in self.checks:
            return self._track_shown_values(event)

        match event.method:
            case "apply":
                (update,) = event.args
                return (add(self._applied, singleton(update), event.node),)
            case "forget":
                return (clear(self._applied, event.node),)
            case "show":
                (value,) = event.args
                return self._drop_outdated_sample() + self._compare_or_sample(event.node, value)
        return ()

    def _drop_outdated_sample(self) -> s.Block:
        """Return code that forgets the saved `show` event, the *sample*, once no replica can contradict it.

        Only a replica with exactly the sampled updates can, and none gets back to those after applying
        another.
        """
        can_forget = any(event_type.method == "forget" for event_type in self.observer.occasions)
        if can_forget:
            return ()  # a replica may start again and reach the sampled updates

        def can_match(node: x.Expr) -> x.Expr:
            return is_subset(read(self._applied, node), read(self._sampled_updates))

        is_useful = self.exists(x.whole(self.node_type), can_match)
        return (unless(is_useful, clear(self._sampled_updates), clear(self._sampled_value)),)

    def _compare_or_sample(self, node: x.Expr, value: x.Expr) -> s.Block:
        """Return code that rings the alarm if the same updates have given another value before.

        The monitor remembers only one earlier `show` event, the *sample*. While it has none, it may choose
        this one.
        """
        applied = read(self._applied, node)
        sampled_value = read(self._sampled_value)
        has_same_updates = x.equal(applied, read(self._sampled_updates))
        compare = self.alarm_if(conj(has_same_updates, differs(some(value), sampled_value)))

        sample = (assign(self._sampled_updates, applied), assign(self._sampled_value, some(value)))
        # The search tries both, so each `show` is the sample in some run.
        sample_or_skip = s.Choose((sample, ()))
        return (s.If(is_some(sampled_value), (compare,), (sample_or_skip,)),)

    def _track_shown_values(self, event: Event) -> s.Block:
        """Return the code that records an event for `convergent`.

        A replica is *silent* until it shows a value or crashes. `updated` serves only to judge silent
        replicas, so it stays false once there are none, which merges states. With the word `recovered`, a
        replica is silent again after its restart.
        """
        ignores_updates = x.FALSE if RECOVERED in self.checks else is_empty(read(self._silent))
        if event.method == "apply":
            return (unless(ignores_updates, assign(self._updated, x.TRUE)),)
        if event.kind == RECOVERED and RECOVERED in self.checks:
            return (add(self._silent, intersect(singleton(event.node), self.members)),)

        if event.method == "show":
            (value,) = event.args
            update_shown = assign(self._shown, some(value), event.node)
        elif event.kind == "crash":
            update_shown = clear(self._shown, event.node)
        else:
            return ()
        return (
            update_shown,
            remove(self._silent, singleton(event.node)),
            when(ignores_updates, clear(self._updated)),
        )

    def is_unfinished(self) -> x.Expr:
        """Return the condition that two replicas disagree."""
        disagree = self.exists(x.whole(self.node_type), self._disagrees)
        if RECOVERED not in self.checks:
            return disagree
        silent = read(self._silent)
        two_are_silent = self.exists(
            silent, lambda node: is_nonempty(minus(silent, singleton(node)))
        )
        return disj(disagree, conj(read(self._updated), two_are_silent))

    def _disagrees(self, node: x.Expr) -> x.Expr:
        """Return the condition that a replica shows a value that another does not have.

        The other may have shown a different one, or be *silent*: it has shown nothing, and has not crashed.
        """
        shown = read(self._shown, node)

        # A silent replica holds the default until the first update, and then agrees with no value.
        default_value = some(default(self._value_type))
        is_new = disj(read(self._updated), differs(shown, default_value))
        with_silent_replica = conj(is_nonempty(read(self._silent)), is_new)

        def shows_other_value(other: x.Expr) -> x.Expr:
            other_value = read(self._shown, other)
            return conj(is_some(other_value), differs(other_value, shown))

        with_shown_value = self.exists(x.whole(self.node_type), shows_other_value)
        return conj(is_some(shown), disj(with_silent_replica, with_shown_value))


def _get_types(history: History) -> tuple[t.Type, t.Type]:
    """Return the types of updates and of values."""
    argument_types = {method.name: method.asks for method in history.methods}
    update_type = argument_types["apply"][0]
    value_type = argument_types["show"][0]
    return update_type, value_type
