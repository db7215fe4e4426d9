/* The sizes at which the runtime starts threads, grows a table or changes its method.
 *
 * They affect only speed and memory. Tests lower each with `-DNAME=VALUE`, so that a search of 50 states
 * runs the same code as one of millions. A new one needs a value in `tests/support/miniature.py`.
 */
#ifndef DSMC_THRESHOLDS_H
#define DSMC_THRESHOLDS_H

/* ---- Threads */

#ifndef UNIT_STATES
#define UNIT_STATES 256 /* states that a worker takes at once */
#endif
#ifndef MIN_PARALLEL_STATES
#define MIN_PARALLEL_STATES 4096 /* states from which a level is expanded by several threads */
#endif
#ifndef GRAPH_SHARE_NODES
#define GRAPH_SHARE_NODES 512 /* nodes of a liveness graph that each thread expands in one round */
#endif

/* ---- Successors */

#ifndef BATCH_STATES
#define BATCH_STATES 1024 /* successors that are collected before their memory is used again */
#endif
#ifndef MAX_BUFFERED_STATES
#define MAX_BUFFERED_STATES (16 * BATCH_STATES) /* successors of one state that are stored before its expansion ends */
#endif
#ifndef KEY_GROUP_SIZE
#define KEY_GROUP_SIZE 64 /* successors whose keys are computed together; at most the bits of a word */
#endif
#ifndef PROBE_WINDOW
#define PROBE_WINDOW 32 /* successors whose lines in the visited set are being prefetched */
#endif
#ifndef PREFETCH_DISTANCE
#define PREFETCH_DISTANCE 8 /* how far ahead states and nodes are prefetched; at least 1 */
#endif
#ifndef FIRST_CHOICES
#define FIRST_CHOICES 64 /* choices in one step for which a worker has room at first */
#endif

/* ---- Tables */

#ifndef FIRST_STATES
#define FIRST_STATES (1 << 12) /* states for which the visited set has room at first */
#endif
#ifndef FIRST_NODES
#define FIRST_NODES (1 << 10) /* the same for the nodes of tree compression */
#endif
#ifndef SHARD_BITS
#define SHARD_BITS 4 /* bits of a hash that select a shard of a table */
#endif
#ifndef EXTRA_LINES
#define EXTRA_LINES 8 /* cache lines that each shard has beyond its expected need */
#endif
#ifndef SMALL_TABLE
#define SMALL_TABLE (1 << 11) /* lines of a shard below which it grows fourfold */
#endif
#ifndef LARGE_TABLE
#define LARGE_TABLE (1 << 16) /* lines from which it grows by a quarter, instead of doubling; at least 4 */
#endif
#ifndef MIN_POPULATED_KEYS
#define MIN_POPULATED_KEYS (1u << 16) /* expected entries from which a table gets its pages at once */
#endif
#ifndef NODE_CACHE_BITS
#define NODE_CACHE_BITS 13 /* bits of an index into a worker's cache of nodes */
#endif
#ifndef SENT_CACHE_WORDS
#define SENT_CACHE_WORDS (1u << 16) /* words in a thread's cache of the states that it sent to other machines */
#endif

/* ---- Memory */

#ifndef CHUNK_BYTES
#define CHUNK_BYTES (1u << 18) /* bytes that are allocated at once for boxes */
#endif
#ifndef COMMIT_WORDS
#define COMMIT_WORDS (1u << 17) /* words of a reserved list that are committed ahead */
#endif
#ifndef SPILL_PAGE_WORDS
#define SPILL_PAGE_WORDS (1u << 13) /* words that are spilled to a file at once; whole pages of the system */
#endif
#ifndef SPILL_BLOCK_WORDS
#define SPILL_BLOCK_WORDS (16 * SPILL_PAGE_WORDS) /* words of that file whose memory is released at once */
#endif

/* ---- Liveness graphs */

#ifndef FIRST_EDGES_PER_NODE
#define FIRST_EDGES_PER_NODE 4 /* steps for each state for which a graph has room at first */
#endif
#ifndef NODE_GROUP_SIZE
#define NODE_GROUP_SIZE 16 /* nodes that are expanded before the first of their successors is looked up */
#endif
#ifndef MAX_SCANNED_EDGES
#define MAX_SCANNED_EDGES 16 /* steps from one state that are searched linearly for duplicates */
#endif
#ifndef EXTRA_ROOTS
#define EXTRA_ROOTS 16 /* roots that a pending subgraph may have beyond half of all states */
#endif
#ifndef LABEL_CACHE_SIZE
#define LABEL_CACHE_SIZE 256 /* entries in the cache of fairness labels */
#endif
#ifndef JOB_POLL_STEPS
#define JOB_POLL_STEPS 64 /* pieces of a liveness job between two checks of the time limit */
#endif

/* ---- Observers and zones */

#ifndef FIRST_ANSWER_SLOTS
#define FIRST_ANSWER_SLOTS 256 /* answers of observers for which a table has room at first */
#endif
#ifndef MAX_LOCAL_ANSWERS
#define MAX_LOCAL_ANSWERS (1u << 16) /* answers that a thread keeps beside the shared ones */
#endif
#ifndef COVER_POLL
#define COVER_POLL 256 /* states that are tested for subsumption between two checks of the time limit */
#endif

/* ---- Random runs */

#ifndef FIRST_PATH_SLOTS
#define FIRST_PATH_SLOTS 256 /* entries that the table of a run's states has at first */
#endif
#ifndef WALK_POLL_SUCCESSORS
#define WALK_POLL_SUCCESSORS (1u << 16) /* successors of one state after which the time limit is checked */
#endif

#endif
