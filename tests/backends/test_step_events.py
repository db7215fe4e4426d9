"""The events of a step have a class for their kind, which names their values."""

import pickle

from dsmc.backends.python.events import Event, Purged, Received, Recorded, Sent, Stopped
from dsmc.ir import types as t

NUMBER = t.Int(0, 3)
MESSAGES = t.Message((t.MessageKind("Ping", ()), t.MessageKind("Vote", (("term", NUMBER),))))
VOTE = Event("send", (2, 0, (1, 3)), (NUMBER, NUMBER, MESSAGES))


def test_a_message_event_names_its_values():
    (sent,) = Sent.among([Event("heal", (), ()), VOTE])
    assert (sent.sender, sent.receiver, sent.name) == (2, 0, "Vote")
    assert sent.fields["term"].value == 3
    assert not Received.among([VOTE])


def test_a_stored_event_keeps_its_class():
    assert pickle.loads(pickle.dumps(VOTE)) == Sent(VOTE.kind, VOTE.values, VOTE.types)


def test_a_crash_within_a_step_differs_from_its_record_in_a_history():
    assert type(Event("crash", (1,), (NUMBER,), "on Vote")) is Stopped
    assert type(Event("crash", (1, 0), (NUMBER, NUMBER))) is Recorded


def test_a_purge_covers_one_direction():
    forget, disown = (Purged(kind, (1,), (NUMBER,)) for kind in ("forget", "disown"))
    assert forget.covers(0, 1)
    assert not forget.covers(1, 0)
    assert disown.covers(1, 0)
    assert not disown.covers(0, 1)
