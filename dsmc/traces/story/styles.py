"""The colours and type styles that give text its meaning in a picture."""

from __future__ import annotations

import unicodedata

from dsmc.base.frozen import Frozen

INK = "#1f2937"
GREY = "#6b7280"
PALE = "#c4c9d1"
WHITE = "#ffffff"
#: Red marks the violation, and orange a trigger or a race. Blue is for evidence, and never for text.
RED = "#b91c1c"
ORANGE = "#c26500"
BLUE = "#1d4ed8"
#: A goal that is reached, and the lanes with their steps.
GREEN = "#15803d"
SLATE = "#475569"
FONT = 11.0
CHAR = 6.75  # width of a character at that size


class Style(Frozen):
    """How text looks."""

    colour: str = INK
    bold: bool = False
    italic: bool = False
    size: float = FONT

    def measure(self, text: str) -> float:
        """The width of a line in this style."""
        wide = 0 if text.isascii() else sum(unicodedata.east_asian_width(c) in "WF" for c in text)
        return (len(text) + wide) * CHAR * self.size / FONT
