"""A typed interface to the C runtime. No other package names a C function or handles a pointer.

Each class owns memory in C, and frees it on `close` or at the end of a `with` block. Every method
that allocates raises `MemoryError` when C runs out of memory. Members with a leading underscore are
shared within this package only.

Terms:

- A *handle* is the address of an object in C, or 0 once that is freed. It is unrelated to the handles
  that stand for wide integers in `search.handles`.
- A *word* has 64 bits.
- A *key* is the word by which a search identifies a stored state.
- A *level* holds the states at one distance from the initial states. The last one is the *frontier*.
- A *time slice* is one call of a long computation, which the next call continues.

C returns several values by filling arrays that the caller provides, such as `(U64 * count)()`.
"""

from dsmc.search.native.binding.graph import (
    FairComponents,
    Graph,
    PendingSubgraph,
    QuiescenceCheck,
    Target,
)
from dsmc.search.native.binding.library import WORD_BYTES
from dsmc.search.native.binding.partition import Partition
from dsmc.search.native.binding.search import (
    Counts,
    Decision,
    Event,
    Extent,
    HitKind,
    Search,
)
from dsmc.search.native.binding.walk import HashSet, Walk, WalkCounts

__all__ = [
    "WORD_BYTES",
    "Counts",
    "Decision",
    "Event",
    "Extent",
    "FairComponents",
    "Graph",
    "HashSet",
    "HitKind",
    "Partition",
    "PendingSubgraph",
    "QuiescenceCheck",
    "Search",
    "Target",
    "Walk",
    "WalkCounts",
]
