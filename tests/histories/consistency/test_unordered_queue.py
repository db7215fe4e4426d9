"""The unordered queue against an enumeration in which a pending dequeue may take any element."""

import json
import random
from collections import Counter


def is_linearizable(rows, bag):
    ends = [row["returned"] for row in rows if "returned" in row]
    if not ends:
        return True
    for row in (row for row in rows if row["invoked"] <= min(ends)):
        if row["f"] == "enqueue":
            bags = [bag + Counter([row["arg"]])]
        else:
            bags = [bag - Counter([v]) for v in bag or [None] if row.get("result", v) == v]
        if any(is_linearizable([r for r in rows if r is not row], after) for after in bags):
            return True
    return False


def test_agrees_with_enumeration(run_dsmc):
    rng, codes = random.Random(0), set()
    for _ in range(200):
        rows = []
        for n in range(7):
            row = {"session": n, "f": "dequeue", "invoked": n}
            if n == 0 or rng.random() < 0.6:
                row["returned"] = n + rng.choice([0.5, 0.5, 2.5])
            if n < 2 or rng.random() < 0.2:
                row |= {"f": "enqueue", "arg": rng.randint(1, 2)}
            elif "returned" in row:
                row["result"] = rng.choice([None, 1, 2])
            rows.append(row)
        args = "history check - -g linearizable -o unordered-queue"
        code = run_dsmc(*args.split(), input="\n".join(map(json.dumps, rows))).exit_code
        expected = 0 if is_linearizable(rows, Counter()) else 1
        assert code == (expected if any("result" in row for row in rows) else 3), rows
        codes.add(code)
    assert codes == {0, 1, 3}
