"""Transactions whose history is recorded apart from their effects."""

from dsmc.histories.isolation.levels import LEVELS


def write_late_commits(rng):
    """Reads and ends are recorded some steps after they took effect, and writes before or after."""

    def either(*ways):
        return rng.choice(ways)

    def transaction(value):
        key, other = (
            either("false", "true", "self == Tx.1"),
            either("false", "true", "self == Tx.2"),
        )
        install = f"store[{key}] := {value}"
        write = f"h.write({key}, {value})"
        valid = either("store == seen", "store == seen", f"store[{key}] == seen[{key}]", "true")
        reads = either(
            f"h.read({key}, seen[{key}])",
            f"h.read({other}, seen[{other}])",
            "h.read(false, seen[false]); h.read(true, seen[true])",
            f"h.read({key}, seen[{key}]); seen := store; h.read({other}, seen[{other}])",
        )
        end = "if ok { h.commit } else { h.abort }"
        update = either(
            *[f"atomic {{ ok := {valid}; if ok {{ {install}; {write} }} }}; {end}"] * 3,
            *[f"{write}; atomic {{ ok := {valid}; if ok {{ {install} }} }}; {end}"] * 2,
            f"atomic {{ ok := {valid}; {install}; {write} }}; {end}",
            f"atomic {{ ok := {valid}; if ok {{ {install} }} }}; {write}; {end}",
            f"atomic {{ {install}; {write} }}; h.write({key}, 5); h.read({key}, 5); h.commit",
            "h.commit",
        )
        return f"h.begin; seen := store; {reads}; {update}"

    first = transaction(either(*["self.index + 1"] * 8, "1", "self.index"))
    second = either("", "", "", f"if self == Tx.1 {{ {transaction('3')} }}")
    checked = ["read_atomic", "snapshot_isolation", "serializable", "strict_serializable"]
    levels = either(checked, checked, [*LEVELS, "no lost_update"])
    level = rng.choice(levels)
    return f"""spec late_commits
history h: transactions<bool, 0..5> = 0
var store: map<bool, 0..5>
role Tx[2] {{
  var seen: map<bool, 0..5>
  var ok: bool = false
  process {{
    {first}
    {second}
  }}
}}
{"guarantee " * (" " not in level)}{level}(h)
"""


def write_fanouts(rng):
    """A transaction accesses interchangeable keys in a loop, which a crash may interrupt."""
    value = rng.choice(("1", "1", "if k in keys then 1 else 2"))
    write = f"h.write(k, {value})"
    install = f"store[k] := {value}"
    body = rng.choice(
        (
            f"{write}; {install}",
            f"{write}; {install}",
            f"{install}; {write}",
            f"h.read(k, store[k]); {write}; {install}",
            f"if k in keys {{ {write}; {install} }}",
            f"{write}; if not began {{ {install} }}; began := true",
        )
    )
    code = f"for k in {rng.choice(('Key', 'Key', 'keys'))} {{ {body} }}"
    if rng.random() < 0.4:
        code = f"atomic {{ {code} }}"
    # A condition after a crash point makes the rest of the step a tried one.
    before, after = rng.choice((("", ""), ("require keys != {};", ""), ("", "require keys != {};")))
    guarantee = rng.choice(
        (
            "atomicity(h, store)",
            "durability(h, store)",
            "serializable_effects(h, store)",
            "no_uncommitted_read(h)",
            "serializable(h)",
        )
    )
    return f"""spec fanouts
symbols Key[{rng.choice("223")}]
history h: transactions<Key, 0..2> = 0
var store: map<Key, 0..2>
role Tx[{rng.choice("112")}] {{
  stable done: bool = false
  var began: bool = false
  fair action run(keys in subsets(Key)) when not done {{
    done := true
    h.begin
    {before} {code}; {after}
    {rng.choice(("h.commit", "h.commit", "if keys == Key { h.commit } else { h.abort }"))}
  }}
  {rng.choice(("", "on restart { h.recover(store) }")) if "store" in guarantee else ""}
}}
faults {{ {rng.choice(("crash", "restart"))} Tx at most 1 }}
guarantee {guarantee}
"""


def write_shared_sessions(rng):
    """A client records some operations of its transaction, and a server or thread the others."""

    def operate(session, store, *kinds):
        key = rng.choice(("false", "false", "true"))
        return {
            "read": f"{session}.read({key}, {store}[{key}])",
            "write": f"{session}.write({key}, c.index + 1); store[{key}] := c.index + 1",
        }[rng.choice(kinds)]

    def own():
        source = rng.choice(("seen", "seen", "store"))
        return operate("h", source, "read", "read", "write").replace("c.index", "self.index")

    steps = ["send Do to Server.1", "receive { Done { skip } }"]
    for place in rng.sample((0, 1, 1, 1, 2), rng.choice((1, 1, 2))):
        steps.insert(place, own())
    level = rng.choice(("serializable", "snapshot_isolation", rng.choice(list(LEVELS))))
    helper = operate("h[c]", "store", "write", "write", "read")
    seen = "var seen: map<bool, 0..2> = [k: 0 for k in bool]"
    code = f"atomic {{ h.begin; seen := store }}; {'; '.join(steps)}; h.commit"
    client = f"{seen}\n  process {{ {code} }}"
    server = f"role Server {{ on Do from c {{ {helper}; reply Done }} }}"
    if rng.random() < 0.25:
        helper = helper.replace("h[c]", "h[self]")
        serve = f"receive {{ Do from c in Tx {{ atomic {{ {helper} }}; send Done to c }} }}"
        code = code.replace("Server.1", "self").replace("; receive", "; seen[true] := 0; receive")
        client, server = f"process w[2] {{ {seen}; if w == 0 {{ {code} }} else {{ {serve} }} }}", ""
    return f"""spec shared_sessions
history h: transactions<bool, 0..2> = 0
message Do
message Done
var store: map<bool, 0..2>
role Tx[{rng.choice("112")}] {{
  {client}
}}
{server}
guarantee {level}(h)
"""
