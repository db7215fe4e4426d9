"""Decides which searches run, and in which order.

The plan reads no clock and runs nothing. Its functions are generators that yield a request and receive
the result, as in `found = yield Attempt(...)`; `checker.run` does the work. The same results therefore
always lead to the same next request, and a test can drive the plan with invented results.

A typical check of a large model makes these requests:

1. an `Attempt` in Python, which uses up its small budget of states;
2. the same in C, with a larger budget;
3. a `Preparation` of the static reductions;
4. an `Attempt` on the reduced system, with a `Hunt` or a `ProofRequest` in some of its pauses;
5. an `AuditRequest` of the reductions, if that search has proved a property.

Read `query` and `requests` first, and then `searches`, which is the entry point. It leads to `safety`,
`liveness` and `symbolic`. `schedule` has the budgets of side work, and `side_work` applies them.
`variants` is one level above all this: it chooses the programs for which a query is made.
"""
