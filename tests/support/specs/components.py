"""Uses of the standard components, for the laws on assumptions, budgets and saved runs."""

#: A use of each standard component, with `BODY` in its callback.
USES = {
    "RemoteCall": """import "std/rpc.dsm"
        use c: RemoteCall<A, A, bool, bool>
        role A { process { c.call(A, true) }; on c.serve(_, _) { BODY; return true } }""",
    "Queue": """import "std/queue.dsm"
        use c: Queue<A, bool>
        role A { start { c.publish(true) }; on c.deliver(_) { BODY } }""",
    "Topic": """import "std/topic.dsm"
        use c: Topic<A, bool>
        role A { on c.deliver(_, _, _) { skip }; on c.revoked(_) { BODY } }""",
    "Database": """import "std/database.dsm"
        use c: Database<bool, bool>
        role A { process { try { c.write(true, true) } catch { BODY } } }""",
    "Store": """import "std/store.dsm"
        use c: Store<bool, bool>
        role A { process { try { c.put(true, true) } catch { BODY } } }""",
    **{
        name: f"""import "std/broadcast.dsm"
        role A[2] {{ use c: {name}<A, bool>; on c.deliver(_, _) {{ skip }} }}"""
        for name in ("ReliableBroadcast", "CausalBroadcast")
    },
    "Retry": """import "std/retry.dsm"
        use c: Retry<A, A, bool>
        role A { on c.deliver(_, _) { BODY } }""",
}

#: In each text a thread waits for ever, unless a failure of the component helps it.
TEXTS = {
    "Database": """
        import "std/database.dsm"
        use part: Database<0..0, bool>
        var done: set<Clerk> = {}
        role Clerk[2] { process { try { part.begin(); part.write(0, true) } catch { skip }; done += self } }
        fun is_begun(): bool = done != {}
        fun is_done(): bool = done == Clerk
    """,
    "Queue": """
        import "std/queue.dsm"
        use part: Queue<Worker, bool> { const WORKERS = 2 }
        var runs: 0..2 = 0
        role Worker {
          on start { part.publish(true) }
          on part.deliver(_) { runs := min(runs + 1, 2); await runs == 2 }
        }
        fun is_begun(): bool = runs > 0
        fun is_done(): bool = runs == 2
    """,
    "RemoteCall": """
        import "std/rpc.dsm"
        use part: RemoteCall<Client, Server, bool, bool> { const CALLS = 1 }
        var phase: 0..2 = 0
        role Client { process { part.call(Server, true) } }
        role Server {
          on part.serve(_, request) {
            try { phase := 1; await phase == 0 } catch { phase := 2 }
            return request
          }
        }
        fun is_begun(): bool = phase > 0
        fun is_done(): bool = phase == 2
    """,
    "Store": """
        import "std/store.dsm"
        use part: Store<0..0, bool> { const VERSIONS = 2 }
        var phase: 0..2 = 0
        role Client {
          process {
            part.watch()
            try { part.put(0, true); part.get(0) } catch { phase := 2 }
            await phase == 2
          }
          on part.changed(_, _, _) { phase := max(phase, 1) }
          on part.compacted(_) { phase := 2 }
        }
        fun is_begun(): bool = phase > 0
        fun is_done(): bool = phase == 2
    """,
    "Topic": """
        import "std/topic.dsm"
        use part: Topic<Worker, bool>
        var phase: 0..2 = 0
        role Worker {
          process { await phase == 2 }
          on part.deliver(_, _, _) { skip }
          on part.assigned(_) { phase := max(phase, 1) }
          on part.revoked(_) { REVOKED; phase := 2 }
        }
        fun is_begun(): bool = phase > 0
        fun is_done(): bool = phase == 2
    """,
}
PROPERTIES = """
    invariant never_begun { not is_begun() }
    transition stays { is_begun() == old(is_begun()) }
    reachable begins { is_begun() }
    quiescent rests_done { is_done() }
    eventually gets_done { is_done() }
    ltl follows { always (is_begun() implies eventually is_done()) }
"""
CASES = {name: (name, text.replace("REVOKED", "skip")) for name, text in TEXTS.items()}
CASES["Topic-thread"] = "Topic", TEXTS["Topic"].replace("REVOKED", "await phase > 0")
