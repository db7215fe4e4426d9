"""Debts of a chosen amount that work pays off, for the symbolic search for stuck states.

The amounts are small, so that brute force can decide them. A rule may fail at one value, which leaves a
single amount stuck, or makes a rank rise.
"""

from __future__ import annotations

_PAYMENTS = (
    "due -= 1",
    "due -= min(due, 2)",
    "due := due div 2",
    "due := 0",
    "if due >= 2 { due -= 2 }",
    "if due >= 2 { due -= 2 } else { due := MAX }",
    "if due == ODD { due := min(MAX, due + 2) } else { due -= 1 }",
    "if due < MAX { due += 1 } else { due := 0 }",
    "if due mod 2 == 0 { due := due div 2 } else { due := min(MAX, due + 1) }",
    "pick part in 0..MAX; if part <= due and part != ODD { due -= part }",
    "pick part in 0..MAX; spare := part",
    "if spare == due { due := 0 }",
    "if spare < MAX { due -= 1; spare += 1 }",
    "if spare > 0 { spare -= 1 } else { due -= 1; spare := min(due, ODD) }",
    "let was = due; due := spare; spare := was",
    "due := due * spare mod (MAX + 1)",
)
_GUARDS = ("", "", "", " and due != ODD", " and due > spare", " and due + spare != MAX")
_SETBACKS = (
    "",
    "",
    "timeout drain when spare > 0 { spare -= 1 }",
    "timeout bill when due == 0 and spare == ODD { due := spare }",
    "timeout bill when due == 0 and spare > ODD { due := spare; spare := 0 }",
    "timeout refill when spare > 0 and due < MAX { spare -= 1; due += 1 }",
    "action forgive when due == ODD { due := 0 }",
)
_GOALS = ("due == 0", "due == 0", "due <= 1", "due + spare == 0", "due mod 2 == 0", "due <= spare")
_ANSWERS = (
    "reply Paid(cents)",
    "reply Paid(min(cents, 2))",
    "reply Paid(cents mod ODD)",
    "reply Paid(if cents == ODD then 0 else 1)",
    "either { reply Paid(0) } or { reply Paid((cents + 1) div 2) }",
    "if cents <= funds { funds -= cents; reply Paid(cents) } else { reply Paid(0) }",
    "if cents <= funds { reply Paid(cents) } else { funds += 1; reply Paid(0) }",
)


def _write_constants(rng, most):
    return f"const MAX = {most}\nconst ODD = {rng.randint(1, most)}\ntype Cents = 0..MAX\n"


def write_debts(rng):
    """One or two symmetric debtors, whose own steps lower, move or raise their amounts."""
    debtors = rng.choice((1, 1, 2))
    most = 3 if debtors == 2 else rng.randint(3, 7)
    spare = rng.choice(("= 0", "= 1", "in Cents")) if debtors == 1 else "= 0"
    rules = "\n  ".join(
        f"timeout pay_{number} when due > 0{rng.choice(_GUARDS)} {{ {rng.choice(_PAYMENTS)} }}"
        for number in range(rng.choice((1, 2, 2, 3)))
    )
    goal = rng.choice(_GOALS)
    own_goal = f"never stuck settles {{ {goal} }}"
    of_node = goal.replace("due", "d.due").replace("spare", "d.spare")
    shared_goal = f"never stuck settles {{ forall d in Debtor: {of_node} }}"
    own_goal, shared_goal = rng.choice(((own_goal, ""), ("", shared_goal)))
    return f"""spec debts
{_write_constants(rng, most)}role Debtor[{debtors}] {{
  var due: Cents = 0
  var spare: Cents {spare}
  var has_borrowed: bool = false
  action borrow(cents in 1..MAX) when not has_borrowed {{ has_borrowed := true; due := cents }}
  {rules}
  {rng.choice(_SETBACKS)}
  {own_goal}
}}
{shared_goal}
"""


def write_collections(rng):
    """A lender that asks for a debt by messages, and a bank whose answer depends on the amount."""
    asked = rng.choice(("due", "due", "min(due, 2)", "(due + 1) div 2"))
    faults = rng.choice(("", "", "lose at most 1", "duplicate", "restart Bank at most 1"))
    return f"""spec collections
{_write_constants(rng, rng.randint(3, 5))}message Ask(cents: Cents)
message Paid(cents: Cents)
role Lender {{
  var due: Cents = 0
  var has_lent: bool = false
  var is_asking: bool = false
  action lend(cents in 1..MAX) when not has_lent {{ has_lent := true; due := cents }}
  timeout ask when due > 0 and not is_asking {{ is_asking := true; send Ask({asked}) to Bank.1 }}
  on Paid(cents) {{ due := max(0, due - cents); is_asking := false }}
}}
role Bank {{
  var funds: Cents = ODD
  on Ask(cents) {{ {rng.choice(_ANSWERS)} }}
}}
faults {{ {faults} }}
never stuck repaid {{ Lender.1.due == 0 }}
"""
