"""A protocol whose steps can be sorted by round. `USUAL` fills the gaps of its text."""

TERMS = """spec terms
message Ask(t: 0..2, v: 0..1)
message Answer(t: 0..2)
role N[2] {{
  {storage} term: 0..2 = 0
  stable memo: 0..1 = 0
  stable got: 0..2 = 0
  action stand(p in others) when term < 2 {{ term += 1; memo := 0; send Ask(term, 1) to p }}
  on Ask(t, v) {{
    if t < term {{ {stale}; return }}
    if t > term {{ {adopt} }}
    if memo == 0 {{ memo := v; reply Answer(term) }}
  }}
  on Answer(t) {{ {answered} }}
  {member}
}}
invariant low {{ exists n in N: n.got < 2 }}
{rest}
"""
USUAL = {
    "storage": "stable",
    "stale": "skip",
    "adopt": "term := t; memo := 0",
    "answered": "if t > term { term := t; memo := 0 } else if t == term { got := t }",
    "member": "",
    "rest": "",
}
