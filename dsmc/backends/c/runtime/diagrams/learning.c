/* Learns the transitions of steps, by having Python run them on the states that are reached.
 *
 * Python reports the questions that a run has asked of the state, in order. The next question depends only on
 * the earlier answers, so all runs of one step form a decision tree. A state whose answers lead to a leaf needs
 * no run, because its transitions are known.
 *
 * Example: a handler asks whether its message is in flight, and then reads `phase`. With three phases, four runs
 * cover every state.
 *
 * A step is run on the *projection* of the states to the levels that its group is known to read. If it needs
 * another, that level is added, and the group starts again.
 */
#include "diagrams/diagrams.h"

#define LEAF 0xffffffffu
/* A smaller set is covered state by state, which is faster than splitting it. */
#define FEW 100
#define GROUP(d, number) ((step_group *)(address)(d)->groups.items[number])

/* ---- Python's definitions. `binding/diagrams.py` describes their words. */

enum definition { NEW_TEST, NEW_GROUP, NEW_STEP, NEW_RUN, NEW_TRANSITION };

static const u32 *read_test(diagrams *d, const u32 *word)
{
	extend_to(d, &d->test_starts, 1);
	for (u32 count = *word++; count--; word += 2)
		append_word(d, &d->tests, PAIR(word[0], word[1]));
	append_word(d, &d->test_starts, d->tests.count);
	return word;
}

static const u32 *read_group(diagrams *d, const u32 *word)
{
	extend_to(d, &d->groups, d->groups.count + 1);
	step_group *group = allocate_zeroed(1, sizeof(step_group));
	if (!group)
		fail_diagrams(d);
	d->groups.items[d->groups.count - 1] = (u64)(address)group;

	group->is_condition = *word++;
	group->channel = *word++;
	for (u32 count = *word++; count--;)
		append_word(d, &group->reads, *word++);
	return word;
}

/* Add a path to the decision tree of a step. */
static const u32 *read_run(diagrams *d, const u32 *word)
{
	extend_to(d, &d->questions, 1);
	u64 branch = PAIR(0, *word++);
	for (u32 count = *word++; count--; word += 3) {
		u64 question = look_up_key(&d->branches, branch);
		if (!question) {
			question = d->questions.count;
			append_word(d, &d->questions, PAIR(word[0], word[1]));
			*find_or_insert(d, &d->branches, branch) = question;
		}
		branch = PAIR(question, word[2]);
	}
	*find_or_insert(d, &d->branches, branch) = LEAF;
	return word;
}

static const u32 *read_transition(diagrams *d, const u32 *word)
{
	append_word(d, &d->transitions, PAIR(word[0], word[1]));
	u32 parts = word[1];
	for (word += 2; parts--; word += 3) {
		append_word(d, &d->transitions, word[0]);
		append_word(d, &d->transitions, PAIR(word[1], word[2]));
	}
	return word;
}

/* Take the definitions that Python has left in the mailbox. This calls no Python, which would replace them. */
void read_mail(diagrams *d)
{
	const u32 *word = d->mail->message;
	u64 count = d->mail->message_words;
	d->mail->message_words = 0;
	for (const u32 *end = count ? word + count : word; word < end;) {
		switch (*word++) {
		case NEW_TEST:
			word = read_test(d, word);
			break;
		case NEW_GROUP:
			word = read_group(d, word);
			break;
		case NEW_STEP:
			append_word(d, &GROUP(d, word[0])->steps, word[1]);
			word += 2;
			break;
		case NEW_RUN:
			word = read_run(d, word);
			break;
		default:
			word = read_transition(d, word);
		}
	}
}

/* ---- Covering a set of partial states */

static int must_stop_covering(const diagrams *d)
{
	return d->mail->is_paused || d->missing_level != UNKNOWN;
}

static u32 follow_branch(const diagrams *d, u32 question, u32 answer)
{
	return (u32)look_up_key(&d->branches, PAIR(question, answer));
}

/* Have Python run a step on the mailbox's state, unless its tree has a leaf for that. */
static void cover_state(diagrams *d, u32 step)
{
	u32 question = follow_branch(d, 0, step);
	while (question && question != LEAF) {
		u64 asked = d->questions.items[question];
		u32 value = d->mail->state[LABEL(asked)];
		if (value == UNKNOWN) {
			d->missing_level = LABEL(asked);
			return;
		}
		question = follow_branch(d, question, compute_view(d, CHILD(asked), value));
		d->mail->work++;
	}
	if (question == LEAF)
		return;

	u32 level = ask_python(d, RUN_STEP, step, 0);
	if (level != NO_VALUE)
		d->missing_level = level;
	install_new_transitions(d, d->learning_place);
	count_work(d, 1);
}

