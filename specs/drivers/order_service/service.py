"""The service of order_service.dsm. It knows nothing of dsmc: its database, queue and bank are ports."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

ATTEMPTS = 2


@dataclass
class OrderService:
    """The API and the worker."""

    db: Any
    queue: Any
    bank: Any
    log: Callable[..., None]
    limit: int
    backoff_seconds: float = 1

    async def place_order(self, order: int, cents: int) -> str:
        """Store a new order, and queue its job."""
        if cents > self.limit:
            return "too_large"
        if not await self.db.insert_if_absent(order, {"cents": cents, "status": "pending"}):
            return "repeated"
        await self.queue.publish(order)
        return "accepted"

    async def settle(self, id: int) -> None:
        """Charge an order. Returning acknowledges the job; after an exception, it is delivered again."""
        await self.db.begin()
        try:
            order = await self.db.read_for_update(id)
            if order["status"] != "pending":
                await self.db.rollback()
                return
            is_paid = await self._charge({"order": id, "cents": order["cents"]})
            status = "paid" if is_paid else "declined"
            await self.db.write(id, order | {"status": status})
            await self.db.commit()
            self.log("settled", order=id, status=status)
        except BaseException:
            await self.db.rollback()
            raise

    async def _charge(self, bill: dict[str, int]) -> Any:
        for _ in range(ATTEMPTS - 1):
            try:
                return await self.bank.charge(bill)
            except TimeoutError:
                await asyncio.sleep(self.backoff_seconds)
        return await self.bank.charge(bill)
