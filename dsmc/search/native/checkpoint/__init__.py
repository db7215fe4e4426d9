"""Checkpoints of a breadth-first search in C, from which another process can resume it.

Four files of 64-bit words are only ever appended to: the states in order, the start of each level, the
nodes of the compressed states, and the queries to observers. A fifth holds the searched system. The
manifest, `checkpoint.json`, gives the valid length and SHA-256 of each, and identifies the search. It is
replaced atomically once that data is on disk. So a process that is killed at any moment leaves a valid
checkpoint, and damage is detected.
"""

from dsmc.base.aliases import forward

# The names of `dsmc.backends.c.checkpoint` in earlier releases.
__getattr__ = forward(
    __name__,
    f"{__name__}.manifest",
    "MANIFEST",
    "dump_milestones",
    "load_milestones",
    "read_manifest",
    "read_sealed",
    "write_sealed",
    **dict.fromkeys(("make_error", "report_damage", "report_mismatch"), f"{__name__}.errors"),
    **dict.fromkeys(("Folder", "has_foreign_files"), f"{__name__}.folder"),
    **dict.fromkeys(("hash_package", "hash_text"), f"{__name__}.identity"),
)
