"""`dsmc check --watch`. Start reading at `loop.py`."""
