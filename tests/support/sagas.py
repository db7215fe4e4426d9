"""Writes the spec of one run of a saga, and finds the steps that remain in effect."""


def in_effect(history):
    """The steps that no later compensation has undone, oldest first."""
    live = []
    for f, n in history:
        if f == "step":
            live.append(n)
        elif n in live:
            del live[max(place for place, step in enumerate(live) if step == n)]
    return live


def write_run(events, words=""):
    code = "; ".join(f"h[A.1]{e}" if e[0] == "." else e for e in events.split("; "))
    begin = "h[A.1].begin" if "h[A.1]" in code else "h.begin"
    return f"""enum Step {{ a, b }}
    history h: saga<Step>
    role A {{ }}
    role B {{ on start {{ {begin}; {code} }} }}
    guarantee all_or_compensated(h{words})"""
