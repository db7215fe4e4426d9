"""Partial-order reduction by property-guided stubborn sets (docs/design/partial-order.md)."""
