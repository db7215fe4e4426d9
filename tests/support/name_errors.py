"""What the tests of names ask about a spec."""

from dsmc import load
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job
from dsmc.frontend.typecheck.program import check_spec


def is_corrected(path, name):
    (job,) = load(path)
    return name in [found.name for found in list_corrections(job, compile_job(job))]


def list_errors(spec, text):
    (job,) = load(spec(text))
    return check_spec(job.files, job.instance).problems
