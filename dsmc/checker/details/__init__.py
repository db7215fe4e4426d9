"""The types of the parts of a report other than its results."""
