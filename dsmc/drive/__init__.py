"""Tests from a spec: passing runs that cover its code and faults, and a driver that replays them."""
