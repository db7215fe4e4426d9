"""A service for asyncio with an outbox, its adapter, and bugs to plant in it."""
