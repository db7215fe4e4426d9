"""Finds out what a guarantee that holds has excused in this spec.

Many definitions are lenient on purpose. `atomicity(k)` holds if one shard commits and another never
decides, because no two decisions differ. Its declaration therefore lists a *stricter reading*,
`no_blocking(k)`. If that is violated, the result gets an `Excuse`, which names the line to write.

`search` checks a reading in a system of its own, after all verdicts are known. So no verdict or state count
depends on it, and the exit code only with `--strict`. `review` chooses the readings,
and merges them with warnings that say the same.
"""
