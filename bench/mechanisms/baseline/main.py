"""`python -m bench baseline`: fail if a model loses a verdict, or needs 1.5 times its recorded work.

Work is counted, so the outcome does not depend on the machine or its load. It shows a change of the
schedule or of a reduction, but not slower code. Each line also names the attempts that decided the
properties, and their share of the time. The rest went to translation and to other attempts.

The same limit applies to the counts of imports and translations, which `costs.py` defines.
"""

from __future__ import annotations

import sys

from bench.mechanisms.baseline.records import FILE, find_regression, read_records, write_records
from bench.mechanisms.baseline.rows import list_rows, measure_row
from bench.options import page_parser


def main() -> None:
    """Measure the selected rows, and compare or record them."""
    parser = page_parser("baseline", "Compare the counted work with the baseline.")
    parser.add_argument("--record", action="store_true", help="write the rows to --output")
    parser.add_argument("--limit", type=int, default=240, help="CPU seconds per check")
    parser.set_defaults(output=FILE)
    args = parser.parse_args()
    cases = [case for case in list_rows() if args.only.search(case.name)]
    if not cases or args.limit < 1:
        parser.error("expected a selection with a row, and a positive limit")
    baseline, failures = read_records(FILE), []
    written = read_records(args.output) if args.output.exists() else {}
    for case in cases:
        recorded = baseline.get(case.name)
        if recorded and recorded.work is None and not (args.record or args.only.pattern):
            print(f"{case.name}: skipped, because it was recorded as unfinished")
            continue
        now, share = measure_row(case, args.limit)
        written[case.name] = now
        before = recorded.work if recorded else None
        timing = "" if share is None else f" ({share:.0%} of the time)"
        print(f"{case.name}: {before} -> {now.work}  {now.technique}{timing}", flush=True)
        if args.record:
            write_records(args.output, written)
        if recorded and (regression := find_regression(recorded, now)):
            failures.append(f"{case.name}: {regression}")
        elif not (recorded or args.record):
            failures.append(f"{case.name}: it is not recorded; run with --record")
    sys.exit("\n".join(failures) or 0)
