"""Small concurrent programs for a database.

A program is written `ROWS | CLIENT | CLIENT`, as in `0=0 1=0 | rc, read 0, write 1 2, commit | delete 0`.
A statement is an operation of `Database` with its arguments, and `rc`, `si` and `ser` begin a transaction.
After an error, a client skips the rest of its transaction.
"""

KEYS = VALUES = range(3)
LEVELS = ("rc", "si", "ser")
ENDS = ("commit", "rollback")
#: The arguments of each operation: a key, a value, or any number of keys.
ARGUMENTS = {
    "read": "k",
    "scan": "*",
    "read_for_update": "k",
    "read_for_share": "k",
    "claim": "v*",
    "write": "kv",
    "update": "kv",
    "update_if": "kvv",
    "insert": "kv",
    "insert_if_absent": "kv",
    "delete": "k",
}

#: Situations that random programs seldom reach.
AIMED = {
    "skew through a skipped insert": "0=0 | ser, insert_if_absent 0 1, insert 1 1, commit"
    " | ser, read 1, delete 0, commit",
    "skew through a delete and an insert": "0=0 | ser, read 0, insert 0 1, commit | ser, delete 0, commit",
    "write skew": "0=0 1=0 | ser, read 0, update 1 1, commit | ser, read 1, update 0 1, commit",
    "check, then insert": " | ser, scan 0 1, insert 0 1, commit | ser, scan 0 1, insert 0 2, commit",
    "separate keys": "2=0 | ser, read 0, write 0 1, commit | ser, read 1, write 1 1, commit",
    "separate rows": "0=0 1=0 | ser, read 0, write 0 1, commit | ser, read 1, write 1 1, commit",
    "read-only anomaly": "0=0 1=0 | ser, update 1 1, commit | ser, read 1, update 0 2, commit"
    " | ser, scan 0 1, commit",
    "chain of conflicts": "0=0 1=0 2=0 | ser, update 1 1, commit | ser, read 1, update 0 2, commit"
    " | ser, read 0, update 2 1, commit",
    "replaced row, update": "0=0 | rc, delete 0, insert 0 1, commit | update 0 2",
    "replaced row, lock": "0=0 | rc, delete 0, insert 0 1, commit | rc, read_for_update 0, commit",
    "upsert after a delete": "0=0 | si, read 0, write 0 1, commit | delete 0",
    "one key twice": "0=0 | si, read 0, insert 0 1, scan 0, update 0 2, commit | delete 0",
    "stale row that is locked": "0=0 | si, read 0, claim 0 0, commit | update 0 0, rc, delete 0, commit",
    "failed comparison keeps its lock": "0=0 | rc, update 0 1, commit | rc, update_if 0 0 2, commit"
    " | read 0, claim 1 0",
    "opposite order": "0=0 1=0 | rc, update 0 1, update 1 1, commit | rc, update 1 2, update 0 2, commit",
    "victim without locks": "0=0 1=0 | rc, update 0 1, update 1 1, commit | update 0 2"
    " | rc, update 1 2, update 0 0, commit",
    "lock upgrade": "0=0 | rc, read_for_share 0, rollback | rc, read_for_update 0, rollback"
    " | rc, read_for_share 0, update 0 1, commit",
    "look for a commit": " | rc, insert 0 1, commit, read 0, read 0",
    "look for an update": "0=0 | rc, read_for_update 0, commit | update 0 1, read 0, read 0",
}


def parse_program(text):
    """Return the initial rows, and the statements of each client."""
    rows, *clients = text.split("|")
    pairs = [[int(number) for number in row.split("=")] for row in rows.split()]
    return pairs, [[statement.strip() for statement in client.split(",")] for client in clients]


def parse_statement(statement):
    """Return the name of the operation and its arguments, of which a set of keys is one."""
    name, *words = statement.split()
    numbers, kinds = [int(word) for word in words], ARGUMENTS.get(name, "")
    if kinds.endswith("*"):
        numbers[len(kinds) - 1 :] = [frozenset(numbers[len(kinds) - 1 :])]
    return name, numbers


def generate_program(rng, levels=(*LEVELS, None), names=tuple(ARGUMENTS)):
    """Return a program whose clients mostly share a level. At the level None, each statement commits."""
    keys = KEYS[: rng.choice([1, 2, 2, 3, 3])]
    draw = {
        "k": lambda: [rng.choice(keys)],
        "v": lambda: [rng.choice([0, *VALUES])],
        "*": lambda: sorted(rng.sample(keys, rng.randint(1, len(keys)))),
    }
    usual = rng.choice([level for level in levels if level])

    def generate_transaction(length):
        level = usual if rng.random() < 0.75 else rng.choice(levels)
        body = [
            " ".join([name, *(str(number) for kind in ARGUMENTS[name] for number in draw[kind]())])
            for name in rng.choices(names, k=length)
        ]
        return [level, *body, "rollback" if rng.random() < 0.1 else "commit"] if level else body

    clients = [generate_transaction(rng.randint(1, 4)) for _ in range(rng.choice([2, 3]))]
    for client in clients:
        if rng.random() < 0.25:
            client += generate_transaction(1)
    rows = " ".join(f"{key}=0" for key in keys if rng.random() < 0.7)
    return " | ".join([rows, *map(", ".join, clients)])


class Script:
    """The statements that a client has yet to run."""

    def __init__(self, statements):
        self.remaining = list(statements)
        self._is_in_transaction = False

    def take(self):
        statement = self.remaining.pop(0)
        if statement in (*LEVELS, *ENDS):
            self._is_in_transaction = statement in LEVELS
        return statement

    def skip_transaction(self):
        while self._is_in_transaction:
            self.take()
