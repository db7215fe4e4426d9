"""`--strict`: turns the signs of a weakened design into unmet expectations.

`model` judges what one model shows: excused runs, and violations that no `expect` line covers. `suite` judges
what only all models of a spec show together: vacuous properties and dead code. Each failure names the line
that accepts it on purpose. `tolerated` seeks the excused runs with the faults of each `tolerates` line.
"""
