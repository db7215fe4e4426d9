"""The source files that must keep the parts of a phrase."""

from pathlib import Path

import dsmc.traces

#: The code that builds phrases. The other layers print them.
BUILDERS = tuple(
    str(Path(dsmc.traces.__file__).with_name(name))
    for name in ("record", "explanation", "selection", "wording", "story", "replay.py")
)
