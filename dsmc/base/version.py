"""The version of dsmc."""

__version__ = "0.15.0"
