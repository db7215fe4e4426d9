"""Examines the job and the options that a check is given."""
