/* Races of the search, on one thread. `test_interleavings.py` appends this to the runtime, and makes that
 * call the two hooks, which play the other thread. Each check returns whether it has passed. */

/* ---- Another thread inserts a key between this one's scan of a line and its claim of an entry */

enum { OWN_KEY = 7, NARROW_KEY_BITS = 24 };

static table contested;
static u64 rival_key; /* 0 once it is inserted */

static int insert_contested(u64 key)
{
	return table_insert(&contested, hash_key(key, contested.key_bits), key, /* is_shared */ 1);
}

static void after_scan(void)
{
	u64 key = rival_key;
	rival_key = 0;
	if (key)
		insert_contested(key);
}

static u64 *find_home(u64 key)
{
	return get_home_line(&contested, hash_key(key, contested.key_bits));
}

/* Return the next key with the same home line. */
static u64 find_neighbour(u64 key)
{
	u64 other = key + 1;
	while (find_home(other) != find_home(key))
		other++;
	return other;
}

/* Race for one entry with the same key, and then with different keys. */
static int race_for_entries(u32 key_bits)
{
	table_open(&contested, 1, key_bits, /* has_values */ 0, /* headroom */ 0);
	table_grow(&contested); /* which makes it narrow if the keys are short */
	int has_passed = (contested.remainder_bits != 0) == (key_bits == NARROW_KEY_BITS);

	rival_key = OWN_KEY;
	has_passed &= insert_contested(OWN_KEY) == KEY_PRESENT;

	u64 loser = find_neighbour(OWN_KEY);
	u64 winner = find_neighbour(loser);
	rival_key = winner;
	has_passed &= insert_contested(loser) == KEY_ADDED;
	has_passed &= insert_contested(loser) == KEY_PRESENT;
	has_passed &= insert_contested(winner) == KEY_PRESENT;

	table_close(&contested);
	return has_passed;
}

int a_wide_entry_has_one_winner(void)
{
	return race_for_entries(64);
}

int a_narrow_entry_has_one_winner(void)
{
	return race_for_entries(NARROW_KEY_BITS);
}

/* ---- Another worker acts while this one waits at the barrier */

static const model ONE_WORD = {.words = 1, .packed = 1, .bits = 64};
static const u64 NO_PROPERTIES = 0;

static void (*other_action)(worker *); /* NULL once it is done */
static jump_buffer failure;

static void while_waiting(search *s)
{
	void (*action)(worker *) = other_action;
	other_action = NULL;
	if (!action || s->visited.generation)
		LONG_JUMP(&failure); /* nobody is left to end the wait, or the table has grown too early */
	action(&s->workers[1]);
}

/* Let the first of two workers fill the visited set. It must grow once, after the second one's action. */
static int grow_beside(void (*action)(worker *))
{
	search *s = dsmc_open(&ONE_WORD, /* threads */ 2, &NO_PROPERTIES, ~0ull, 0);
	s->barrier.active = 2;
	s->workers[0].added_keys[0] = s->visited.max_used + 1;
	other_action = action;

	int has_passed = 0;
	if (!SET_JUMP(&failure)) {
		grow_tables(&s->workers[0]);
		has_passed = !other_action && s->visited.generation == 1 && s->barrier.waiting == 0;
	}
	dsmc_close(s);
	return has_passed;
}

int a_worker_joins_a_growth_after_its_batch(void)
{
	return grow_beside(store_successors);
}

int a_worker_that_leaves_starts_a_growth(void)
{
	return grow_beside(leave_barrier);
}

/* ---- Workers join when another compiler's build takes over */

static u32 question_count;

static u32 count_question(u32 observer, u32 event, const u64 *words, u32 count)
{
	return question_count++;
}

int late_workers_share_the_answers_of_observers(void)
{
	search *s = dsmc_open(&ONE_WORD, /* threads */ 1, &NO_PROPERTIES, ~0ull, 0);
	dsmc_set_observers(s, count_question);
	question_count = 0;
	for (u32 threads = 1; threads <= 3; threads++) {
		dsmc_adopt(s, threads);
		observe(&s->workers[threads - 1].ctx, /* observer */ 0, /* event */ 0, NULL, 0);
	}
	dsmc_close(s);
	return question_count == 1;
}
