"""The observers that check guarantees on the histories of a spec, event by event."""
