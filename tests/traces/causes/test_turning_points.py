"""The decisive step of a run does not depend on which other properties are checked."""

import dsmc
from dsmc.checker import api

#: A redelivery after a timeout could still repair the lost update, but that timeout is a fault.
LOST_UPDATE = """import "std/database.dsm"
import "std/queue.dsm"
use db: Database<1..1, set<1..2>>
use jobs: Queue<Worker, 1..2>
init { db.rows[1] := {} }
role Api { on start { jobs.publish(1); jobs.publish(2) } }
role Worker[2] {
  on jobs.deliver(n) {
    db.begin()
    let row = db.read(1)
    db.write(1, row? union {n})
    db.commit()
  }
}
guarantee acid(db)
quiescent both { db.rows[1] == {1, 2} }
"""


def test_a_fault_of_a_component_is_no_way_out(spec):
    (job,) = dsmc.load(spec(LOST_UPDATE))
    together = api.check(job).result("both").trace
    alone = api.check(job, dsmc.Options(properties=("both",))).result("both").trace

    for trace in (together, alone):
        reads = [step.number for step in trace.steps if "db: read" in step.title]
        assert trace.decisive == reads[1]
        assert trace.turning_point == "the violation is inevitable if no further fault occurs"
