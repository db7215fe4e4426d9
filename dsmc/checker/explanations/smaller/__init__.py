"""Checks smaller instances of a model, so that an unknown result still says something."""
