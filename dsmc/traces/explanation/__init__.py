"""Finds the facts that explain a run: false conditions, relevant steps and tested causes."""