/* Cover each state of a set, or only its first. */
static void cover_states(diagrams *d, u32 step, node set, int is_first_enough)
{
	if (set == END) {
		cover_state(d, step);
		return;
	}
	u32 level = d->places[DEPTH(d, set) / 2].level;
	u32 width = is_first_enough ? 1 : WIDTH(d, set);
	for (u32 i = 0; i < width && !must_stop_covering(d); i++) {
		d->mail->state[level] = LABEL(EDGE(d, set, i));
		cover_states(d, step, CHILD(EDGE(d, set, i)), is_first_enough);
	}
	d->mail->state[level] = UNKNOWN;
}

/* Return the number of states in a set, or at least FEW. */
static u32 count_few_states(diagrams *d, node set)
{
	if (set == END)
		return 1;
	u32 count;
	if (recall(d, FEW_STATES, set, 0, &count))
		return count;

	count = 0;
	for (u32 i = 0; i < WIDTH(d, set) && count < FEW; i++)
		count += count_few_states(d, CHILD(EDGE(d, set, i)));
	return remember(d, FEW_STATES, set, 0, count);
}

/* Return the states of a set in which a view has a result. The node `key` only serves to cache that: it has
 * the depth of the view's level, and an edge for the view and for the result. */
static node select_by_view(diagrams *d, node set, node key)
{
	node result;
	if (recall(d, SELECTION, set, key, &result))
		return result;

	u32 view = LABEL(EDGE(d, key, 0));
	u32 wanted = LABEL(EDGE(d, key, 1));
	u64 base = d->stack.count;
	for (u32 i = 0; i < WIDTH(d, set); i++) {
		u64 edge = EDGE(d, set, i);
		if (DEPTH(d, set) < DEPTH(d, key))
			PUSH_EDGE(d, LABEL(edge), select_by_view(d, CHILD(edge), key));
		else if (compute_view(d, view, LABEL(edge)) == wanted)
			append_word(d, &d->stack, edge);
	}
	d->mail->work += WIDTH(d, set) / 4;
	return remember(d, SELECTION, set, key, finish_node(d, DEPTH(d, set), base));
}

static node make_view_key(diagrams *d, u32 depth, u32 view, u32 result)
{
	u64 base = d->stack.count;
	PUSH_EDGE(d, view, END);
	PUSH_EDGE(d, result, END);
	return finish_node(d, depth, base);
}

static int has_depth(const diagrams *d, node set, u32 depth)
{
	while (DEPTH(d, set) < depth)
		set = CHILD(EDGE(d, set, 0));
	return DEPTH(d, set) == depth;
}

/* Extend the tree of a step below one branch, until it has a leaf for each state of a set. */
static void cover_set(diagrams *d, u32 step, u32 parent, u32 answer, node set)
{
	if (must_stop_covering(d) || follow_branch(d, parent, answer) == LEAF)
		return;
	if (count_few_states(d, set) < FEW) {
		cover_states(d, step, set, 0);
		return;
	}
	if (!follow_branch(d, parent, answer))
		cover_states(d, step, set, 1);
	u32 question = follow_branch(d, parent, answer);
	if (question == LEAF || must_stop_covering(d))
		return;

	u32 level = LABEL(d->questions.items[question]);
	u32 view = CHILD(d->questions.items[question]);
	u32 depth = 2 * (u32)d->place_of.items[level];
	if (!has_depth(d, set, depth)) {
		d->missing_level = level;
		return;
	}

	/* Split the set by the answers that its states give. */
	node values = project(d, set, make_chain_node(d, depth, 0, END));
	u64 base = d->stack.count;
	for (u32 i = 0; i < WIDTH(d, values); i++)
		append_word(d, &d->stack, compute_view(d, view, LABEL(EDGE(d, values, i))));
	u64 end = d->stack.count;
	sort_ascending(d->stack.items + base, end - base);
	count_work(d, end - base);

	int has_one_answer = STACK(d, base) == STACK(d, end - 1);
	for (u64 i = base; i < end && !must_stop_covering(d); i++) {
		u32 given = (u32)STACK(d, i);
		if ((i > base && STACK(d, i - 1) == given) || follow_branch(d, question, given) == LEAF)
			continue;
		node subset = has_one_answer ? set : select_by_view(d, set, make_view_key(d, depth, view, given));
		cover_set(d, step, question, given, subset);
	}
	d->stack.count = base;
}

