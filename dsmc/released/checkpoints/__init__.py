"""Reads the checkpoints of formats 1 to 3, which identify their work by hashes of generated text.

No version writes these formats any more, so nothing here grows with a release.
"""
