/* Decision diagrams: sets of states, and the transitions between them. See docs/design/diagrams.md.
 *
 * A state is a number, its *value*, for each *level*. The levels have an order, and a level's position in it is
 * its *place*, counted from the top. Only Python knows what the values mean.
 *
 * Data: a *node* has a depth, and edges with ascending labels. Equal nodes are stored once, so two sets are
 * equal if their numbers are. The node EMPTY has no path, and every path ends in END.
 *
 * - A *set* has a node at depth 2p for each place p. The labels along a path are the values of one state.
 * - A *relation* tests the value at place p at depth 2p, and updates it at depth 2p + 1. The label EXACT | v
 *   means the value v. Any other label is the number of a test or an update that Python has defined. The label
 *   ANY accepts or keeps every value, and so does a depth that a path skips.
 *
 * Correctness: an operation can end early in two ways. After a *pause*, it returns a part of its result, which
 * is never cached. After a *failure*, control jumps out of the runtime, and the diagrams can only be closed.
 * Arrays move when they grow, so no pointer into one is kept across a call.
 */
#ifndef DSMC_DIAGRAMS_H
#define DSMC_DIAGRAMS_H

#include "storage/containers.h"

typedef u32 node;

enum { EMPTY, END };
#define ANY 0u
#define EXACT (1u << 31)
/* The result of an update with a range error. */
#define NO_VALUE (EXACT - 1)
/* The value of a level that a partial state lacks. */
#define UNKNOWN 0xffffffffu

/* A node is one word with its depth and width, followed by a word for each edge. */
#define PAIR(high, low) ((u64)(high) << 32 | (u32)(low))
#define LABEL(edge) ((u32)((edge) >> 32))
#define CHILD(edge) ((u32)(edge))
#define DEPTH(d, n) LABEL((d)->nodes.items[n])
#define WIDTH(d, n) CHILD((d)->nodes.items[n])
#define EDGE(d, n, i) ((d)->nodes.items[(n) + 1 + (i)])
/* The same for a relation, which has the one edge ANY at a depth that it skips. */
#define WIDTH_AT(d, n, depth) (DEPTH(d, n) == (depth) ? WIDTH(d, n) : 1)
#define EDGE_AT(d, n, depth, i) (DEPTH(d, n) == (depth) ? EDGE(d, n, i) : PAIR(ANY, n))
#define STACK(d, i) ((d)->stack.items[i])

/* What the runtime and Python both read and write. `binding/diagrams.py` has the same fields. */
typedef struct mailbox {
	u64 work;            /* counted, so that it is the same in every run */
	u64 work_limit;      /* an operation pauses once `work` reaches this */
	u64 node_limit;      /* or once the nodes take this many words, so that garbage can be collected */
	u64 is_paused;
	u64 has_range_error; /* whether a step from a state of a set has one */
	u64 message_words;
	const u32 *message;  /* Python's new definitions, which `read_mail` takes */
	u32 *state;          /* the partial state on which Python is asked to run a step, by level */
} mailbox;

/* Python returns its answer plus one, and 0 after an exception. */
enum request { RUN_STEP, COMPUTE_VIEW, COMPUTE_UPDATE, POLL, REQUIRE_MEGABYTES };
typedef u32 (*responder)(u32 request, u32 first, u32 second);

/* The operations whose results are cached. Some add a number to their code, from OPERATION_BITS on. */
enum operation {
	UNION = 1, DIFFERENCE, INTERSECTION, PROJECTION, SELECTION, FEW_STATES, IMAGE, RESTING,
	SATURATED, SATURATED_BELOW, VERIFIED, LEARNT, ANCESTORS, ANCESTORS_BELOW,
	OPERATION_BITS = 5
};
#define PREIMAGE (1u << 31) /* plus a relation */

typedef struct cached {
	u32 operation, first, second, result;
} cached;

/* Some steps or conditions that read the same levels, and so share one projection of the states. */
typedef struct step_group {
	list steps;
	list reads;      /* the levels that they are known to read */
	u32 channel;     /* the level without whose messages they are all disabled, or UNKNOWN */
	u32 is_condition;
	node projection; /* a chain with a node for each of the `reads` */
	key_map covered; /* from a value of the highest read to the rest of the states that are learnt */
} step_group;

/* What happens at one place. */
typedef struct place {
	u32 level;
	node relation;   /* the transitions that fire here */
	list groups;     /* those whose highest read is here */
	u32 visits;      /* how often saturation could have learnt here */
	u32 vain_visits; /* how often it has lately tried, and found nothing new */
} place;

/* The nodes of a saved set at one level. Edges lead to positions in the next layer. */
typedef struct layer {
	u32 level;
	list ends; /* for each node, the position after its last edge */
	list edges;
} layer;

