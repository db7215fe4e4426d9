"""A guarantee that is only declared must never hold: its observer rejects it, and no monitor takes it."""

import pytest

from dsmc.backends.history_values import find_initial_value
from dsmc.backends.observer_choice import choose_observer
from dsmc.base.frozen import replace
from dsmc.histories import declarations
from dsmc.histories.declarations import Family, Subject, list_declarations
from dsmc.histories.isolation.levels import LEVELS
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent, UnknownGuaranteeError
from dsmc.reduce.monitors.rewrite import _list_supporting_classes
from tests.support.definitions.event_histories import list_broadcast_guarantees
from tests.support.definitions.recovery_histories import follow

HISTORIES = {
    Subject.BROADCAST: ("broadcast<bool>", "h.send(true); h.deliver(true)", "no_creation"),
    Subject.COMMIT: ("commit<P>", "h.vote(true); h.decide(true)", "atomicity"),
    Subject.SAGA: ("saga<1..1>", "h.begin; h.step(1); h.end", "all_or_compensated"),
    Subject.REPLICAS: ("replicas<bool, bool>", "h.show(true)", "strong_convergence"),
    Subject.TRANSACTIONS: ("transactions<bool, bool>", "h.begin; h.commit", "serializable"),
    Subject.OPERATIONS: ("register<bool>", "begin h.write(true); end h.write", "causal"),
}


def find_observer(lowered, subject):
    kind, code, name = HISTORIES[subject]
    text = f"history h: {kind}\nrole P {{ on start {{ {code} }} }}\nguarantee {name}(h)"
    return lowered(text).observers[0]


def declare_integrity(monkeypatch, subject):
    new = replace(list_declarations(subject)[0], title="integrity", parts=(), synonyms=())
    monkeypatch.setattr(declarations, "DECLARATIONS", (*declarations.DECLARATIONS, new))


def rename(observer, guarantee):
    return replace(observer, promise=replace(observer.promise, guarantee=guarantee))


def has_monitor(observer):
    return any(
        kind.list_checks(observer, [observer]) for kind in _list_supporting_classes(observer)
    )


@pytest.mark.parametrize("subject", HISTORIES)
def test_a_declaration_alone_is_not_checked(lowered, monkeypatch, subject):
    known = find_observer(lowered, subject)
    declare_integrity(monkeypatch, subject)
    unknown = rename(known, "integrity")

    assert has_monitor(known)
    assert not has_monitor(unknown)
    with pytest.raises(UnknownGuaranteeError, match="integrity"):  # noqa: PT012 - either may raise
        checker = choose_observer(unknown, None)
        checker.step(checker.initial, HistoryEvent("does", (0, 0), method="deliver"))


def test_every_name_of_an_isolation_level_is_known(lowered):
    observer = find_observer(lowered, Subject.TRANSACTIONS)
    for level in list_declarations(Subject.TRANSACTIONS, Family.ISOLATION):
        for name in () if level.is_for_recordings else (level.name, *level.synonyms):
            assert has_monitor(rename(observer, name)), name
            assert choose_observer(rename(observer, name), None)


def test_a_declaration_alone_does_not_count_as_a_definition(monkeypatch):
    compared = list_broadcast_guarantees()
    declare_integrity(monkeypatch, Subject.BROADCAST)
    assert list_declarations(Subject.BROADCAST)[-1].name == "integrity"
    assert list_broadcast_guarantees() == compared


def test_every_name_of_a_level_that_respects_real_time_sees_a_stale_read(lowered):
    observer = find_observer(lowered, Subject.TRANSACTIONS)
    writer = [(("a", 0), "begin"), (("a", 0), "write", 0, 1), (("a", 0), "commit")]
    initial = find_initial_value(observer.history)
    reader = [(("b", 0), "begin"), (("b", 0), "read", 0, initial), (("b", 0), "commit")]
    for level in list_declarations(Subject.TRANSACTIONS, Family.ISOLATION):
        if level.name in LEVELS:
            for name in (level.name, *level.synonyms):
                state = follow(choose_observer(rename(observer, name), None), writer + reader)
                assert (state is VIOLATED) == LEVELS[level.name].orders.real_time, name
