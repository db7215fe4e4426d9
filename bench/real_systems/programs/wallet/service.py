"""A wallet: transfers with a transactional outbox, its relay, and an idempotent fraud monitor."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from typing import Any

MAX_TRANSFER = 5_000_000
ALERT_ABOVE = 3_000_000
FEE_BPS = 125
MIN_FEE = 50
ATTEMPTS = 2


class StoreError(Exception):
    pass


class TransientError(StoreError):
    """A deadlock, a serialization failure or a lost connection: the work may be tried again."""


class RefusedError(Exception):
    pass


@dataclass(frozen=True)
class Transfer:
    id: int
    source: int
    target: int
    cents: int


@contextlib.asynccontextmanager
async def transaction(store: Any) -> AsyncIterator[None]:
    await store.begin()
    try:
        yield
    except BaseException:
        await store.rollback()
        raise
    await store.commit()


def fee_for(cents: int) -> int:
    return max(MIN_FEE, (cents * FEE_BPS + 5000) // 10000)


class TransferApi:
    def __init__(self, store: Any, log: Callable[..., None]) -> None:
        self.store, self.log = store, log

    async def transfer(self, request: Transfer) -> str:
        if request.source == request.target or not 0 < request.cents <= MAX_TRANSFER:
            return "invalid"
        for attempt in range(ATTEMPTS):
            try:
                return await self._book(request)
            except RefusedError as refusal:
                return str(refusal)
            except TransientError:
                await asyncio.sleep(0.001 * attempt)
        return "unavailable"

    async def _book(self, request: Transfer) -> str:
        fee = fee_for(request.cents)
        async with transaction(self.store):
            if not await self.store.add_transfer(request):
                earlier = await self.store.get_transfer(request.id)
                return "replayed" if earlier == request else "conflict"
            balances = {}
            for account in sorted((request.source, request.target)):
                balances[account] = await self.store.lock_account(account)
            if None in balances.values():
                raise RefusedError("no_account")
            if balances[request.source] < request.cents + fee:
                raise RefusedError("insufficient")
            await self.store.set_balance(
                request.source, balances[request.source] - request.cents - fee
            )
            await self.store.set_balance(request.target, balances[request.target] + request.cents)
            await self.store.add_to_outbox(request.id)
        self.log("booked", id=request.id, fee=fee)
        return "done"


class Relay:
    def __init__(self, store: Any, broker: Any) -> None:
        self.store, self.broker = store, broker

    async def forward_one(self) -> None:
        async with transaction(self.store):
            transfer_id = await self.store.claim_unsent()
            if transfer_id is None:
                return
            transfer = await self.store.get_transfer(transfer_id)
            await self.broker.publish(transfer)
            await self.store.mark_sent(transfer_id)


class Monitor:
    def __init__(self, store: Any, log: Callable[..., None]) -> None:
        self.store, self.log = store, log
        self.recent: set[int] = set()  # saves a round trip for a redelivery

    async def handle(self, transfer: Transfer) -> None:
        if transfer.id in self.recent:
            return
        async with transaction(self.store):
            if not await self.store.remember(transfer.id):
                return
            before = await self.store.lock_total(transfer.source) or 0
            total = before + transfer.cents
            await self.store.set_total(transfer.source, total)
        self.recent.add(transfer.id)
        if before <= ALERT_ABOVE < total:
            self.log("flagged", account=transfer.source, total=total)
