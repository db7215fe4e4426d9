"""Finds the specs that another version of dsmc decides, and this one does not."""
