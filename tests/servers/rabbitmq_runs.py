"""Runs seeded random programs on RabbitMQ, and records what they see.

Each operation waits until the broker has processed it, so a run does not depend on timing. The exception
is `race`, which cuts a connection just after an acknowledgement and allows both outcomes.
"""

import select
import socket
import threading
from collections import deque
from contextlib import suppress

import pika

from bench.real_systems.postgres import PATIENCE, waited
from tests.servers.rabbitmq_server import HOST

ITEMS = range(1, 7)
#: How a consumer can end a delivery. After the last four, it has no connection.
ENDINGS = ("ack", "reject", "close", "kill", "lose_ack", "race")


def connect(port):
    timeouts = {"heartbeat": 0, "socket_timeout": PATIENCE, "stack_timeout": PATIENCE}
    return pika.BlockingConnection(pika.ConnectionParameters(HOST, port, **timeouts))


class Link:
    """Forwards one connection to the broker, until it is cut. While it is muted, it drops all data."""

    def __init__(self, port):
        self.is_muted = False
        self._listener = socket.create_server((HOST, 0))
        self.port = self._listener.getsockname()[1]
        self._broker = socket.create_connection((HOST, port))
        self._thread = threading.Thread(target=self._forward, daemon=True)
        self._thread.start()

    def _forward(self):
        with self._listener, self._listener.accept()[0] as client, suppress(OSError):
            peers = {client: self._broker, self._broker: client}
            for end in peers:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := (source := select.select(list(peers), [], [])[0][0]).recv(4096):
                if not self.is_muted:
                    peers[source].sendall(data)

    def cut(self):
        with suppress(OSError):  # the broker may have closed it
            self._broker.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        self._broker.close()


class Consumer:
    """Holds one item at a time. It stays subscribed until then, so the broker shows when it is gone."""

    def __init__(self, port, queue):
        self._port, self._queue = port, queue
        self._link = self.item = None

    def take(self):
        """Wait for an item, which must be ready."""
        if self._link is None:
            self._link = Link(self._port)
            self._connection = connect(self._link.port)
            self._channel = self._connection.channel()
            self._channel.basic_qos(prefetch_count=1)
        self._subscription = self._channel.basic_consume(self._queue, self._receive)
        waited(lambda: self._connection.process_data_events(0.05) or self.item)
        return self.item

    def _receive(self, channel, method, properties, body):
        self.item, self._tag = int(body), method.delivery_tag

    def finish(self, ending):
        self.item = None
        if ending in ("ack", "reject"):
            self._channel.basic_cancel(self._subscription)
            (self._channel.basic_ack if ending == "ack" else self._channel.basic_reject)(self._tag)
            self._channel.queue_declare(
                self._queue, passive=True
            )  # these have no reply of their own
            return
        self._link.is_muted = ending == "lose_ack"
        if ending in ("lose_ack", "race"):
            self._channel.basic_ack(self._tag)
        self.disconnect(is_orderly=ending == "close")

    def disconnect(self, is_orderly=True):
        if self._link:
            if not is_orderly:
                self._link.cut()
            with suppress(pika.exceptions.AMQPConnectionError):
                self._connection.close()
            self._link.cut()
            self._link = None


def run_program(port, rng, length=16):
    """Return a run. Each event ends with the number of items that are ready after it.

    One consumer must see the items in order; two compete for them. At the end, they drain the queue.
    """
    with connect(port) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        queue = channel.queue_declare(f"jobs-{rng.getrandbits(64)}", durable=True).method.queue
        consumers = [Consumer(port, queue) for _ in range(rng.choice((1, 2, 2)))]
        unpublished, events, ready = list(ITEMS), [], 0

        def inspect():
            return channel.queue_declare(queue, passive=True).method

        while len(events) < length or ready or any(one.item for one in consumers):
            is_draining = len(events) >= length
            number, consumer = rng.choice(list(enumerate(consumers)))
            if unpublished and not is_draining and rng.random() < 0.3:
                event = ["publish", unpublished.pop(0)]
                channel.basic_publish("", queue, str(event[1]), mandatory=True)
            elif consumer.item:
                event = ["ack" if is_draining else rng.choice(ENDINGS), number]
                consumer.finish(event[0])
                waited(lambda: inspect().consumer_count == sum(bool(c.item) for c in consumers))
            elif ready:
                event = ["deliver", number, consumer.take()]
            else:
                length -= not unpublished
                continue
            ready = inspect().message_count
            events.append([*event, ready])
        for consumer in consumers:
            consumer.disconnect()
        channel.queue_delete(queue)
    return {"ordered": len(consumers) == 1, "events": events}


class DefaultConsumer:
    """Stays subscribed without a limit on the prefetch, and handles its deliveries as they came."""

    def __init__(self, connection, queue):
        self._channel = connection.channel()
        self._channel.basic_consume(queue, self._receive)
        self.prefetched = deque()
        self.item = None

    def _receive(self, channel, method, properties, body):
        self.prefetched.append((int(body), method.delivery_tag))

    def take(self):
        self.item, self._tag = self.prefetched.popleft()
        return self.item

    def finish(self, ending):
        self.item = None
        (self._channel.basic_ack if ending == "ack" else self._channel.basic_reject)(self._tag)


def run_default_program(port, rng):
    """Return a run in which no channel has confirms or a prefetch count. Prefetched items count as ready."""
    with connect(port) as connection:
        channel = connection.channel()
        queue = channel.queue_declare("", exclusive=True).method.queue
        consumers = [DefaultConsumer(connection, queue) for _ in range(rng.choice((1, 1, 2)))]
        unpublished, events, ready = list(ITEMS), [], 0

        def has_prefetched_all():
            connection.process_data_events(0.01)
            return sum(len(consumer.prefetched) for consumer in consumers) == ready

        while unpublished or ready or any(consumer.item for consumer in consumers):
            number, consumer = rng.choice(list(enumerate(consumers)))
            if unpublished and rng.random() < 0.4:
                event = ["publish", unpublished.pop(0)]
                channel.basic_publish("", queue, str(event[1]))
                ready += 1
            elif consumer.item:
                event = [rng.choice(("ack", "ack", "reject")), number]
                consumer.finish(event[0])
                ready += event[0] == "reject"
            elif consumer.prefetched:
                event = ["deliver", number, consumer.take()]
                ready -= 1
            else:
                continue
            waited(has_prefetched_all)
            events.append([*event, ready])
    return {"ordered": True, "prefetch": True, "consumers": len(consumers), "events": events}
