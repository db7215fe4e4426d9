"""Executes the requests of a search plan (see `checker.plan`). The clock, the engines and the log are here.

`runner` follows a plan, and hands each request to one module:

    Attempt            `searching`, with `pauses` and `reduced`;
                       `quiescent` and `always` for liveness as safety
    Preparation        `preparing`
    Hunt               `hunting`
    ApproximateSearch  `approximating`
    SymbolicTurn       `turns`
    ProofRequest       `invariants`
    AuditRequest       `audits`
    Incident           `incidents`
    Announcement       `announcing`

Two idioms recur. A limit or Ctrl-C arrives as an exception, which `catch_stop` turns into the reason for
an unknown result. And `overtime` lets a block finish after the time limit, where a verdict would be lost.
"""
