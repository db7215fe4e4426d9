"""Gives a resumed check the standard library with which its checkpoint began.

Format 4 stores the searched system, but the assertions of the library are among its properties, and a
search for other assertions could not take over its work. Format 3 stores no system, so it needs the library
and the lowering of its time to rebuild it.
"""

from __future__ import annotations

from contextlib import suppress

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.checker.checkpoints.inputs import identify_inputs
from dsmc.checker.checkpoints.location import locate_work
from dsmc.checker.checkpoints.saved_library import list_texts, read_library, replace_library
from dsmc.checker.checkpoints.saved_work import SavedWork
from dsmc.checker.checkpoints.upgraded_specs import identify_former_inputs
from dsmc.checker.expectations import refuse_unknown
from dsmc.checker.options import Options
from dsmc.frontend.compile import compile_job
from dsmc.frontend.project import Job
from dsmc.ir.system import System
from dsmc.search.native.checkpoint.systems import hash_system


def restore_job(job: Job, system: System, options: Options) -> Job:
    """Return the job as its checkpoint began with it. Raises `Mistakes` for a damaged checkpoint.

    The saved library is used if it gives another system, unless a relevant error has since been corrected.
    """
    try:
        work = SavedWork(locate_work(job, options))
    except OSError:  # `open_folder` reports it
        return job
    library = work.find_library(identify_inputs(job, options), job, system)
    if library is None:
        library = read_library(work.path, identify_former_inputs(job, options))
    if work.began_in_format3(system):
        job = replace(job, specialises=False, postpones_crashes=True)
        system = compile_job(job, options.properties)
    if library is None or library.texts == list_texts(job):
        return job

    corrections = list_corrections(job, system, library.corrections)
    if any(correction.is_in_system and correction.may_be_in_library for correction in corrections):
        return job
    restored = replace_library(job, library.texts)
    with suppress(Mistakes):  # a spec that needs the present library is not the saved one
        older = compile_job(restored, options.properties)
        refuse_unknown(restored, older, options.properties)
        # Format 3 also depends on names and line numbers, which this hash omits.
        if work.format3 or hash_system(older) != hash_system(system):
            return restored
    return job
