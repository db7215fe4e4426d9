"""The worker hands an audit record to its background task, and waits for it."""

import asyncio

import dsmc


class Worker:
    def __init__(self, node):
        self.db, self.audit, self.task = node.stub("db", is_async=True), asyncio.Queue(), None

    async def write_audit(self):
        while True:
            (await self.audit.get()).set_result(None)

    async def deliver(self, amount):
        self.task = self.task or asyncio.create_task(self.write_audit())
        await self.db.write(1, await self.db.read(1) + amount)
        self.audit.put_nowait(written := asyncio.Future())
        await written


dsmc.check_code("tally.dsm", {"Worker": Worker}, compare=["operations"], runs=3)
print("passes")
