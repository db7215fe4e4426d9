"""The ways in which the code under test can differ from the spec."""


class Mismatch(Exception):
    """The code does something else than the spec in the current step."""


class CodeFailure(Mismatch):
    """The code reports an error. Its text may vary between runs, as an address or a time does."""


class OperationMismatch(Mismatch):
    """The code makes other operations than the spec. That is wrong also where the code may fail."""
