"""The version of dsmc."""

__version__ = "0.14.0"