/* ---- Groups */

/* Build the chain for a group's projections, and forget what it has covered. Return its highest place. */
static u32 arrange_group(diagrams *d, step_group *group)
{
	u64 base = d->stack.count;
	for (u64 i = 0; i < group->reads.count; i++) {
		u64 level = group->reads.items[i];
		append_word(d, &d->stack, PAIR(d->place_of.items[level], level));
	}
	sort_ascending(d->stack.items + base, group->reads.count);

	group->projection = END;
	for (u64 i = group->reads.count; i--;) {
		u64 read = STACK(d, base + i);
		u32 least_value = CHILD(read) == group->channel; /* the value 0 is the empty channel */
		group->projection = make_chain_node(d, 2 * LABEL(read), least_value, group->projection);
	}
	d->stack.count = base;
	free_key_map(&group->covered);
	return DEPTH(d, group->projection) / 2;
}

/* Give each group of steps to the highest place that it reads, after a collection. */
void place_groups(diagrams *d)
{
	for (u32 p = 0; p < d->level_count; p++)
		d->places[p].groups.count = 0;
	for (u64 number = 0; number < d->groups.count; number++) {
		if (!GROUP(d, number)->is_condition)
			append_word(d, &d->places[arrange_group(d, GROUP(d, number))].groups, number);
	}
}

/* Free all that Python has defined. */
void forget_steps(diagrams *d)
{
	for (u64 number = 0; number < d->groups.count; number++) {
		step_group *group = GROUP(d, number);
		if (group) {
			list_free(&group->steps);
			list_free(&group->reads);
			free_key_map(&group->covered);
		}
		deallocate(group);
	}
	list_free(&d->groups);
	list_free(&d->questions);
	free_key_map(&d->branches);
	list_free(&d->transitions);
	d->installed_words = 0;
	list_free(&d->tests);
	list_free(&d->test_starts);
	free_rows(&d->views);
	free_rows(&d->updates);
}

/* Cover a projection with each step of a group. Return false if one needs a further level, which is added. */
static int cover_group(diagrams *d, step_group *group, node projected)
{
	d->missing_level = UNKNOWN;
	for (u64 i = 0; i < group->steps.count; i++)
		cover_set(d, (u32)group->steps.items[i], 0, (u32)group->steps.items[i], projected);
	if (d->missing_level == UNKNOWN)
		return 1;

	append_word(d, &group->reads, d->missing_level);
	d->news++;
	return 0;
}

/* Learn the steps of a group from the states with a value at its highest place, and the set `below` that.
 * Return false if it needs a further level. */
static int learn_group(diagrams *d, step_group *group, u32 depth, u32 value, node below)
{
	u64 link = EDGE(d, group->projection, 0);
	if (value < LABEL(link))
		return 1;
	node covered = (node)look_up_key(&group->covered, value);
	node fresh = subtract(d, project(d, below, CHILD(link)), covered);
	if (!fresh)
		return 1;

	if (!cover_group(d, group, make_chain_node(d, depth, value, fresh)))
		return 0;
	if (!d->mail->is_paused) {
		covered = unite(d, covered, fresh);
		*find_or_insert(d, &group->covered, value) = covered;
	}
	return 1;
}

/* Learn the steps of all groups at place `p`, from the states with a value there and the set `below` it. */
void learn_steps(diagrams *d, u32 p, u32 value, node below)
{
	u32 operation = LEARNT | d->pass << OPERATION_BITS;
	node ignored;
	if (recall(d, operation, value, below, &ignored))
		return;

	list *groups = &d->places[p].groups;
	d->learning_place = p;
	for (u64 i = 0; i < groups->count && !d->mail->is_paused;) {
		u64 number = groups->items[i];
		if (learn_group(d, GROUP(d, number), 2 * p, value, below)) {
			i++;
			continue;
		}
		u32 top = arrange_group(d, GROUP(d, number));
		if (top < p) {
			groups->items[i] = groups->items[--groups->count];
			append_word(d, &d->places[top].groups, number);
		}
	}
	remember_if_complete(d, operation, value, below, END);
}

/* Learn where a group's conditions are true, within a set that is not EMPTY. */
void learn_condition(diagrams *d, u32 number, node set)
{
	step_group *group = GROUP(d, number);
	int is_covered = 0;
	while (!is_covered) {
		arrange_group(d, group);
		node projected = project(d, set, group->projection);
		is_covered = !projected || cover_group(d, group, projected);
	}
}
