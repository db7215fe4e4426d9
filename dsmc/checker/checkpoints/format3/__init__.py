"""Reads the checkpoints of format 3, which the three releases of 0.3.0.dev0 wrote.

This format stores no system, only hashes of the generated C and of the lowered system. So its states and
results can be used only if the present code builds exactly that system again. The check then uses the
library of the release (`library/`) and its reductions (`Generation`). Once resumed states are saved
again, they have format 4.

`work` is the entry point. No version writes this format any more, so nothing here grows with a release.
"""
