"""Three voters, and learners that record their votes in a set, a counter, a map or a log.

Other steps read, clear or change the tally, or change whether a vote counts. No property is derived for a
variable whose type has a name, so most tallies are unobserved.
"""

#: The declaration, the empty value, the update, the size, and a value that a reader computes.
TALLIES = (
    ("set<S>", "{}", "tally += s", "tally.len", "tally.len"),
    ("0..3", "0", "tally += 1", "tally", "tally"),
    ("0..2", "0", "tally += v", "tally", "tally"),
    ("0..3", "0", "tally := min(3, tally + 1)", "tally", "tally"),
    ("0..3", "0", "tally := max(tally, v + 2)", "tally", "tally"),
    ("0..3", "0", "tally := min(3, 2 * tally + v)", "tally", "tally"),
    ("partial_map<S, 0..1>", "{}", "tally[s] := v", "tally.len", "sum(tally[p] for p in tally)"),
    (
        "seq<0..1, 3>",
        "[]",
        "if tally.len < 3 { tally += v }",
        "tally.len",
        "1 + tally[0] + tally[1]",
    ),
)
GUARDS = ("", "", "when got == 0", "when not shut", "when v == 1", "when {size} < 2")
EXTRAS = (
    "action close when not shut {{ shut := true }}",
    "action clear when not shut {{ shut := true; tally := {empty} }}",
    "action retry when not shut and got > 0 {{ shut := true; got := 0 }}",
    "action peek when not shut and {size} == 1 {{ shut := true; got := 1 }}",
    "action divide when 2 div (2 - {size}) > 1 and shut {{ got := 1 }}",
    "action freeze when not frozen {{ frozen := true }}",
    "on Vote(v) when v == 0 and not shut {{ shut := true }}",
    "on Stop {{ if {size} > 0 {{ got := 3 }} }}",
    "on Stop {{ shut := true }}",
)


def write_tallies(rng):
    of, empty, update, size, result = rng.choice(TALLIES)
    learners = rng.choice((1, 1, 1, 2))
    extra = rng.choice(("", rng.choice(EXTRAS), rng.choice(EXTRAS))).format(empty=empty, size=size)
    guard = rng.choice(GUARDS).format(size=size)
    if "frozen" in extra:  # one learner can then disable the handler of another
        guard = "when not frozen"
    elif "shut := true" in extra and rng.random() < 0.5:
        guard = "when not shut"
    decide = f"got := {result}" + rng.choice(("", "", f"; tally := {empty}", "; send Done to S.1"))
    threshold = f"got == 0 and {size} {rng.choice(('>= 2', '>= 2', '== 2', '>= 3'))}"
    threshold += " and shut" * ("shut := true" in extra and rng.random() < 0.4)
    if rng.random() < 0.3:
        update = rng.choice(
            (f"if not shut {{ {update} }}", f"if v == 0 {{ assert got < 2 }}; {update}")
        )
    if rng.random() < 0.4:
        reader = f"on Vote(v) from s {guard} {{ {update}; if {threshold} {{ {decide} }} }}"
    else:
        reader = f"on Vote(v) from s {guard} {{ {update} }}\naction decide when {threshold} {{ {decide} }}"
    votes = f"broadcast Vote({rng.choice(('1', 'self.index mod 2'))}) to L"
    votes += "; if self == S.1 { send Stop to L.1 }" * ("Stop" in extra)
    return f"""spec tallies
type Tally = {of}
{"var frozen: bool = false" * ("frozen" in extra)}
message Vote(v: 0..1)
{"message Stop" * ("Stop" in extra)}
{"message Done" * ("Done" in decide)}
role S[3] {{
start {{ {votes} }}
{"var done: bool = false" * ("Done" in decide)}
{"on Done { done := true }" * ("Done" in decide)}
}}
role L[{learners}] {{
{rng.choice(("stable", "volatile"))} tally: {rng.choice(["Tally"] * 9 + [of])} = {empty}
stable got: 0..3 = 0
stable shut: bool = false
{reader}
{extra}
}}
"""