typedef struct diagrams {
	mailbox *mail;
	responder respond;
	jump_buffer failure;
	u64 next_poll;

	/* nodes.c */
	list nodes;
	u64 *unique; /* a hash table of PAIR(hash, node) */
	u64 unique_capacity, node_count;
	cached *cache;
	u64 cache_capacity, cache_writes;
	list stack;     /* the edges of the nodes that are being built, and other temporary words */
	list old_nodes; /* during a collection */

	/* relations.c */
	u32 level_count;
	place *places;
	list place_of;            /* by level */
	list views, updates;      /* for each function, a row with its results so far plus one, by value */
	list tests, test_starts;  /* each test is some PAIR(view, result) */
	list transitions;         /* each is PAIR(tag, parts), then a level and PAIR(test, update) for each part */
	u64 installed_words;      /* the start of the transitions that no place has yet */
	key_map restriction_rows; /* from a relation to a row with its restrictions plus one, by value */
	list restrictions;
	node last_restricted;
	list *last_restrictions;
	u64 news; /* counts the transitions and the reads of groups that were learnt */

	/* learning.c */
	list groups;
	list questions;    /* PAIR(level, view) */
	key_map branches;  /* from PAIR(question, answer), or PAIR(0, step), to the next question */
	u32 missing_level; /* the level that a step has needed and the partial state lacks, or UNKNOWN */
	u32 learning_place;
	u32 is_learning, pass;

	/* backward.c */
	list chosen_relations; /* by place */

	/* saved_sets.c */
	layer *layers;
	u32 layer_count;
	layer spare[2];
	key_map positions;
} diagrams;

/* nodes.c */
void fail_diagrams(diagrams *d);
u32 ask_python(diagrams *d, u32 request, u32 first, u32 second);
void count_work(diagrams *d, u64 work);
void append_word(diagrams *d, list *words, u64 word);
void extend_to(diagrams *d, list *words, u64 count);
u64 *find_or_insert(diagrams *d, key_map *map, u64 key);
void sort_ascending(u64 *words, u64 count);
u64 find_label(const u64 *edges, u64 count, u32 label);
u64 hash_edges(u64 seed, const u64 *edges, u64 count);
int are_same_edges(const u64 *first, const u64 *second, u64 count);
node finish_node(diagrams *d, u32 depth, u64 base);
node make_chain_node(diagrams *d, u32 depth, u32 label, node child);
node find_child(diagrams *d, node parent, u32 label);
int recall(diagrams *d, u32 operation, u32 first, u32 second, node *result);
node remember(diagrams *d, u32 operation, u32 first, u32 second, node result);
node remember_if_complete(diagrams *d, u32 operation, u32 first, u32 second, node result);
void collect_garbage(diagrams *d, node *roots, u32 count);

#define PUSH_EDGE(d, label, child) \
	do { node pushed = (child); if (pushed) append_word(d, &(d)->stack, PAIR(label, pushed)); } while (0)

/* sets.c */
node unite(diagrams *d, node a, node b);
node subtract(diagrams *d, node a, node b);
node intersect(diagrams *d, node a, node b);
node project(diagrams *d, node set, node onto);

/* relations.c */
void free_rows(list *rows);
u32 compute_view(diagrams *d, u32 view, u32 value);
u32 compute_update(diagrams *d, u32 update, u32 value);
u32 take_update(diagrams *d, u32 update, u32 value);
node restrict_relation(diagrams *d, node relation, u32 depth, u32 value);
void install_new_transitions(diagrams *d, u32 lowest_place);
void forget_relations(diagrams *d);
node unite_tagged(diagrams *d, u32 tag);
void choose_relations(diagrams *d, u32 classes);
node compute_image(diagrams *d, node set, node relation);

/* learning.c */
void read_mail(diagrams *d);
void place_groups(diagrams *d);
void forget_steps(diagrams *d);
void learn_steps(diagrams *d, u32 p, u32 value, node below);
void learn_condition(diagrams *d, u32 group, node set);

/* saturation.c, backward.c */
node find_reachable(diagrams *d, node set, int learns);
node find_resting(diagrams *d, node set, u32 classes);
node find_ancestors(diagrams *d, node all, node goal, u32 classes);

/* saved_sets.c, annealing.c */
void free_layers(diagrams *d);
void save_set(diagrams *d, node set);
node load_set(diagrams *d);
double count_saved_states(diagrams *d);
u64 count_saved_edges(const diagrams *d);
void sift_saved_set(diagrams *d);
void anneal_order(diagrams *d, u32 *order, u32 level_count, const u32 *spans, u32 span_count,
                  const u32 *temperatures, u32 sweeps, u64 seed);

#endif
