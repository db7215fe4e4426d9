"""What librdkafka's producer leaves in a partition, a `Topic` with `BUFFERS` and `duplicate` can too."""

import ctypes
import subprocess
import sys

import pytest

from tests.support.common import words

kafka = pytest.importorskip("confluent_kafka")

PRODUCE_REQUEST = 0
#: It first writes the item 1, so that it is connected. It dies without closing, as in a crash.
PRODUCER = """
import os, sys, confluent_kafka
address, ending = sys.argv[1:]
producer = confluent_kafka.Producer({
    "bootstrap.servers": address, "socket.timeout.ms": 2000,
    # The default of 5 ms leaves it to the scheduler whether the item is sent before the crash.
    "linger.ms": 1000,
})
producer.produce("events", b"1", partition=0)
producer.flush()
print(flush=True)
sys.stdin.readline()
producer.produce("events", b"2", partition=0)
if ending == "flush":
    producer.flush()
os._exit(0)
"""
SPEC = """import "std/topic.dsm"
use events: Topic<Reader, 1..2> {{ const BUFFERS = true; const REBALANCES = 0 }}
var seen: seq<1..2, 4> = []
role Producer {{
  stable has_begun: bool = false
  on start {{
    if not has_begun {{
      has_begun := true
      events.publish(0, 1); events.flush(); events.publish(0, 2); {ending}
      is_done := true
    }}
  }}
}}
var is_done: bool = false
role Reader {{ on events.deliver(_, _, item) {{ seen += item }} }}
faults {{ restart Producer at most 1 when is_done; duplicate events at most {duplicates} }}
quiescent never {{ seen != {items} }}
"""


class MockBroker:
    """The broker that librdkafka has for tests, on a port of the loopback interface."""

    def __init__(self):
        self._library = ctypes.CDLL(kafka.cimpl.__file__)
        self._library.rd_kafka_new.restype = ctypes.c_void_p
        self._library.rd_kafka_mock_cluster_new.restype = ctypes.c_void_p
        self._library.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p
        error = ctypes.create_string_buffer(512)
        self._owner = ctypes.c_void_p(self._library.rd_kafka_new(0, None, error, len(error)))
        self._cluster = ctypes.c_void_p(self._library.rd_kafka_mock_cluster_new(self._owner, 1))
        self._library.rd_kafka_mock_topic_create(self._cluster, b"events", 1, 1)
        self.address = self._library.rd_kafka_mock_cluster_bootstraps(self._cluster).decode()

    def delay_next_reply(self):
        """Store the next item, but answer only after the producer has given up."""
        push = self._library.rd_kafka_mock_broker_push_request_error_rtts
        push(self._cluster, 1, PRODUCE_REQUEST, ctypes.c_size_t(1), 0, 60_000)

    def list_items(self):
        consumer = kafka.Consumer({"bootstrap.servers": self.address, "group.id": "test"})
        partition = kafka.TopicPartition("events", 0, 0)
        _, end = consumer.get_watermark_offsets(partition, timeout=60)
        consumer.assign([partition])
        items = [int(message.value()) for message in consumer.consume(end, timeout=60)]
        consumer.close()
        return items

    def close(self):
        self._library.rd_kafka_mock_cluster_destroy(self._cluster)
        self._library.rd_kafka_destroy(self._owner)


@pytest.fixture
def broker():
    started = MockBroker()
    yield started
    started.close()


@pytest.mark.verdicts
@pytest.mark.parametrize(
    ("flushes", "loses_reply", "items", "impossible"),
    [(False, False, [1], [2]), (True, False, [1, 2], [1]), (True, True, [1, 2, 2], [1])],
    ids=["crash", "flush", "retry"],
)
def test_a_producer(broker, checked, flushes, loses_reply, items, impossible):
    arguments = [broker.address, "flush" if flushes else "crash"]
    command = [sys.executable, "-c", PRODUCER, *arguments]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as producer:
        producer.stdout.readline()
        if loses_reply:
            broker.delay_next_reply()
        producer.communicate(b"\n")
    assert broker.list_items() == items

    settings = {"ending": "events.flush()" if flushes else "", "duplicates": int(loses_reply)}
    assert words(checked(SPEC.format(items=items, **settings)))["never"] == "violated"
    assert words(checked(SPEC.format(items=impossible, **settings)))["never"] == "holds"
