"""What exists only for the programs, specs and stored data of earlier releases.

The modules are old functions, as wrappers of their successors. dsmc itself uses only the two packages:
`checkpoints` reads the earlier formats, and `saga_starts` serves a saga that does not record `begin`.
"""
