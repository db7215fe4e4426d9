"""A saga that a timeout announces. Only the observer of a stricter reading remembers that event.

Whether the timeout also changes a variable depends on its guard. If it may not, the reading must stay out
of the main search, where it would make the timeout a step of its own.
"""

_TIMEOUTS = (
    "announce(job in jobs) when stage == 1 { jobs -= job; s.begin; NEXT }",
    "announce(job in 1..2) when stage == 1 { jobs -= job; s.begin; NEXT }",
    "announce(job in 1..2) when stage == 1 and job not in jobs { jobs += job; s.begin; NEXT }",
    "announce(job in jobs) when stage == 1 { jobs += job; s.begin; NEXT }",
    "announce when stage in {1, 2} { stage := 3; s.begin }",
    "announce when stage in {1, 2} { stage := 1; s.begin }",
)
_PROPERTIES = (
    "ltl moves { always (Shop.stage == 1 and Shop.jobs == {} implies next Shop.stage != 1) }",
    "ltl moves { always (Shop.stage == 1 and Shop.jobs == {1} implies next Shop.stage != 1) }",
    "quiescent finished { Shop.stage == 4 }",
)


def write_announcements(rng):
    """Return a saga whose announcement may or may not be progress, with a property that can tell."""
    next_stage = rng.choice(("", "if jobs == {2} { stage := 2 }"))
    return f"""spec announcements
history s: saga<1..1>
role Shop {{
var stage: 0..4 = 0
var jobs: set<1..2> = {rng.choice(("{}", "{1}", "{1, 2}"))}
on start {{ stage := 1 }}
timeout {rng.choice(_TIMEOUTS).replace("NEXT", next_stage)}
timeout finish when stage in {{1, 2, 3}} {{ s.begin; s.step(1); s.end(true); stage := 4 }}
}}
guarantee exactly_once(s)
{rng.choice(_PROPERTIES)}
"""
