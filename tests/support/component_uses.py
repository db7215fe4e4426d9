"""A small spec for each standard component, in which a test can set the constants."""

from dsmc.frontend.prelude.components import COMPONENTS

_BROADCAST = """role Peer[2] {
  use part: %s<Peer, bool> { CONSTANTS }
  on start { part.post(true) }
  on part.deliver(_, _) { skip }
}"""
_USES = {
    "ReliableBroadcast": _BROADCAST % "ReliableBroadcast",
    "CausalBroadcast": _BROADCAST % "CausalBroadcast",
    "Retry": """use part: Retry<Client, Server, bool> { CONSTANTS }
        role Client { on start { part.request(Server, true) } }
        role Server { on part.deliver(_, _) { skip } }""",
    "RemoteCall": """use part: RemoteCall<Client, Server, bool, bool> { CONSTANTS }
        role Client { process { part.call(Server, true) } }
        role Server { on part.serve(_, request) { return request } }""",
    "Queue": """use part: Queue<Worker, bool> { CONSTANTS }
        role Worker { on start { part.publish(true) }; on part.deliver(_) { skip } }""",
    "Topic": """use part: Topic<Worker, bool> { CONSTANTS }
        role Worker { on start { part.publish(0, true) }; on part.deliver(_, _, _) { skip } }""",
    "Store": """use part: Store<0..0, bool> { CONSTANTS }
        role Client { process { part.put(0, true); part.get(0) } }""",
    "Database": """use part: Database<0..0, bool> { CONSTANTS }
        role Client { process { part.begin(); part.write(0, true); part.commit() } }""",
}


def write_use(component: str, constants: str = "") -> str:
    """Return a spec with the instance `part`, whose `use` has these `const` lines."""
    body = _USES[component].replace("CONSTANTS", constants)
    return f'import "{COMPONENTS[component].file}"\n{body}\n'
