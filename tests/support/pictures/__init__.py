"""Compares what an SVG diagram says with the run that it shows. It shares no code with `dsmc.traces`."""
