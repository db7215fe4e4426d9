"""What a solver has answered about the steps of a system, for searches of it under other limits."""

from __future__ import annotations

from dsmc.base.work import add_work, measure_work
from dsmc.checker.cache.store import Store


class KeptProofs:
    """Answers by what they are about: see `reduce.proofs.Proofs`.

    Recalled answers count as the work that it took to find them. So the cache saves time, but does
    not change the search plan.
    """

    def __init__(self, store: Store) -> None:
        self._store = store
        #: The meter's reading when each missing entry was asked for.
        self._missed: dict[str, float] = {}

    def get(self, *about: object) -> list[int] | None:
        """The answers, in the order of the questions; None if they are not known."""
        key = self._key(about)
        match self._store.get(key):
            case {"answers": list(answers), "work": float(work)}:
                add_work(work)
                return answers
        self._missed[key] = measure_work()
        return None

    def put(self, answers: list[int], *about: object) -> None:
        """Keep answers."""
        key, now = self._key(about), measure_work()
        self._store.put(key, {"answers": answers, "work": now - self._missed.pop(key, now)})

    def _key(self, about: tuple[object, ...]) -> str:
        from dsmc.checker.cache.key import key_of

        return key_of("the order of steps", *about)
