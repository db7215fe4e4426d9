"""Ways to pay off a debt of up to a billion, each with the verdict on its stuck states."""


def write_debt(code, form="never stuck"):
    """Return a spec in which some code has to bring `due` back to zero."""
    faults = "restart Shop" if "on restart" in code else ""
    return f"""const MAX = 1_000_000_000
type Cents = 0..MAX
role Shop {{
  stable due: Cents = 0
  var spare: Cents = 0
  var has_borrowed: bool = false
  action borrow(cents in 1..MAX) when not has_borrowed {{ has_borrowed := true; due := cents }}
  {code}
}}
faults {{ {faults} }}
{form} settles {{ Shop.due == 0 }}
"""


#: A payment that keeps its amount in `spare`.
REMEMBER = "timeout pay when due > 0 { spare := due; due := 0 }\n"
DEBTS = {
    "two ways, each for a part": (
        "var is_sent: bool\ntimeout post when due > 0 and not is_sent { is_sent := true }\n"
        "timeout cash when is_sent and due <= 500 { due := 0 }\n"
        "timeout wire when is_sent and due > 500 { due := 0 }",
        "holds",
    ),
    "two branches that both pay": (
        "var is_large: bool\nvar is_sent: bool\n"
        "timeout post when due > 0 and not is_sent { is_large := due > 500; is_sent := true }\n"
        "timeout pay when is_sent { due := 0 }",
        "holds",
    ),
    "even and odd": (
        "timeout halves when due mod 2 == 0 { due := 0 }\n"
        "timeout whole when due mod 2 == 1 { due := 0 }",
        "holds",
    ),
    "instalments": ("timeout pay when due > 0 { due -= min(due, 1000) }", "holds"),
    "a rising amount": (
        "timeout grow when due > 0 { if due < MAX { due += 1 } else { due := 0 } }",
        "holds",
    ),
    "a wide choice in work": (
        "timeout bid when due > 0 { pick cents in Cents; spare := cents }\n"
        "timeout accept when spare == due { due := 0 }",
        "holds",
    ),
    "no bid is accepted": (
        "timeout bid when due > 0 { pick cents in Cents; spare := cents }\n"
        "timeout accept when spare == due and due != 777 { due := 0 }",
        "violated",
    ),
    "one branch pays": (
        "var is_late: bool\n"
        "timeout pay when due > 0 { if due > 777 { due := 0 } else { is_late := not is_late } }",
        "violated",
    ),
    "only a fault pays": ("on restart { due := 0 }", "violated"),
    "one amount is refused": ("timeout pay when due != 777 { due := 0 }", "violated"),
    "refused one step later": (
        "var is_sent: bool\ntimeout post when due > 0 and not is_sent { is_sent := true }\n"
        "timeout pay when is_sent and due != 777 { due := 0 }",
        "violated",
    ),
    "odd amounts are refused": ("timeout pay when due mod 2 == 0 { due := 0 }", "violated"),
    "only a plain action pays": ("action pay { due := 0 }", "violated"),
    "a rest stays": ("timeout pay when due >= 1000 { due -= 1000 }", "violated"),
    "a payment of nothing": (
        "timeout pay when due > 0 { if due != 777 { due -= 1 } }",
        "violated",
    ),
    "the debt jumps back": (
        "timeout pay when due > 0 { if due == 5000 { due += 2 } else { due -= 1 } }",
        "violated",
    ),
    "two amounts take turns": (
        "timeout park when due > 1 and spare == 0 { spare := due - 1; due := 1 }\n"
        "timeout fetch when due == 1 and spare > 0 { due := spare + 1; spare := 0 }\n"
        "timeout pay when due == 1 and spare == 0 { due := 0 }",
        "violated",
    ),
}
