"""Qualifies a report after its verdicts are decided: warnings, unused code and state explosion."""
